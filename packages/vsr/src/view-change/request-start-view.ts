import { replicaId, type ReplicaId, replicasMax, view as toView } from '@kimberlite/base';
import { isMember, primaryOf } from '../core/role.ts';
import { broadcast, send } from '../core/send.ts';
import { backedOff, cancelTimer, setTimer } from '../core/timers.ts';
import type { Replica } from '../replica.ts';

// A replica requests start_view when it has missed a view or is unsure of its log.

/** Asks the primary of `view` for its log, for example after seeing a higher view or a gap in the ops. */
export function askForStartView<S>(r: Replica<S>, view: number): void {
  const isOwn = primaryOf(r, view) === r.self && r.status !== 'recovering-head';
  if (isOwn || (r.viewChange.askingView !== null && r.viewChange.askingView >= view)) return;
  const installing = r.status === 'view-change' && r.viewChange.phase !== 'collecting';
  if (installing && view === r.view) return;
  r.viewChange.askingView = view;
  r.viewChange.askingAttempts = 0;
  sendRequestStartView(r);
}

/** After this many unanswered requests, the primary may be permanently gone. */
const primaryAttemptsMax = 2;

export function sendRequestStartView<S>(r: Replica<S>): void {
  if (r.viewChange.askingView === null) return;
  const { requestStartViewMs } = r.timing;
  const primary = primaryOf(r, r.viewChange.askingView);
  // With an uncertain head, ask every node if the primary does not answer. Such a replica does not vote, and if it was
  // removed meanwhile, it learns of later views only by asking.
  if (r.status === 'recovering-head' && (primary === r.self || r.viewChange.askingAttempts >= primaryAttemptsMax)) {
    askAllMembers(r);
    askNonMembers(r);
  } else {
    // A message may carry only a durable view.
    send(r, primary, { type: 'request-start-view', from: r.self, view: toView(r.durable.view), nonce: r.nonce });
  }
  setTimer(
    r,
    'request-start-view',
    backedOff(r, requestStartViewMs, requestStartViewMs * 16, r.viewChange.askingAttempts),
  );
}

export function stopAsking<S>(r: Replica<S>): void {
  if (r.viewChange.askingView === null) return;
  r.viewChange.askingView = null;
  cancelTimer(r, 'request-start-view');
}

/** Asks every member for the current view. A replica that cannot vote does this instead of starting a view change. */
export function askAllMembers<S>(r: Replica<S>): void {
  broadcast(r, { type: 'request-start-view', from: r.self, view: toView(r.durable.view), nonce: r.nonce });
}

/**
 * Asks replicas outside the group. All known members may have left, and any reachable node may know the current epoch.
 */
export function askNonMembers<S>(r: Replica<S>): void {
  const strangers: ReplicaId[] = [];
  for (let i = 0; i < replicasMax; i++) if (i !== r.self && !isMember(r, i)) strangers.push(replicaId(i));
  const message = { type: 'request-start-view' as const, from: r.self, view: toView(r.durable.view), nonce: r.nonce };
  if (strangers.length > 0) r.out.push({ type: 'broadcast', to: strangers, message });
}

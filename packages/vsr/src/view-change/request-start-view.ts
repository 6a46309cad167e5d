import { replicaId, type ReplicaId, replicasMax, view as toView } from '@kimberlite/base';
import { isMember, primaryOf } from '../core/role.ts';
import { broadcast, send } from '../core/send.ts';
import { backedOff, cancelTimer, setTimer } from '../core/timers.ts';
import type { Replica } from '../replica.ts';

// Asking for start_view: whoever has missed a view, or is not sure of its log, looks for a primary.

/** Asks the primary of `view` for its log: heard of a higher view, or of ops beyond a gap. */
export function askForStartView<S>(r: Replica<S>, view: number): void {
  const isOwn = primaryOf(r, view) === r.self && r.status !== 'recovering-head';
  if (isOwn || (r.viewChange.askingView !== null && r.viewChange.askingView >= view)) return;
  const installing = r.status === 'view-change' && r.viewChange.phase !== 'collecting';
  if (installing && view === r.view) return;
  r.viewChange.askingView = view;
  r.viewChange.askingAttempts = 0;
  sendRequestStartView(r);
}

/** Without an answer to so many, that primary may be gone for good. */
const primaryAttemptsMax = 2;

export function sendRequestStartView<S>(r: Replica<S>): void {
  if (r.viewChange.askingView === null) return;
  const { requestStartViewMs } = r.timing;
  const primary = primaryOf(r, r.viewChange.askingView);
  // Unsure of its head it does not vote, and so nobody tells it of later views if it was removed meanwhile.
  if (r.status === 'recovering-head' && (primary === r.self || r.viewChange.askingAttempts >= primaryAttemptsMax)) {
    askAllMembers(r);
    askNonMembers(r);
  } else {
    // The durable view: the message speaks for it.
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

/** A replica without a vote cannot bring a view change about: it asks where the others are. */
export function askAllMembers<S>(r: Replica<S>): void {
  broadcast(r, { type: 'request-start-view', from: r.self, view: toView(r.durable.view), nonce: r.nonce });
}

/** The others of this epoch may all be gone, and the cluster far ahead: whoever can be reached may know. */
export function askNonMembers<S>(r: Replica<S>): void {
  const strangers: ReplicaId[] = [];
  for (let i = 0; i < replicasMax; i++) if (i !== r.self && !isMember(r, i)) strangers.push(replicaId(i));
  const message = { type: 'request-start-view' as const, from: r.self, view: toView(r.durable.view), nonce: r.nonce };
  if (strangers.length > 0) r.out.push({ type: 'broadcast', to: strangers, message });
}

import { unreachable } from '@kimberlite/base';
import { isPrimary, isSettled, isVoter, primaryOf } from '../core/role.ts';
import { send } from '../core/send.ts';
import { jittered, setTimer } from '../core/timers.ts';
import { announceEpoch } from '../membership/epoch-messages.ts';
import { firstViewOf } from '../protocol/group.ts';
import type { DoViewChangeMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { armViewChangeTimer, enterView } from './enter-view.ts';
import { finishInstall } from './install-log.ts';
import { doViewChange, startViewMessage } from './messages.ts';
import { beginFetching, choose } from './new-primary.ts';
import { askAllMembers, askNonMembers } from './request-start-view.ts';
import { voteToLeave } from './votes.ts';

// Drives a view change from entering the view (Table A) to log selection (Table B). docs/internals/protocol.md
// specifies these rules, which extend VR Revisited, section 4.2.

/**
 * Votes to leave a view change that makes no progress, since its primary may be down. The timeout grows with each view.
 */
export function onViewChangeTimer<S>(r: Replica<S>): void {
  if (r.status !== 'view-change') return;
  if (r.viewChange.progressed) return armViewChangeTimer(r);
  const { view } = r;
  if (isPrimary(r) && r.viewChange.phase === 'collecting' && r.viewChange.dvcs.has(r.self)) {
    choose(r, true);
    // Stop if `choose` has forfeited the view or selected a log.
    if (r.view > view || isSettled(r)) return;
  }
  // Repeat the vote, because votes expire. Entering a view resets the timer.
  setTimer(r, 'view-change', jittered(r, r.timing.viewChangeMs / 2));
  if (isVoter(r)) voteToLeave(r);
  else askAllMembers(r);
  askNonMembers(r);
}

/** Continues the view change after the superblock write that it waited for. */
export function onViewDurable<S>(r: Replica<S>): void {
  if (r.status !== 'view-change' || r.durable.view !== r.view) return;
  switch (r.viewChange.phase) {
    case 'collecting':
      // Restart the timeout, because no progress was possible during the write.
      setTimer(r, 'view-change', r.viewChange.delayMs);
      sendDoViewChange(r);
      return;
    case 'installing':
      if (r.durable.logView !== r.view) return;
      if (isPrimary(r)) beginFetching(r);
      else finishInstall(r);
      return;
    case 'fetching':
      return;
    default:
      return unreachable(r.viewChange.phase);
  }
}

export function sendDoViewChange<S>(r: Replica<S>): void {
  if (r.status !== 'view-change' || r.viewChange.phase !== 'collecting' || r.durable.view !== r.view) return;
  setTimer(r, 'do-view-change', jittered(r, r.timing.doViewChangeResendMs));
  if (r.logView === firstViewOf(r.group.epoch)) announceEpoch(r);
  if (!isVoter(r)) return;
  const message = doViewChange(r);
  // The primary handles its own message directly, because `send` drops messages to self.
  if (isPrimary(r)) onDoViewChange(r, message);
  else send(r, primaryOf(r, r.view), message);
}

export function onDoViewChange<S>(r: Replica<S>, m: DoViewChangeMessage): void {
  if (m.view < r.view || r.status === 'recovering-head' || !isVoter(r) || !isVoter(r, m.from)) return;
  if (m.view > r.view) enterView(r, m.view);
  if (!isPrimary(r)) return;
  if (r.status === 'normal') {
    // The view has started, so the sender missed start_view.
    r.mark('late-do-view-change-answered');
    if (m.from !== r.self) send(r, m.from, startViewMessage(r, ''));
    return;
  }
  if (r.viewChange.phase !== 'collecting') return;
  r.viewChange.dvcs.set(m.from, m);
  if (r.durable.view === r.view && r.viewChange.dvcs.has(r.self)) choose(r);
}

import { isNormalBackup, isNormalPrimary, isVoter, primaryOf } from '../core/role.ts';
import { send } from '../core/send.ts';
import { noteBackupContact } from '../failure-detection/abdication.ts';
import type { StartViewChangeMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { enterView } from './enter-view.ts';
import { startViewMessage } from './messages.ts';
import { askForStartView } from './request-start-view.ts';
import { countVotes, voteToLeave } from './votes.ts';

export function onStartViewChange<S>(r: Replica<S>, m: StartViewChangeMessage): void {
  if (m.view < r.view) {
    // The sender missed this view, so the primary answers with start_view. A primary that has lost its quorum sends no
    // heartbeats, so without this answer both would wait forever.
    if (isNormalPrimary(r)) r.mark('vote-in-an-older-view-answered');
    if (isNormalPrimary(r)) send(r, m.from, startViewMessage(r, ''));
    return;
  }
  if (r.status === 'recovering-head' || !isVoter(r)) {
    // This replica cannot vote, but the message reveals a newer view.
    if (m.view > r.view) askForStartView(r, m.view);
    return;
  }
  if (!isVoter(r, m.from)) return;
  if (m.view > r.view) enterView(r, m.view);
  noteBackupContact(r, m.from, m.view);
  r.viewChange.votes.set(m.from, { view: m.view, receivedUs: r.now });
  // If the primary itself votes, follow it without waiting for the heartbeat timeout.
  const handOver = isNormalBackup(r) && m.from === primaryOf(r, r.view);
  if (handOver) r.mark('hand-over');
  if (handOver && !r.viewChange.voted) voteToLeave(r);
  else countVotes(r);
}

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
    // It missed this view, and a primary that gave up would never tell it: the two would wait for each other for ever.
    if (isNormalPrimary(r)) r.mark('vote-in-an-older-view-answered');
    if (isNormalPrimary(r)) send(r, m.from, startViewMessage(r, ''));
    return;
  }
  if (r.status === 'recovering-head' || !isVoter(r)) {
    // It may not take part, but it learns where the others are.
    if (m.view > r.view) askForStartView(r, m.view);
    return;
  }
  if (!isVoter(r, m.from)) return;
  if (m.view > r.view) enterView(r, m.view);
  noteBackupContact(r, m.from, m.view);
  r.viewChange.votes.set(m.from, { view: m.view, receivedUs: r.now });
  // The primary itself asks to be replaced: nobody needs to wait for missing heartbeats.
  const handOver = isNormalBackup(r) && m.from === primaryOf(r, r.view);
  if (handOver) r.mark('hand-over');
  if (handOver && !r.viewChange.voted) voteToLeave(r);
  else countVotes(r);
}

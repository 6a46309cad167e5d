import { assert, formatView } from '@kimberlite/base';
import { isNormalBackup, isNormalPrimary, primaryOf } from '../core/role.ts';
import { armTimer, disarm, jittered } from '../core/timers.ts';
import { noteReports } from '../divergence/reports.ts';
import { noteBackupContact } from '../failure-detection/abdication.ts';
import { extendHeartbeatTimeout } from '../failure-detection/heartbeat-timeout.ts';
import { bodyAt, idAt, isDurableAt } from '../log/entries.ts';
import { takeBody } from '../log/writes.ts';
import type { PrepareMessage, PrepareOkMessage } from '../protocol/message.ts';
import { countRoundEcho } from '../reads/confirmation.ts';
import type { Replica } from '../replica.ts';
import { askForStartView } from '../view-change/request-start-view.ts';
import { extendLog, stash, takeStashed } from './backup.ts';
import { acknowledge, announceCommit, commitByAcks, commitByMessage, countAck } from './commit.ts';
import { resendPrepares } from './resend.ts';

// Normal operation (VR Revisited, section 4.1): handles prepares and their acks.

export function onPrepare<S>(r: Replica<S>, m: PrepareMessage): void {
  if (m.from !== primaryOf(r, m.view)) return;
  if (m.view < r.view) return extendHeartbeatTimeout(r);
  if (m.view > r.view || r.status !== 'normal') {
    if (m.view === r.view) stash(r, m);
    return askForStartView(r, m.view);
  }
  if (!isNormalBackup(r)) return;
  r.reading.roundSeen = Math.max(r.reading.roundSeen, m.round);
  commitByMessage(r, m.commit);
  const { header } = m.prepare;
  if (header.cluster !== r.cluster) return;
  if (header.op <= r.head) onKnownPrepare(r, m);
  else if (header.op === r.head + 1) extendLog(r, m.prepare);
  else {
    stash(r, m);
    askForStartView(r, m.view);
  }
  takeStashed(r);
  commitByMessage(r, m.commit);
}

/** Handles a resent prepare. It must not be ignored, because the body may be missing or the ack lost. */
function onKnownPrepare<S>(r: Replica<S>, m: PrepareMessage): void {
  const { header } = m.prepare;
  if (header.op < r.wal.low) return;
  const id = idAt(r, header.op);
  if (id === null) return;
  assert(id === header.id, () => `two prepares for op ${header.op} in ${formatView(m.view)}`);
  if (isDurableAt(r, header.op)) {
    r.mark('duplicate-prepare-acked-again');
    return acknowledge(r, header.op);
  }
  // The prepare is not durable yet, so its ack must wait for the write.
  if (bodyAt(r, header.op) === null) takeBody(r, m.prepare);
}

export function onPrepareOk<S>(r: Replica<S>, m: PrepareOkMessage): void {
  noteReports(r, m.from, m.report === null ? [] : [m.report], []);
  if (!noteBackupContact(r, m.from, m.view)) return;
  if (idAt(r, m.op) === m.id) {
    if (m.wantsCommit === true) r.replication.commitWanted = Math.max(r.replication.commitWanted, m.op);
    countAck(r, m.op, m.from);
    commitByAcks(r);
    // Announce the commit here too, because the op may have committed before this ack asked for the announcement.
    if (m.wantsCommit === true) announceCommit(r);
  }
  countRoundEcho(r, m.from, m.round);
}

/** Resends uncommitted ops to backups that have not acknowledged them. A slow or dead backup causes no other work. */
export function onPrepareTimer<S>(r: Replica<S>): void {
  disarm(r, 'prepare');
  if (!isNormalPrimary(r) || r.head === r.commit) return;
  resendPrepares(r);
  armTimer(r, 'prepare', jittered(r, r.timing.prepareResendMs));
}

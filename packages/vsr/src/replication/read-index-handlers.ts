import { isMember, isNormalBackup, isNormalPrimary, isVoter, primaryOf } from '../core/role.ts';
import type { ReadIndexMessage, RequestReadIndexMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { commitByMessage } from './commit.ts';
import { backupReadTimeoutUs, suspendBackupReads } from '../reads/backup-reads.ts';
import { sendReadIndex, startRound } from '../reads/confirmation.ts';
import { wantRound } from '../reads/state.ts';

export function onRequestReadIndex<S>(r: Replica<S>, request: RequestReadIndexMessage): void {
  if (!isNormalPrimary(r) || request.view !== r.view || !isMember(r, request.from)) return;
  // Reply at once if this primary and the requesting backup form a quorum. Both were in this view after the reads
  // arrived, so a confirmation round would prove nothing more.
  const confirmations = isVoter(r, request.from) ? 2 : 1;
  if (confirmations >= r.quorums.replication) return sendReadIndex(r, request);
  const round = r.reading.nextRound;
  const others = r.reading.indexRequests.filter((each) => each.round < round || each.request.from !== request.from);
  r.reading.indexRequests = [...others, { request, round }];
  wantRound(r);
  startRound(r);
}

export function onReadIndex<S>(r: Replica<S>, m: ReadIndexMessage): void {
  const { backup } = r.reading;
  if (!isNormalBackup(r) || m.view !== r.view || m.from !== primaryOf(r, m.view)) return;
  if (m.nonce !== r.nonce || m.number <= backup.replied || m.number > backup.asked) return;
  backup.replied = m.number;
  commitByMessage(r, m.commit);
  // Leave reads to the primary if this backup runs different code, or lacks some of the primary's prepares. Even
  // uncommitted prepares matter: their timestamps bound the time up to which a read of past data is valid.
  if (r.head < m.head || m.codeId !== (r.machine.codeId?.() ?? '')) return suspendBackupReads(r);
  const isTimely = m.number === backup.asked && r.now - backup.askedUs < backupReadTimeoutUs(r);
  if (backup.isSuspended) backup.isSuspended = !isTimely || r.applied < m.op;
  else backup.indexes = [...backup.indexes, { number: m.number, op: m.op }];
}

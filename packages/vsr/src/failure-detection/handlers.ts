import { op as toOp, view as toView } from '@kimberlite/base';
import { noteStable, recordCheckpoint } from '../checkpoint/stability.ts';
import { reportedMark } from '../checkpoint/state.ts';
import { isNormalBackup, isNormalPrimary, isSoleVoter, isVoter, primaryOf } from '../core/role.ts';
import { send } from '../core/send.ts';
import { disarm, jittered, setTimer } from '../core/timers.ts';
import { noteReports } from '../divergence/reports.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import type { HeartbeatMessage, HeartbeatOkMessage } from '../protocol/message.ts';
import { countRoundEcho, startRound } from '../reads/confirmation.ts';
import { startRepair } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { commitByBackup, commitByMessage } from '../replication/commit.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { noteHeartbeatAnswered } from '../retransmission/policy.ts';
import { watchForTrimmedLog } from '../state-sync/fetch.ts';
import { considerUpgrade, notePeerVersion } from '../upgrade/version-in-force.ts';
import { askAllMembers, askForStartView } from '../view-change/request-start-view.ts';
import { voteToLeave } from '../view-change/votes.ts';
import { noteBackupContact, watchWaiting } from './abdication.ts';
import { heartbeatTimeoutMs, noteHeartbeatGap, setHeartbeatTimeout } from './heartbeat-timeout.ts';
import { sendHeartbeat } from './heartbeat.ts';
import { heardSince, hearsOthers } from './reachability.ts';
import { handOverIfDiskLags, probeIfDiskFull } from './slow-disk.ts';

export function onHeartbeat<S>(r: Replica<S>, m: HeartbeatMessage): void {
  if (m.view < r.view || m.from !== primaryOf(r, m.view)) return;
  if (m.view > r.view || r.status !== 'normal') return askForStartView(r, m.view);
  if (!isNormalBackup(r)) return;
  r.reading.roundSeen = Math.max(r.reading.roundSeen, m.round);
  // Only a new heartbeat proves a live primary and cancels the vote (pitfalls 28, 60).
  if (m.number > r.detector.heartbeatSeen) {
    r.detector.heartbeatSeen = m.number;
    r.viewChange.voted = false;
    noteHeartbeatGap(r);
    setHeartbeatTimeout(r, heartbeatTimeoutMs(r));
  }
  send(r, m.from, {
    type: 'heartbeat-ok',
    from: r.self,
    view: toView(r.view),
    number: m.number,
    // A replica that is not believed confirms no read (Table F).
    round: mayHaveDiverged(r) ? 0 : r.reading.roundSeen,
    commit: toOp(r.commit),
    applied: toOp(canAcknowledge(r) ? r.applied : 0),
    checkpoint: reportedMark(r),
    report: r.audit.report,
    newest: r.versions.range.newest,
  });
  noteReports(r, m.from, m.report === null ? [] : [m.report], []);
  noteStable(r, m.stable);
  r.checkpointing.primaryTrimmed = m.trimmed;
  commitByMessage(r, m.commit);
  if (r.applied >= m.commit) r.detector.caughtUpUs = r.now;
  watchForTrimmedLog(r);
  if (m.commit > r.head) askForStartView(r, m.view);
  else startRepair(r);
}

/** Its acks may be counted on: the members do not change so that nothing could be committed without them. */
const canAcknowledge = <S>(r: Replica<S>): boolean =>
  r.stateSync.syncing === null && r.execution.stateLoaded && !mayHaveDiverged(r) && !r.wal.diskFull;

export function onHeartbeatOk<S>(r: Replica<S>, m: HeartbeatOkMessage): void {
  noteReports(r, m.from, m.report === null ? [] : [m.report], m.checkpoint === null ? [] : [m.checkpoint]);
  if (isNormalPrimary(r) && m.view === r.view) {
    r.members.heard.set(m.from, { atUs: r.now, applied: m.applied });
    notePeerVersion(r, m.from, m.newest);
    noteHeartbeatAnswered(r, m.from, m.number);
  }
  if (!noteBackupContact(r, m.from, m.view)) return;
  commitByBackup(r, m.commit);
  recordCheckpoint(r, m.from, m.checkpoint);
  countRoundEcho(r, m.from, m.round);
}

export function onHeartbeatTimer<S>(r: Replica<S>): void {
  if (!isNormalPrimary(r)) return;
  setTimer(r, 'heartbeat', r.timing.heartbeatMs);
  if (r.divergence.quarantine !== null) return voteToLeave(r);
  forfeitIfStuck(r);
  if (isNormalPrimary(r)) {
    handOverIfDiskLags(r);
    probeIfDiskFull(r);
  }
  if (!isNormalPrimary(r)) return;
  sendHeartbeat(r);
  considerUpgrade(r);
  startRound(r);
  startPrepares(r);
}

/**
 * True if the primary hears a replication quorum, so it never falls silent, but no majority answers it. Its clock
 * samples will expire and it will refuse writes, while its heartbeats keep too many backups from voting. The window is
 * half a sample's life, so that the hand-over can finish before writes stop.
 */
function isPartlyIsolated<S>(r: Replica<S>): boolean {
  const sinceUs = Math.max(0, r.now - (r.timing.clockSampleLifeMs * 1000) / 2);
  const answering = r.group.voters.filter(
    (voter) => voter === r.self || (r.retransmission.answered.sentUs[voter] ?? 0) > sinceUs,
  );
  return answering.length < r.quorums.majority && hearsOthers(r);
}

/**
 * Asks for a view change when another replica may serve and this primary cannot: it is partly isolated, or it lacks a
 * committed op that no peer supplies (Table B, row 5, found out late). It stays primary until a quorum has voted.
 */
function forfeitIfStuck<S>(r: Replica<S>): void {
  const isApplying = (r.applied === r.commit && r.execution.stateLoaded) || r.applied !== r.detector.progress.applied;
  if (isApplying && !isPartlyIsolated(r)) {
    r.detector.progress = { applied: r.applied, atUs: r.now };
    if (!r.shutdown.stopping) r.viewChange.voted = false;
    // There is nobody to leave the view to; a standby may have a checkpoint behind what is missing.
  } else if (isSoleVoter(r)) watchForTrimmedLog(r);
  else if (r.now - r.detector.progress.atUs >= r.timing.forfeitMs * 1000) {
    r.mark('primary-stuck-forfeits');
    voteToLeave(r);
  }
}

/** Gives up when it waited in vain and a quorum was not heard all the while (pitfall 31). */
export function onAbdicateTimer<S>(r: Replica<S>): void {
  disarm(r, 'abdicate');
  if (!isNormalPrimary(r)) return;
  watchWaiting(r);
  if (r.detector.waitingSinceUs === null) return;
  const windowUs = r.timing.abdicateMs * 1000;
  const waitedLong = r.now - r.detector.waitingSinceUs >= windowUs;
  if (!waitedLong || heardSince(r, r.now - windowUs) >= r.quorums.replication) return;
  // Two that gave up, each in a view of its own, would wait for each other for ever: so each says where it is.
  if (r.detector.silent) {
    r.mark('silent-primary-votes');
    return voteToLeave(r);
  }
  r.mark('gave-up-silently');
  r.detector.silent = true;
}

export function onHeartbeatTimeout<S>(r: Replica<S>): void {
  if (!isNormalBackup(r)) return;
  const { heartbeatMs, voteResendMs } = r.timing;
  const slept = r.now - r.detector.heartbeatDueUs > heartbeatMs * 1000;
  // Once a silence, or a machine that is always late would never vote.
  r.detector.heartbeatDueUs = Number.MAX_SAFE_INTEGER;
  if (slept) r.mark('slept-through-heartbeats');
  // It was this replica that slept: heartbeats may be waiting to be read, and they come after the timers.
  if (slept) return setTimer(r, 'heartbeat-timeout', jittered(r, 2 * heartbeatMs));
  setTimer(r, 'heartbeat-timeout', jittered(r, voteResendMs));
  if (isVoter(r)) voteToLeave(r);
  else askAllMembers(r);
}

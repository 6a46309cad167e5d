import { op as toOp, view as toView } from '@kimberlite/base';
import { noteStable, recordCheckpoint } from '../checkpoint/stability.ts';
import { checkpointsLag, reportedMark } from '../checkpoint/state.ts';
import { isNormalBackup, isNormalPrimary, isPrimary, isSoleVoter, isVoter, primaryOf } from '../core/role.ts';
import { send } from '../core/send.ts';
import { disarm, jittered, setTimer } from '../core/timers.ts';
import { noteReports } from '../divergence/reports.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import { slotAt } from '../log/entries.ts';
import { type Effect, takeMessages } from '../protocol/effect.ts';
import type { TimerName } from '../protocol/event.ts';
import type { HeartbeatMessage, HeartbeatOkMessage } from '../protocol/message.ts';
import { countRoundEcho, startRound } from '../reads/confirmation.ts';
import { startRepair } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { commitByBackup, commitByMessage } from '../replication/commit.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { noteHeartbeatAnswered, noteSupply } from '../retransmission/policy.ts';
import { isBacklogged } from '../segments/adoption.ts';
import { waitsTooLong } from '../segments/fetch.ts';
import { watchForTrimmedLog } from '../state-sync/fetch.ts';
import { offeredVersion } from '../upgrade/state.ts';
import { considerUpgrade, notePeerVersion } from '../upgrade/version-in-force.ts';
import { askAllMembers, askForStartView } from '../view-change/request-start-view.ts';
import { voteToLeave } from '../view-change/votes.ts';
import { noteBackupContact, watchWaiting } from './abdication.ts';
import { heartbeatTimeoutMs, noteHeartbeatGap, setHeartbeatTimeout } from './heartbeat-timeout.ts';
import { sendHeartbeat } from './heartbeat.ts';
import { heartbeatIntervalMs } from './idle.ts';
import { heardSince, hearsOthers } from './reachability.ts';

// Failure detection. A backup votes for a view change when heartbeats stop. A primary gives up its view when it loses
// its quorum or cannot make progress.

/**
 * A heartbeat is late after this many intervals. Until then arriving data extends no timeout, so a fast link detects
 * failures as quickly under load.
 */
const lateHeartbeats = 1.5;

export function onHeartbeat<S>(r: Replica<S>, m: HeartbeatMessage): void {
  if (m.view < r.view || m.from !== primaryOf(r, m.view)) return;
  if (m.view > r.view || r.status !== 'normal') return askForStartView(r, m.view);
  if (!isNormalBackup(r)) return;
  r.reading.roundSeen = Math.max(r.reading.roundSeen, m.round);
  // Only a new heartbeat resets the timeout and cancels the vote. A duplicate does not prove that the primary is alive.
  if (m.number > r.detector.heartbeatSeen) {
    r.detector.heartbeatSeen = m.number;
    r.viewChange.voted = false;
    noteHeartbeatGap(r);
    setHeartbeatTimeout(r, heartbeatTimeoutMs(r));
  }
  if (m.isQuiet !== true) answerHeartbeat(r, m);
  noteReports(r, m.from, m.report === null ? [] : [m.report], []);
  noteStable(r, m.stable);
  r.checkpointing.primaryTrimmed = m.trimmed;
  if (m.defersCommit !== true) commitByMessage(r, m.commit);
  if (r.applied >= m.commit) r.detector.caughtUpUs = r.now;
  watchForTrimmedLog(r);
  if (m.commit > r.head) askForStartView(r, m.view);
  else startRepair(r);
}

/**
 * Returns messages that tell the peers that this replica is alive. The host may call this in the middle of a step,
 * while it reads a segment, so that a long run of slow reads does not cause a view change. The messages claim nothing
 * that the rest of the step could undo. Messages that the step has already queued are returned first: a backup needs
 * `start_view` before any heartbeat, and a commit may wait for an ack.
 */
export function keepAlive<S, E = unknown>(r: Replica<S, E>): Effect<E>[] {
  if (r.shutdown.stopped) return [];
  if (isNormalPrimary(r)) sendHeartbeat(r);
  else if (isNormalBackup(r)) answerHeartbeat(r, { from: primaryOf(r, r.view), number: r.detector.heartbeatSeen });
  return takeMessages(r.out, 0);
}

/**
 * The host calls this between steps while much data arrives from a peer. On a slow link, that peer's next message may
 * be seconds away. Returns the messages to send, and the timeout that the host should hold back because its message may
 * be queued after that data.
 */
export function noteArrival<S, E = unknown>(
  r: Replica<S, E>,
  from: number,
  nowUs: number,
): { readonly messages: Effect<E>[]; readonly timeout: TimerName | null } {
  const { heardUs, primaryHeardUs } = r.detector;
  const isFromPrimary = from === primaryOf(r, r.view);
  noteSupply(r, from, nowUs);
  // Arriving bytes carry no view number. They extend contact with the peer only if it has already sent a message in
  // this view.
  if (isNormalPrimary(r) && (heardUs[from] ?? 0) > 0) heardUs[from] = nowUs;
  if (r.status === 'view-change' && (isFromPrimary || isPrimary(r))) return { messages: [], timeout: 'view-change' };
  const isLate = nowUs - (primaryHeardUs ?? 0) > lateHeartbeats * r.timing.heartbeatMs * 1000;
  // Repeat the last heartbeat reply. A backup cannot acknowledge a prepare that is still arriving, and without any
  // reply the primary would abdicate.
  if (isNormalBackup(r) && isFromPrimary && isLate) return { messages: keepAlive(r), timeout: 'heartbeat-timeout' };
  return { messages: [], timeout: null };
}

function answerHeartbeat<S>(r: Replica<S>, m: Pick<HeartbeatMessage, 'from' | 'number'>): void {
  send(r, m.from, {
    type: 'heartbeat-ok',
    from: r.self,
    view: toView(r.view),
    number: m.number,
    // A replica that may have diverged must not confirm reads.
    round: mayHaveDiverged(r) ? 0 : r.reading.roundSeen,
    commit: toOp(r.commit),
    applied: toOp(canAcknowledge(r) ? r.applied : 0),
    checkpoint: reportedMark(r),
    report: r.audit.report,
    newest: offeredVersion(r.versions),
  });
}

/** Whether this replica can send acks. The primary refuses a membership change that would depend on one that cannot. */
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
  setTimer(r, 'heartbeat', heartbeatIntervalMs(r));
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
 * True if the primary reaches a replication quorum, so it never abdicates, but no majority answers it. Its clock
 * samples will expire and it will refuse writes, while its heartbeats keep too many backups from voting. The window is
 * half a sample's life, so that the hand-over can finish before writes stop.
 */
function isPartlyIsolated<S>(r: Replica<S>): boolean {
  const sinceUs = Math.max(0, r.now - (r.timing.clockSampleLifeMs * 1000) / 2);
  // If the last progress was long ago and this primary has still not voted, its timers did not run: it was blocked in a
  // slow op. It sent no heartbeats meanwhile, so the lack of replies does not mean that it is isolated.
  if (!r.viewChange.voted && r.now - r.detector.progress.atUs > 2 * r.timing.forfeitMs * 1000) return false;
  // Count an answer's arrival time too. On a congested link, answers keep arriving although each is to an old
  // heartbeat.
  const answeredUs = (voter: number): number =>
    Math.max(r.retransmission.answered.sentUs[voter] ?? 0, r.members.heard.get(voter)?.atUs ?? 0);
  const answering = r.group.voters.filter((voter) => voter === r.self || answeredUs(voter) > sinceUs);
  return answering.length < r.quorums.majority && hearsOthers(r);
}

/**
 * Asks for a view change when another replica may serve and this primary cannot: it is partly isolated, or it lacks a
 * committed op that no peer supplies. A new primary that cannot complete its log during a view change gives up for the
 * same reason (Table B.5). The replica stays primary until a quorum has voted.
 */
function forfeitIfStuck<S>(r: Replica<S>): void {
  const isApplying = (r.applied === r.commit && r.execution.stateLoaded) || r.applied !== r.detector.progress.applied;
  // Whether this replica writes checkpoints too slowly while a quorum keeps up, so that another primary would serve
  // better.
  const isOutpaced = isBacklogged(r) && !checkpointsLag(r);
  if (waitsTooLong(r) && !isSoleVoter(r)) voteToLeave(r);
  else if (isApplying && !isPartlyIsolated(r) && !isOutpaced) {
    r.detector.progress = { applied: r.applied, atUs: r.now };
    if (!r.shutdown.stopping && r.shutdown.transfer === null) r.viewChange.voted = false;
    // A sole voter has no replica to hand over to. If it is stuck on a missing op, it may still fetch a later
    // checkpoint from a standby.
  } else if (isSoleVoter(r)) watchForTrimmedLog(r);
  else if (r.now - r.detector.progress.atUs >= r.timing.forfeitMs * 1000) {
    r.mark('primary-stuck-forfeits');
    voteToLeave(r);
  }
}

/** Silences a primary that has waited `abdicateMs` without contact with a quorum, so that its backups vote. */
export function onAbdicateTimer<S>(r: Replica<S>): void {
  disarm(r, 'abdicate');
  if (!isNormalPrimary(r)) return;
  watchWaiting(r);
  if (r.detector.waitingSinceUs === null) return;
  const windowUs = r.timing.abdicateMs * 1000;
  const waitedLong = r.now - r.detector.waitingSinceUs >= windowUs;
  if (!waitedLong || heardSince(r, r.now - windowUs) >= r.quorums.replication) return;
  // A silent primary also votes, which announces its view. Otherwise two silent primaries of different views would wait
  // for each other forever.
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
  // Extend the timeout only once between heartbeats. Otherwise a backup whose timers always fire late would never vote.
  r.detector.heartbeatDueUs = Number.MAX_SAFE_INTEGER;
  if (slept) r.mark('slept-through-heartbeats');
  // This process stalled. Heartbeats may be waiting unread, because timers run before I/O.
  if (slept) return setTimer(r, 'heartbeat-timeout', jittered(r, 2 * heartbeatMs));
  setTimer(r, 'heartbeat-timeout', jittered(r, voteResendMs));
  if (isVoter(r)) voteToLeave(r);
  else askAllMembers(r);
}

// To the protocol, full and slow disks both mean unfinished writes. The replica acknowledges nothing and its peers
// continue. A primary with such a disk hands over so that it does not delay the cluster.

/**
 * Prepares an empty op to learn whether the backups have disk space, since no client request is being prepared. If they
 * do, the op commits ahead of the local write and triggers a hand-over. Otherwise it waits.
 */
function probeIfDiskFull<S>(r: Replica<S>): void {
  const { members } = r;
  const isIdle = r.head === r.commit && r.detector.diskLag === null && members.queue.length === 0;
  if (r.wal.diskFull && isIdle && isNormalPrimary(r) && !isSoleVoter(r)) members.queue = [{ type: 'nothing' }];
}

/**
 * Hands over if a committed op stays unwritten locally for `diskLagMs`. The backups can continue without this replica,
 * and prepares would accumulate in its memory. If all disks are full or equally slow, nothing commits ahead of the
 * local write and the view stays.
 */
function handOverIfDiskLags<S>(r: Replica<S>): void {
  const lag = r.detector.diskLag;
  const isWriting = (op: number): boolean => slotAt(r, op).writing !== null;
  if (lag === null || !isWriting(lag.op)) {
    r.detector.diskLag = isWriting(r.commit) ? { op: r.commit, atUs: r.now } : null;
    return;
  }
  if (r.now - lag.atUs < r.timing.diskLagMs * 1000) return;
  r.mark('slow-disk-hands-over');
  voteToLeave(r);
}

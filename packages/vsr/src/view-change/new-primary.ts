import { assert, op as toOp, pipelineMax } from '@kimberlite/base';
import { isPrimary, isSoleVoter } from '../core/role.ts';
import { broadcast } from '../core/send.ts';
import { jittered, setTimer } from '../core/timers.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import { sendHeartbeat } from '../failure-detection/heartbeat.ts';
import { bodyAt, isDurableAt } from '../log/entries.ts';
import { hasEpochPrefix } from '../membership/epoch-prefix.ts';
import { droppedOp, isBelowMark, markOfReplica } from '../protocol/log-summary.ts';
import type { DoViewChangeMessage } from '../protocol/message.ts';
import { startRepair } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { advanceApply, commitByAcks, countAck } from '../replication/commit.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { openAdmission } from '../requests/admission.ts';
import { sentNow } from '../retransmission/policy.ts';
import { enterView } from './enter-view.ts';
import { becomeNormal, installLog } from './install-log.ts';
import { select } from './log-selection.ts';
import { startViewMessage } from './messages.ts';

/**
 * Selects and installs a log, or forfeits (Table B.1 to B.7). `isLate` means that the view-change timer has expired.
 */
export function choose<S>(r: Replica<S>, isLate = false): void {
  assert(isPrimary(r) && r.status === 'view-change', 'only the primary of a view change selects a log');
  assert(r.viewChange.phase === 'collecting', 'the log of a view is selected once');
  assert(r.durable.view === r.view, 'a log is selected only for a durable view');
  const dvcs = withoutConflicts([...r.viewChange.dvcs.values()]).sort((a, b) => a.from - b.from);
  const oldCopies = dvcs.filter((d) => isOldCopy(r, d)).map(({ from }) => from);
  const { quorums, mark } = r;
  const replicaCount = r.group.voters.length;
  const selection = select({ dvcs, oldCopies, replicaCount, quorums, pipelineMax, mark });
  if (selection.type === 'wait') return;
  if (isFarBehind(r, selection.commit)) return enterView(r, r.view + 1);
  if (isBehindLogs(r) && r.viewChange.attempts <= replicaCount) return enterView(r, r.view + 1);
  if (lacksState(r))
    return isLate || r.viewChange.attempts <= replicaCount ? enterView(r, r.view + 1) : waitForState(r);
  const suffix = selection.suffix.map(({ op, id, header }) => ({ op: toOp(op), id, header }));
  installLog(r, suffix, selection.head, selection.commit);
  r.clock.timestamp = Math.max(r.clock.timestamp, selection.timestamp);
}

function isOldCopy<S>({ recovery: { history } }: Replica<S>, d: DoViewChangeMessage): boolean {
  const mark = markOfReplica(history, d.from);
  return d.summary?.isOldCopy === true || (mark !== undefined && isBelowMark(d, mark));
}

/**
 * Drops each do_view_change whose log conflicts with a later one. Two logs can conflict with each other even if both
 * agree with the primary's shorter log.
 */
const withoutConflicts = (dvcs: readonly DoViewChangeMessage[]): DoViewChangeMessage[] =>
  dvcs.filter(
    ({ summary }) => !dvcs.some(({ summary: other }) => summary && other && droppedOp(summary, other) !== null),
  );

/**
 * Makes a new primary without a usable state wait one timeout before it gives up its view. This applies once every
 * voter has been primary and none had a state; the first to obtain one proceeds. Changing views as fast as the disks
 * allow would keep all of them from rebuilding.
 */
function waitForState<S>(r: Replica<S>): void {
  const { viewChangeMs } = r.timing;
  if (r.viewChange.delayMs === viewChangeMs) return;
  r.viewChange.delayMs = viewChangeMs;
  setTimer(r, 'view-change', jittered(r, viewChangeMs));
}

/** The most ops that a new primary may have to repair while clients wait. */
const forfeitBehindMax = 1024;

/**
 * Whether this new primary should give up its view because its log is far behind. It could not serve until a long
 * repair ends, while the replica that reported `commit` can serve at once. Never true for the longest reported log.
 */
const isFarBehind = <S>(r: Replica<S>, commit: number): boolean =>
  (r.viewChange.dvcs.get(r.self)?.head ?? 0) + forfeitBehindMax < commit;

/**
 * Whether this new primary should give up its view because an unapplied op is missing and lies below a peer's
 * checkpoint, so it may be trimmed everywhere. That peer is further ahead and can serve at once.
 */
function isBehindLogs<S>(r: Replica<S>): boolean {
  if (!r.execution.stateLoaded) return false;
  const last = Math.max(0, ...[...r.viewChange.dvcs.values()].map(({ checkpoint }) => checkpoint));
  for (let op = r.applied + 1; op <= last; op++) if (!isDurableAt(r, op) && bodyAt(r, op) === null) return true;
  return false;
}

/**
 * Whether this new primary should give up its view because its state has diverged or is being fetched. A sole voter
 * that is fetching keeps the view, because no peer could take over.
 */
const lacksState = <S>(r: Replica<S>): boolean =>
  r.divergence.quarantine !== null || (!r.execution.stateLoaded && r.stateSync.syncing !== null && !isSoleVoter(r));

/** Fetches the missing headers and bodies of the selected suffix by id (Table B.8). */
export function beginFetching<S>(r: Replica<S>): void {
  assert(r.durable.logView === r.view, 'a new primary fetches prepares only once its log view is durable');
  r.viewChange.phase = 'fetching';
  finishFetching(r);
  if (r.status !== 'view-change') return;
  r.mark('inherited-bodies-fetched');
  startRepair(r);
}

/** Starts the view once the suffix is complete (Table B.9). */
export function finishFetching<S>(r: Replica<S>): void {
  if (r.status !== 'view-change' || r.viewChange.phase !== 'fetching') return;
  for (const { op } of r.viewChange.suffix) {
    const header = r.wal.entries.get(op)?.header ?? null;
    if (header === null || (op > r.commit && bodyAt(r, op) === null)) return;
  }
  becomePrimary(r);
}

function becomePrimary<S>(r: Replica<S>): void {
  assert(
    r.replication.acks.size === 0 && !r.intake.serving,
    'a new primary keeps no acks or service from an earlier view',
  );
  becomeNormal(r);
  r.replication.inherited = r.head;
  // An epoch's first op is a checkpoint, ahead of any scheduled command.
  if (r.head === (r.boundary?.op ?? -1)) r.members.queue = [{ type: 'checkpoint' }];
  r.detector.progress = { applied: r.applied, atUs: r.now };
  r.detector.diskLag = null;
  broadcast(r, startViewMessage(r, ''));
  sendHeartbeat(r);
  setTimer(r, 'heartbeat', r.timing.heartbeatMs);
  for (let op = r.commit + 1; op <= r.head; op++) {
    r.replication.sent.set(op, sentNow(r));
    if (isDurableAt(r, op) && hasEpochPrefix(r) && !mayHaveDiverged(r)) countAck(r, op, r.self);
  }
  armPrimary(r);
  commitByAcks(r);
  advanceApply(r);
  openAdmission(r);
  startPrepares(r);
  startRepair(r);
}

function armPrimary<S>(r: Replica<S>): void {
  if (r.head === r.commit) return;
  r.armed.add('prepare');
  setTimer(r, 'prepare', jittered(r, r.timing.prepareResendMs));
  r.detector.waitingSinceUs = r.now;
  if (isSoleVoter(r)) return;
  r.armed.add('abdicate');
  setTimer(r, 'abdicate', r.timing.abdicateMs);
}

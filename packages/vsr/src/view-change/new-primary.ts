import { op as toOp, pipelineMax } from '@kimberlite/base';
import { isSoleVoter } from '../core/role.ts';
import { broadcast } from '../core/send.ts';
import { jittered, setTimer } from '../core/timers.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import { sendHeartbeat } from '../failure-detection/heartbeat.ts';
import { bodyAt, isDurableAt } from '../log/entries.ts';
import { hasEpochPrefix } from '../membership/epoch-prefix.ts';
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

/** Rows 1 to 7. `isLate`: it has been waiting for its state. */
export function choose<S>(r: Replica<S>, isLate = false): void {
  const dvcs = [...r.viewChange.dvcs.values()].sort((a, b) => a.from - b.from);
  const { quorums, mark } = r;
  const replicaCount = r.group.voters.length;
  const selection = select({ dvcs, replicaCount, quorums, pipelineMax, mark });
  if (selection.type === 'wait') return;
  if (isFarBehind(r, selection.commit)) return enterView(r, r.view + 1);
  if (isBehindLogs(r) && r.viewChange.attempts <= replicaCount) return enterView(r, r.view + 1);
  if (lacksState(r))
    return isLate || r.viewChange.attempts <= replicaCount ? enterView(r, r.view + 1) : waitForState(r);
  const suffix = selection.suffix.map(({ op, id, header }) => ({ op: toOp(op), id, header }));
  installLog(r, suffix, selection.head, selection.commit);
  r.clock.timestamp = Math.max(r.clock.timestamp, selection.timestamp);
}

/**
 * Each has been chosen once, and nobody has a state. Whoever comes to have one first goes on; views that change as fast as the
 * disks write them would only keep everybody from it.
 */
function waitForState<S>(r: Replica<S>): void {
  const { viewChangeMs } = r.timing;
  if (r.viewChange.delayMs === viewChangeMs) return;
  r.viewChange.delayMs = viewChangeMs;
  setTimer(r, 'view-change', jittered(r, viewChangeMs));
}

/** Ops whose repair clients can be made to wait for. */
const forfeitBehindMax = 1024;

/**
 * Row 5. Whoever told of the commit number has the log up to it and serves at once, while this replica would be the
 * primary and not serve for as long as its repair takes. Never so on the replica with the longest log of all heard.
 */
const isFarBehind = <S>(r: Replica<S>, commit: number): boolean =>
  (r.viewChange.dvcs.get(r.self)?.head ?? 0) + forfeitBehindMax < commit;

/**
 * Row 5: an op that it still has to apply is not here, and lies below a checkpoint of another, so that the others' logs need
 * not have it any more. Whoever has that checkpoint has come further and serves at once.
 */
function isBehindLogs<S>(r: Replica<S>): boolean {
  if (!r.execution.stateLoaded) return false;
  const last = Math.max(0, ...[...r.viewChange.dvcs.values()].map(({ checkpoint }) => checkpoint));
  for (let op = r.applied + 1; op <= last; op++) if (!isDurableAt(r, op) && bodyAt(r, op) === null) return true;
  return false;
}

/** Row 5: its state has diverged, or its checkpoint is gone and is being fetched. The only voter has nobody to leave the view to. */
const lacksState = <S>(r: Replica<S>): boolean =>
  r.divergence.quarantine !== null || (!r.execution.stateLoaded && r.stateSync.syncing !== null && !isSoleVoter(r));

/** Row 8: the bodies and headers of the undecided end, by id, from whoever has them. */
export function beginFetching<S>(r: Replica<S>): void {
  r.viewChange.phase = 'fetching';
  finishFetching(r);
  if (r.status !== 'view-change') return;
  r.mark('inherited-bodies-fetched');
  startRepair(r);
}

/** Row 9, once everything is here. */
export function finishFetching<S>(r: Replica<S>): void {
  if (r.status !== 'view-change' || r.viewChange.phase !== 'fetching') return;
  for (const { op } of r.viewChange.suffix) {
    const header = r.wal.entries.get(op)?.header ?? null;
    if (header === null || (op > r.commit && bodyAt(r, op) === null)) return;
  }
  becomePrimary(r);
}

function becomePrimary<S>(r: Replica<S>): void {
  becomeNormal(r);
  r.replication.inherited = r.head;
  // The first op of an epoch, before anything that falls due.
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

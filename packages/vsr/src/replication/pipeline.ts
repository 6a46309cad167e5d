import { assert, makePrepare, pipelineMax, type Prepare } from '@kimberlite/base';
import { checkpointsLag } from '../checkpoint/state.ts';
import { nextTimestamp } from '../clock/agreement.ts';
import { isNormalPrimary } from '../core/role.ts';
import { broadcast } from '../core/send.ts';
import { armTimer, jittered } from '../core/timers.ts';
import { watchWaiting } from '../failure-detection/abdication.ts';
import { headId, setEntry } from '../log/entries.ts';
import { takeBody } from '../log/writes.ts';
import { epochEnds } from '../membership/state.ts';
import { takeSystemOp } from '../membership/system-ops.ts';
import { encodeBatch } from '../protocol/batch.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import { wantRound } from '../reads/state.ts';
import type { Replica } from '../replica.ts';
import { refuseQueued, takeBatch } from '../requests/admission.ts';
import { considerDue, postponeDue } from '../requests/due-commands.ts';
import { schedulerRests } from '../requests/expansion.ts';
import { withSystemOp } from '../requests/op-load.ts';
import { sentNow } from '../retransmission/policy.ts';
import { isBacklogged } from '../segments/adoption.ts';
import { awaitSegment } from '../segments/fetch.ts';
import { fitOp, hasAmpleSpace } from '../space/fit-op.ts';
import { prepareMessage } from './resend.ts';

/**
 * Prepares queued work while the pipeline has capacity. An idle primary prepares at once, and batches grow with load.
 */
export function startPrepares<S>(r: Replica<S>): void {
  considerDue(r);
  if (r.shares.hasSlowCallers && !isBulkInFlight(r)) r.shares.endBulk(r.now / 1000);
  while (mayPrepare(r) && hasWork(r) && !waitsForSegments(r)) {
    const timestamp = nextTimestamp(r);
    if (timestamp === null) {
      wantRound(r);
      return refuseQueued(r, 'clock-unsynchronized');
    }
    const batch = takeOpIfReadable(r, timestamp);
    if (batch.length === 0) break;
    const body = encodeBatch(batch);
    const fields = { cluster: r.cluster, op: r.head + 1, view: r.view, parent: headId(r), timestamp, body };
    sendPrepare(r, makePrepare(fields, r.hasher));
  }
  if (checkpointsLag(r) && hasWork(r) && isNormalPrimary(r)) wantRound(r);
}

/**
 * Takes the requests for the next op. If running their mutations needs a segment that cannot be read, they stay queued.
 */
function takeOpIfReadable<S>(r: Replica<S>, timestamp: number): readonly ClientRequest[] {
  const { queue } = r.members;
  try {
    return takeOp(r, timestamp);
  } catch (error) {
    r.segments.isExpansionPaused = awaitSegment(r, error, true) === 'lost';
    r.members.queue = queue;
    return [];
  }
}

const waitsForSegments = <S>(r: Replica<S>): boolean =>
  r.execution.partial !== null || r.segments.isExpansionPaused || isBacklogged(r);

/** The requests of the next op; none if they must wait. System ops go first. */
function takeOp<S>(r: Replica<S>, timestamp: number): readonly ClientRequest[] {
  const [next] = r.members.queue;
  const command = next?.type === 'command' && next.needsExpansion === true ? next.body : null;
  if ((next === undefined || next.type === 'command') && r.head > r.applied && !hasAmpleSpace(r)) return [];
  if (next === undefined && r.space.wantedBytes !== null) return [];
  if (command !== null && schedulerRests(r)) return takeBatch(r, timestamp);
  // A system command can involve any tenant, so it waits until every earlier op is applied.
  if (command !== null && r.head > r.applied) return [];
  const system = takeSystemOp(r, r.head + 1);
  if (system === null || command !== null) return takeBatch(r, timestamp, command);
  const { logged } = next?.type === 'command' ? fitOp(r, timestamp, [system]) : { logged: [system] };
  if (next?.type === 'command' && logged.length === 0) postponeDue(r, next.body);
  else r.intake.prepared = withSystemOp(r.intake.prepared, r.applied, r.head + 1);
  return logged;
}

const mayPrepare = <S>(r: Replica<S>): boolean =>
  isNormalPrimary(r) && r.intake.serving && r.head - r.commit < pipelineMax && !checkpointsLag(r) && !epochEnds(r);

/**
 * Whether an op with large (bulk) requests is in flight. An op that is full of them must be followed by an op without
 * any, so it still counts after it is applied while requests wait for that next op (see requests/op-load.ts).
 */
const isBulkInFlight = <S>(r: Replica<S>): boolean =>
  r.intake.prepared.some(({ op, bulk }) =>
    op > r.applied ? bulk !== 'none' : bulk === 'full' && r.intake.queue.length > 0,
  );

const hasWork = <S>(r: Replica<S>): boolean => r.intake.queue.length > 0 || r.members.queue.length > 0;

/** Broadcasts and writes in parallel. At most one prepare per view and op: the head only grows within a view. */
function sendPrepare<S>(r: Replica<S>, prepare: Prepare): void {
  const { header } = prepare;
  assert(header.view === r.view && header.op === r.head + 1, 'a new prepare is the next op of this view');
  assert(header.op - r.commit <= pipelineMax, 'a new prepare fits the pipeline');
  assert(header.timestamp > r.clock.timestamp, 'a new timestamp exceeds every known one');
  assert(!epochEnds(r), 'nothing is prepared after the last op of an epoch');
  assert(!r.wal.entries.has(header.op), () => `op ${header.op} was prepared before in this view`);
  setEntry(r, header.op, header.id, header);
  r.head = header.op;
  r.replication.sent.set(header.op, sentNow(r));
  broadcast(r, prepareMessage(r, prepare));
  takeBody(r, prepare);
  armTimer(r, 'prepare', jittered(r, r.timing.prepareResendMs));
  watchWaiting(r);
}

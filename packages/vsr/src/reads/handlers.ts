import { assert, queryQueueBytesMax, queryQueueMax, unreachable } from '@kimberlite/base';
import { hasLargeUncommitted } from '../core/large-prepares.ts';
import { isNormalPrimary } from '../core/role.ts';
import { notify, refuseQuery } from '../core/send.ts';
import { awaitRest } from '../core/shares.ts';
import { armTimer, disarm } from '../core/timers.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import { branchState } from '../execution/branch.ts';
import { hearsOthers } from '../failure-detection/reachability.ts';
import type { ClientQuery } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import { whyNotServing } from '../requests/serving.ts';
import { advanceRunning, answer, startDeferred, startFresh } from './answers.ts';
import { addBackupRead, isBackupRead, suspendBackupReads } from './backup-reads.ts';
import { readIndex, startRound } from './confirmation.ts';
import { wantRound } from './state.ts';
import { captureState, orderOf, requestKey } from './waiting-queries.ts';

export function onClientQueries<S>(r: Replica<S>, queries: readonly ClientQuery[]): void {
  for (const query of queries) onClientQuery(r, query);
  startRound(r);
  startFresh(r);
  if (r.reading.queries.size > 0 && isNormalPrimary(r)) branchState(r);
}

/** A full queue of queries this small stays within the byte limit. */
const smallQueryBytes = queryQueueBytesMax / queryQueueMax;

/** Checks the queue's byte limit. Small queries skip the count, because they arrive by the thousand. */
function hasCapacityFor<S>(r: Replica<S>, { body }: ClientQuery): boolean {
  if (body.length <= smallQueryBytes) return true;
  let bytes = body.length;
  for (const waiting of [r.reading.queries, r.reading.positionQueries, ...r.reading.answering.waiting.values()])
    for (const { query } of waiting.values()) bytes += query.body.length;
  for (const { due } of r.reading.answering.running.all()) bytes += due.query.body.length;
  return bytes <= queryQueueBytesMax;
}

function onClientQuery<S>(r: Replica<S>, query: ClientQuery): void {
  const { level } = query;
  // Every read level needs a trusted, loaded state.
  if (mayHaveDiverged(r)) return refuseQuery(r, query, 'quarantined');
  if (!r.execution.stateLoaded) return refuseQuery(r, query, 'recovering');
  // Ignore a query that is already running. A client resends one that takes long.
  if (r.reading.answering.running.of(query.client)?.has(query.query) === true) return;
  if (!hasCapacityFor(r, query)) return refuseQuery(r, query, 'overloaded');
  switch (level.type) {
    case 'local':
      // Refuse during replay, when the state can be arbitrarily old.
      if (r.applied < r.execution.replayUntil) return refuseQuery(r, query, 'recovering');
      return answer(r, query, captureState(r), isNormalPrimary(r) ? r.now : r.detector.caughtUpUs);
    case 'at-least':
      return onPositionQuery(r, query, level.position);
    case 'linearizable':
      return isBackupRead(r, query) ? addBackupRead(r, query) : onLinearizableQuery(r, query);
    default:
      return unreachable(level);
  }
}

function onPositionQuery<S>(r: Replica<S>, query: ClientQuery, position: number): void {
  if (r.machine.position(r.state) >= position) return answer(r, query, captureState(r));
  if (r.machine.isServedElsewhere?.(r.state, query.body) === true) return answer(r, query, captureState(r));
  if (r.shutdown.stopping) return refuseQuery(r, query, 'stopping');
  if (r.reading.positionQueries.size >= queryQueueMax) return refuseQuery(r, query, 'overloaded');
  r.reading.positionQueries.set(r.reading.querySequence++, { query, position, deadlineUs: deadline(r) });
  armTimer(r, 'read-round', r.timing.queryExpiryMs);
}

const deadline = <S>(r: Replica<S>): number => r.now + r.timing.queryTimeoutMs * 1000;

/** Assigns the query to a confirmation round that has not started yet. */
function onLinearizableQuery<S>(r: Replica<S>, query: ClientQuery): void {
  const reason = whyNotServing(r);
  if (reason !== null) return refuseQuery(r, query, reason);
  if (r.reading.queries.size >= queryQueueMax) return refuseQuery(r, query, 'overloaded');
  const order = orderOf(r, query);
  if (order === 'evicted') return notify(r, query.client, { type: 'evicted', session: query.session });
  assert(r.reading.nextRound > r.reading.startedRound, 'a query waits for a round that has not started');
  const key = r.reading.querySequence++;
  const needed = readIndex(r);
  const ordered = order === 'applied';
  const captured = ordered && r.applied >= needed ? captureState(r) : null;
  r.reading.queries.set(key, { query, needed, round: r.reading.nextRound, deadlineUs: deadline(r), ordered, captured });
  wantRound(r);
  if (!ordered) {
    r.mark('read-ordered-behind-request');
    const after = requestKey(query, query.after);
    const waiting = r.reading.queriesAfter.get(after);
    if (waiting === undefined) r.reading.queriesAfter.set(after, [key]);
    else waiting.push(key);
  } else if (captured === null) {
    r.mark('read-waits-for-state');
    r.reading.queriesBehind.add(key);
  }
  armTimer(r, 'read-round', r.timing.queryExpiryMs);
}

/**
 * How long past its deadline a query may wait while large prepares on the network delay its confirmation round.
 * Refusing it would not help, because the round for a retry would be delayed as well.
 */
const queuedRoundUsMax = 30_000_000;

/** Refuses queries whose deadline has passed. */
export function onReadRoundTimer<S>(r: Replica<S>): void {
  disarm(r, 'read-round');
  for (const [key, q] of r.reading.queries) {
    if (q.deadlineUs > r.now) break;
    if (!isNormalPrimary(r)) {
      suspendBackupReads(r);
      break;
    }
    const isRoundQueued = q.round > r.reading.confirmedRound && hasLargeUncommitted(r) && hearsOthers(r);
    if (isRoundQueued && r.now < q.deadlineUs + queuedRoundUsMax) break;
    r.mark('read-expired');
    r.reading.queries.delete(key);
    refuseQuery(r, q.query, 'unavailable');
  }
  for (const [key, q] of r.reading.positionQueries) {
    if (q.deadlineUs > r.now) break;
    r.reading.positionQueries.delete(key);
    refuseQuery(r, q.query, 'unavailable');
  }
  dropStaleOrder(r);
  if (r.reading.queries.size + r.reading.positionQueries.size > 0) armTimer(r, 'read-round', r.timing.queryExpiryMs);
}

function dropStaleOrder<S>(r: Replica<S>): void {
  for (const [key, waiting] of r.reading.queriesAfter) {
    const left = waiting.filter((sequence) => r.reading.queries.has(sequence));
    if (left.length === 0) r.reading.queriesAfter.delete(key);
    else if (left.length < waiting.length) r.reading.queriesAfter.set(key, left);
  }
}

/** Starts deferred queries until the step's budget is used, then continues the running ones. */
export function onAnswerTimer<S>(r: Replica<S>): void {
  disarm(r, 'answer');
  const { waiting, running } = r.reading.answering;
  startDeferred(r);
  const mayContinue = advanceRunning(r) && running.size > 0;
  if (waiting.size > 0 || mayContinue) armTimer(r, 'answer', 0);
  else if (running.size > 0) awaitRest(r);
}

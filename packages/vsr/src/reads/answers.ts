import { type ClientId, op as toOp, queryQueueMax, timestamp as toTimestamp } from '@kimberlite/base';
import { latestUs } from '../clock/agreement.ts';
import { logTimeUs } from '../clock/log-time.ts';
import { isNormalPrimary } from '../core/role.ts';
import { notify, refuseQuery } from '../core/send.ts';
import { mustRest, SenderHandlers, senderKey } from '../core/shares.ts';
import { armTimer } from '../core/timers.ts';
import { branchState } from '../execution/branch.ts';
import type { ClientQuery, RefusalReason } from '../protocol/client-messages.ts';
import { queryRunMsMax } from '../protocol/timing.ts';
import type { Replica } from '../replica.ts';
import { awaitSegment } from '../segments/fetch.ts';
import { describeSessions } from '../sessions/table.ts';
import { entriesPerMs, type Present, type RunningQuery, type WaitingQuery } from '../protocol/state-machine.ts';
import type { RunningAnswer } from './running/state.ts';
import {
  addDeferred,
  type Captured,
  type DueAnswer,
  hasBacklog,
  isDeferred,
  nextDeferred,
  removeDeferred,
  tenantOf,
} from './state.ts';

// A query's cost grows with the entries it examines. A long step would delay heartbeats and cause a failover, so
// answers are computed in slices. Callers that have used less time get their first slices first, and equal ones
// round-robin, so a caller with many queries delays only itself. Queries that need more slices continue in
// running/state.ts.
//
// For example, if one caller has 1,000 queries waiting and another of equal rank sends one, that query waits for about
// one first slice, not for 1,000.

/** Entries examined per step for first slices: a few milliseconds of work. The last slice may exceed it. */
const examinedAtOnceMax = 10_000;
/**
 * Entries examined per step for queries that are past their first slice. It is lower than `examinedAtOnceMax`, because
 * such queries keep the replica busy for many steps.
 */
const runningExaminedMax = 2_000;
/**
 * The most deferred answers that are sorted into their starting order at once. A step rarely has time to start more.
 */
const orderedAtOnceMax = 1_024;

/**
 * Schedules a query to be answered from the captured state `at`. The caller must call `startFresh` before the replica's
 * state changes.
 */
export function answer<S>(r: Replica<S>, query: ClientQuery, at: Captured<S>, newestUs?: number | null): void {
  const { answering } = r.reading;
  if (isUnderWay(r, query)) return;
  const due = { query, at, newestUs, takenUs: r.now };
  if (hasBacklog(answering, query)) defer(r, due);
  else answering.fresh.push(due);
}

function isUnderWay<S>(r: Replica<S>, { client, query }: ClientQuery): boolean {
  const { running, paused } = r.reading.answering;
  if (running.of(client)?.has(query) === true) return true;
  return paused.some((due) => due.query.client === client && due.query.query === query);
}

/** Answers that start in order. While it starts one, the state machine may start some of those that follow. */
interface Batch<S> {
  /**
   * The answers that are due. Each is replaced by null when its turn comes, so that a long query does not keep the
   * other queries' states in memory.
   */
  readonly dues: (DueAnswer<S> | null)[];
  /** The indexes of the answers that the state machine started early. Their work is done, so they need no budget. */
  readonly started: Set<number>;
  /** The entries that the current turn has examined for later queries. */
  examinedAhead: number;
}

/** Gives each answer its first slice if `admit` agrees. `fits` is false once the step's budget is used. */
function startBatch<S>(
  r: Replica<S>,
  dues: Batch<S>['dues'],
  admit: (due: DueAnswer<S>, fits: boolean) => boolean,
): void {
  const batch = { dues, started: new Set<number>(), examinedAhead: 0 };
  for (let i = 0; i < dues.length; i++) {
    const due = dues[i] as DueAnswer<S>;
    dues[i] = null;
    if (admit(due, r.reading.answering.examined < examinedAtOnceMax || batch.started.has(i)))
      startAnswer(r, due, batch, i);
  }
}

/** Starts the answers that have just become due, and defers those that exceed the step's budget. */
export function startFresh<S>(r: Replica<S>): void {
  const { answering } = r.reading;
  if (answering.fresh.length === 0) return;
  startBatch(r, answering.fresh.splice(0), (due, fits) => {
    // Drop a duplicate. A query and its resent copy can become due together.
    if (isUnderWay(r, due.query) || isDeferred(answering, due.query)) return false;
    if (!fits) defer(r, due);
    return fits;
  });
}

/** Starts deferred answers until the step's budget is used, and refuses the expired ones among them. */
export function startDeferred<S>(r: Replica<S>): void {
  const { answering } = r.reading;
  while (answering.count > 0 && answering.examined < examinedAtOnceMax) {
    const unexpired = nextDeferred(answering, (query) => rankOf(r, query), orderedAtOnceMax).filter((due) => {
      if (r.now - due.takenUs < r.timing.queryTimeoutMs * 1000) return true;
      removeDeferred(answering, due);
      refuseQuery(r, due.query, 'overloaded');
      return false;
    });
    startBatch(r, unexpired, (due, fits) => {
      if (fits) removeDeferred(answering, due);
      return fits;
    });
  }
}

function defer<S>(r: Replica<S>, due: DueAnswer<S>): void {
  const { answering } = r.reading;
  if (isDeferred(answering, due.query)) return;
  if (answering.count >= queryQueueMax) return refuseQuery(r, due.query, 'overloaded');
  addDeferred(answering, due);
  branchState(r);
  armTimer(r, 'answer', 0);
}

/**
 * Sets aside a query that threw `SegmentUnavailable` until the segment arrives. The query keeps its captured state, so
 * it still sees no request that was applied later.
 */
function pause<S>(r: Replica<S>, due: DueAnswer<S>, error: unknown): void {
  awaitSegment(r, error, false);
  // Send a backup's linearizable read to the primary instead of pausing it. The primary probably has the segment.
  if (due.query.level.type === 'linearizable' && due.query.session === 0 && !isNormalPrimary(r))
    return refuseQuery(r, due.query, 'not-primary');
  const { paused } = r.reading.answering;
  if (paused.length >= queryQueueMax) return refuseQuery(r, due.query, 'overloaded');
  paused.push(due);
  branchState(r);
}

export function resumeAnswers<S>(r: Replica<S>): void {
  for (const due of r.reading.answering.paused.splice(0)) defer(r, due);
}

/** The queries after `index` that have not been started. */
function waitingAfter<S>(r: Replica<S>, batch: Batch<S>, index: number, countMax: number): WaitingQuery<S>[] {
  const waiting: WaitingQuery<S>[] = [];
  for (let i = index + 1; i < batch.dues.length && waiting.length < countMax; i++) {
    const due = batch.dues[i];
    if (due == null || batch.started.has(i)) continue;
    const { query, at } = due;
    const workedAhead = (entries: number, isStarted: boolean): void => {
      if (isStarted) batch.started.add(i);
      batch.examinedAhead += entries;
      chargeCaller(r, query, entries);
    };
    const handlers = new SenderHandlers(r, query);
    waiting.push({ id: due, state: at.state, body: query.body, caller: query.caller, handlers, workedAhead });
  }
  return waiting;
}

const rankOf = <S>(r: Replica<S>, query: ClientQuery): number =>
  r.shares.rank(tenantOf(query), senderKey(query), r.now / 1000);

const readUs = <S>(r: Replica<S>): number => r.segments.port?.readUs() ?? 0;

const chargeCaller = <S>(r: Replica<S>, query: ClientQuery, entries: number): void =>
  r.shares.charge(tenantOf(query), senderKey(query), entries / entriesPerMs, r.now / 1000);

/**
 * Charges the query's caller for the entries examined since `answering.examined` was `before`. Time spent reading
 * segments is converted to entries and charged too.
 */
function charge<S>(r: Replica<S>, query: ClientQuery, before: number, readUsBefore: number): void {
  r.reading.answering.examined += Math.floor(((readUs(r) - readUsBefore) * entriesPerMs) / 1000);
  chargeCaller(r, query, r.reading.answering.examined - before);
}

function startAnswer<S>(r: Replica<S>, due: DueAnswer<S>, batch: Batch<S>, index: number): void {
  const { answering } = r.reading;
  const before = answering.examined;
  const readUsBefore = readUs(r);
  batch.examinedAhead = 0;
  try {
    firstSlice(r, due, (countMax) => waitingAfter(r, batch, index, countMax));
  } catch (error) {
    pause(r, due, error);
  }
  // If the slice also worked ahead for other queries, do not charge its disk reads here. Only the state machine knows
  // which caller they were for.
  charge(r, due.query, before, batch.examinedAhead > 0 ? readUs(r) : readUsBefore);
  answering.examined += batch.examinedAhead;
}

function firstSlice<S>(r: Replica<S>, due: DueAnswer<S>, waiting: (countMax: number) => WaitingQuery<S>[]): void {
  const { query, at, takenUs } = due;
  let boundUs: number | undefined;
  const present: Present<S> = {
    state: r.state,
    version: r.versions.inForce,
    caller: query.caller,
    id: due,
    waiting,
    entriesLeft: examinedAtOnceMax - r.reading.answering.examined,
    handlers: new SenderHandlers(r, query),
    sessions: () => describeSessions(r.clientTable.sessions),
    // Use the time of the capture, because the captured state lacks anything that happened since.
    nowUs: () => logTimeUs(r),
    latestUs: () => (boundUs ??= Math.min(latestUs(r) - (r.now - takenUs), beforeNextUs(r, at))),
    examined: (entries) => {
      r.reading.answering.examined += entries;
    },
  };
  const run = (r.machine.startQuery ?? r.machine.query)(at.state, query.body, present);
  if (run instanceof Uint8Array) return sendAnswer(r, due, run);
  const body = run.runsHandler === true ? null : run.advance();
  if (body !== null) return sendAnswer(r, due, body);
  const { running } = r.reading.answering;
  if (!running.hasCapacityFor(run.group, senderKey(query))) return refuseQuery(r, query, 'overloaded');
  const start = (): Uint8Array | RunningQuery =>
    (r.machine.startQuery ?? r.machine.query)(at.state, query.body, present);
  running.add({ due, caller: senderKey(query), run, start, slices: 1 });
  branchState(r);
  armTimer(r, 'answer', 0);
}

/**
 * Gives slices to the running queries, until their share of the step is used. Returns false if none can advance,
 * because their callers must wait after slow handlers.
 */
export function advanceRunning<S>(r: Replica<S>): boolean {
  const { answering } = r.reading;
  const start = answering.examined;
  let end = start + runningExaminedMax;
  const mayStart = ({ run, due }: RunningAnswer<S>): boolean => !mustRest(r, run.group, due.query);
  // Slices take equal time, so round-robin shares them fairly. Handlers vary in length, so they go first to the callers
  // that have used the least time.
  let lowestRank = Number.POSITIVE_INFINITY;
  for (const each of answering.running.active())
    if (each.run.runsHandler === true && mayStart(each)) lowestRank = Math.min(lowestRank, rankOf(r, each.due.query));
  const mayAdvance = (each: RunningAnswer<S>): boolean =>
    each.run.runsHandler !== true || (mayStart(each) && rankOf(r, each.due.query) <= lowestRank);
  while (answering.examined < end) {
    // Prefer the callers that have used the least time (the lowest rank), but fall back to any caller. The preferred
    // queries may have finished, or may wait for memory that another query holds.
    const next =
      answering.running.next(mayAdvance) ??
      answering.running.next((each) => each.run.runsHandler !== true || mayStart(each));
    if (next === undefined) return false;
    const { due, run } = next;
    const { runsHandler = false } = run;
    const before = answering.examined++;
    const readUsBefore = readUs(r);
    const body = nextSlice(r, next);
    charge(r, due.query, before, readUsBefore);
    // A handler that completes its query extends this step's budget, up to the larger budget of first slices. Otherwise
    // handlers that had to wait would fall ever further behind a stream of mutations.
    if (runsHandler && body !== null) end = Math.min(start + examinedAtOnceMax, end + answering.examined - before);
    if (body === null) continue;
    answering.running.remove(next);
    sendAnswer(r, due, body);
  }
  return true;
}

/** Returns the answer, or null if the query is unfinished. */
function nextSlice<S>(r: Replica<S>, answer: RunningAnswer<S>): Uint8Array | null {
  const { running } = r.reading.answering;
  const { due, run } = answer;
  try {
    const body = r.now - due.takenUs < queryRunMsMax * 1000 ? run.advance() : run.timedOut(queryRunMsMax);
    if (body === null) running.noteSlice(answer);
    return body;
  } catch (error) {
    if (running.of(due.query.client)?.has(due.query.query) === true) running.remove(answer);
    pause(r, due, error);
    return null;
  }
}

function sendAnswer<S>(r: Replica<S>, { query, at, newestUs }: DueAnswer<S>, body: Uint8Array): void {
  const base = {
    type: 'answer',
    query: query.query,
    op: toOp(at.op),
    timestamp: toTimestamp(at.timestamp),
    body,
  } as const;
  if (newestUs === undefined) return notify(r, query.client, base);
  notify(r, query.client, { ...base, staleForUs: newestUs === null ? null : r.now - newestUs });
}

/** The clients whose queries have been started and need more slices. */
export const clientsWithRunningQueries = <S>(r: Replica<S>): Iterable<ClientId> =>
  r.reading.answering.running.clients();

/**
 * The latest time at which a captured state was still current: just before the next op's timestamp, if that op exists.
 * An op is stamped before it commits, so the clock may have passed an op that the captured state lacks.
 */
function beforeNextUs<S>(r: Replica<S>, { op }: Captured<S>): number {
  const next = r.wal.entries.get(op + 1)?.header;
  return next == null ? Number.POSITIVE_INFINITY : next.timestamp - 1;
}

/** Refuses the deferred answers whose captured states can no longer be used: by default, all. */
export function refuseAnswers<S>(
  r: Replica<S>,
  reason: RefusalReason,
  isUnusable: (at: Captured<S>) => boolean = () => true,
): void {
  const { answering } = r.reading;
  const refuses = ({ query, at }: DueAnswer<S>): boolean => {
    if (isUnusable(at)) refuseQuery(r, query, reason);
    return isUnusable(at);
  };
  for (const own of answering.waiting.values())
    for (const due of own.values()) if (refuses(due)) removeDeferred(answering, due);
  for (const each of answering.running.all()) if (refuses(each.due)) answering.running.remove(each);
  answering.paused = answering.paused.filter((due) => !refuses(due));
}

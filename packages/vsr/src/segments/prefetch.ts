import { type PrefetchStep, SegmentUnavailable } from '@kimberlite/base';
import { armTimer, setTimer } from '../core/timers.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import type { Prefetch, PrefetchOwner } from './state.ts';

// A command cannot pause, so its data is read before it is applied, in small steps. A step that would wait for a slow
// disk is set aside until its segment has arrived, and others run meanwhile. This affects only the order and timing of
// work.

/** One slice: a few milliseconds of work, or of blocking reads. */
const sliceStepsMax = 256;
const sliceReadUsMax = 2_000;
/** One step of a search uses this many of a slice's steps. */
const searchSliceSteps = 64;
/** Steps of one prefetch that wait at once: enough to keep the host's reads busy. */
const waitingMax = 16;
/**
 * The most attempts of one step, each of which finds one more missing segment. A step that needs more shows that the
 * host drops segments before they are used.
 */
const attemptsMax = 128;
/**
 * A read that takes this long ends its prefetch. Otherwise a primary whose disk hangs would look idle, and keep its
 * view.
 */
const waitUsMax = 3_000_000;
/**
 * How long due work may be prefetched, unless the disk is slow. All tenants' timers wait meanwhile, and on a busy node
 * its slices are far apart.
 */
const dueUsMax = 20_000;
/**
 * While no read waits for the disk, a prefetch only samples: it reads one row and then skips this many. The period of
 * 31 is a prime, so that it seldom matches a regular pattern in the keys.
 */
const skippedRows = 30;
/**
 * After a read has waited for a slow disk, this many rows and requests are prefetched in full instead of being sampled.
 */
const alertRows = 256;
/**
 * The interval at which waiting prefetches are polled. It is only a fallback, because the host fires the timer as soon
 * as a segment arrives.
 */
const pollMs = 20;

export interface Slice {
  stepsLeft: number;
  readonly untilReadUs: number;
}

const readUs = <S>(r: Replica<S>): number => r.segments.port?.readUs() ?? 0;

export const newSlice = <S>(r: Replica<S>): Slice => ({
  stepsLeft: sliceStepsMax,
  untilReadUs: readUs(r) + sliceReadUsMax,
});

const isSpent = <S>(r: Replica<S>, slice: Slice): boolean => slice.stepsLeft <= 0 || readUs(r) >= slice.untilReadUs;

/** Records a cache miss of a write or a prefetch. On a slow disk, the next rows are then prefetched in full. */
export function noteMiss<S>({ segments }: Replica<S>): void {
  if (segments.port?.isSlow() === true) segments.alertRows = alertRows;
}

export interface PrefetchOptions {
  readonly timestamp: number;
  /** If given, the prefetch starts at once, within this slice's budget. */
  readonly slice?: Slice;
  /**
   * Set if earlier ops have yet to be applied. The prefetch then skips searches, whose results those ops could change.
   */
  readonly isEarly?: boolean;
}

/**
 * Starts prefetching the data of `requests`. Returns true if the prefetch is unfinished, in which case it stays in
 * `prefetches` under `owner` until it ends.
 */
export function startPrefetch<S>(
  r: Replica<S>,
  owner: PrefetchOwner,
  requests: readonly Pick<ClientRequest, 'client' | 'checksum' | 'body'>[],
  { timestamp, slice, isEarly = false }: PrefetchOptions,
): boolean {
  const s = r.segments;
  const startUs = r.now;
  const op = {
    timestamp: () => timestamp + (typeof owner === 'number' ? 0 : Math.ceil(r.now - startUs)),
    version: r.versions.inForce,
  };
  const steps = requests.flatMap((request) => s.states?.prefetch?.(request, op) ?? []).reverse();
  const prefetch: Prefetch<S> = { steps, waiting: [], skips: 0, isEarly, startUs };
  s.alertRows = Math.max(0, s.alertRows - 1);
  if (slice !== undefined) advance(r, prefetch, slice);
  if (isFinished(prefetch)) return false;
  s.prefetches.set(owner, prefetch);
  continueSoon(r);
  return true;
}

/** Schedules the next slice at once. A pending poll does not mark the timer as armed, so this replaces it. */
const continueSoon = <S>(r: Replica<S>): void => armTimer(r, 'search', 0);

const isSerial = <S>({ kind }: PrefetchStep<S>): boolean => kind === 'serial' || kind === 'search';

const isFinished = <S>({ steps, waiting }: Prefetch<S>): boolean => steps.length + waiting.length === 0;

function runStep<S>(r: Replica<S>, prefetch: Prefetch<S>, step: PrefetchStep<S>, slice: Slice, attempts: number): void {
  const { port } = r.segments;
  const beforeUs = readUs(r);
  slice.stepsLeft -= step.kind === 'search' ? searchSliceSteps : 1;
  port?.limitWait?.(isSerial(step) ? Number.POSITIVE_INFINITY : 0);
  try {
    const next = step.run(r.execution.partial?.state ?? r.state);
    for (let i = next.length - 1; i >= 0; i--) prefetch.steps.push(next[i] as PrefetchStep<S>);
    if (readUs(r) > beforeUs) noteMiss(r);
  } catch (error) {
    // Retry a step that waits for a slow read, and ignore every other error: when the command is applied, it may be
    // rejected before it reaches the code that failed here. If it does need a lost segment, it waits for it then.
    if (!(error instanceof SegmentUnavailable) || error.reason === 'lost' || attempts === attemptsMax) return;
    prefetch.waiting.push({ step, segment: error.segment, attempts: attempts + 1, sinceUs: r.now });
    noteMiss(r);
  } finally {
    port?.limitWait?.(null);
  }
}

function isSkipped<S>({ segments }: Replica<S>, prefetch: Prefetch<S>, step: PrefetchStep<S>): boolean {
  if (step.kind !== 'row') return isSerial(step) && prefetch.isEarly;
  if (segments.alertRows > 0) segments.alertRows -= 1;
  else if (prefetch.skips-- > 0) return true;
  prefetch.skips = skippedRows;
  return false;
}

/** Runs steps until the slice is spent, or all that remain must wait. */
function advance<S>(r: Replica<S>, prefetch: Prefetch<S>, slice: Slice): void {
  const { steps, waiting } = prefetch;
  const { port, states } = r.segments;
  for (const each of waiting.splice(0)) {
    if (isSpent(r, slice) || port?.isReading?.(each.segment) === true) waiting.push(each);
    else runStep(r, prefetch, each.step, slice, each.attempts);
  }
  for (let step = steps.at(-1); step !== undefined && !isSpent(r, slice); step = steps.at(-1)) {
    if (waiting.length >= (isSerial(step) ? 1 : waitingMax)) break;
    steps.pop();
    if (!isSkipped(r, prefetch, step)) runStep(r, prefetch, step, slice, 0);
  }
  states?.trim();
}

function isWanted<S>({ intake, applied, execution }: Replica<S>, owner: PrefetchOwner): boolean {
  if (typeof owner === 'number') return owner > applied && execution.stateLoaded;
  return intake.serving && ('client' in owner ? intake.queue.length > 0 : owner === intake.due);
}

const isStuck = <S>({ now, segments }: Replica<S>, { waiting }: Prefetch<S>): boolean =>
  waiting.some(({ segment, sinceUs }) => now - sinceUs > waitUsMax && segments.port?.isReading?.(segment) === true);

/** Runs one slice, in which the prefetches take turns. Returns whether any has ended. */
export function continuePrefetches<S>(r: Replica<S>): boolean {
  const { prefetches } = r.segments;
  const { size } = prefetches;
  const slice = newSlice(r);
  const dueUs = r.now - (prefetches.get(r.intake.due)?.startUs ?? r.now);
  if (dueUs > dueUsMax && r.segments.port?.isSlow() !== true) prefetches.delete(r.intake.due);
  for (const [owner, prefetch] of [...prefetches]) {
    if (isSpent(r, slice)) break;
    prefetches.delete(owner);
    if (!isWanted(r, owner) || isStuck(r, prefetch)) continue;
    const { stepsLeft } = slice;
    advance(r, prefetch, slice);
    if (!isFinished(prefetch)) prefetches.set(owner, prefetch);
    // Prefetching for the next op counts as progress, so that a new primary does not forfeit meanwhile.
    if (owner === r.applied + 1 && !r.intake.serving && slice.stepsLeft < stepsLeft)
      r.detector.progress = { applied: r.applied, atUs: r.now };
  }
  if (isSpent(r, slice)) continueSoon(r);
  else if (prefetches.size > 0) setTimer(r, 'search', pollMs);
  return prefetches.size < size;
}

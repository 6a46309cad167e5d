import type { Recorded, Span } from '../load.ts';
import { isHealthy, type NodeChange, type NodeState, stateSpans, type ViewChange } from './node-watch.ts';

/** What a drill recorded. Times are on the clock of `performance.now()`. */
export interface Recording {
  readonly history: readonly Recorded[];
  /** When the load ran. It pauses between rounds. */
  readonly spans: readonly Span[];
  readonly changes: readonly NodeChange[];
  readonly views: readonly ViewChange[];
}

export interface CallRate {
  /** Acknowledged calls a second. */
  readonly perSecond: number;
  /** Null if no call was acknowledged. */
  readonly latencyMs: { readonly p50: number; readonly p99: number } | null;
}

/** The calls that returned in one interval. */
export interface Bucket {
  readonly writes: CallRate;
  readonly reads: CallRate;
  readonly failedPerSecond: number;
}

export interface ErrorCount {
  readonly call: 'write' | 'read';
  readonly outcome: 'not-applied' | 'unknown';
  /** Null for an error that is not the SDK's. */
  readonly code: string | null;
  readonly count: number;
  /** The first such error's message. */
  readonly example: string;
}

/** A recording reduced to a size that does not depend on the drill's length. */
export interface Timeline extends Span {
  readonly bucketMs: number;
  /** Null where the load was paused. */
  readonly buckets: readonly (Bucket | null)[];
  /** Each node's state in each bucket. Null before the node was first seen. */
  readonly nodes: readonly { readonly replica: number; readonly states: readonly (NodeState | null)[] }[];
  /** The last view change of each bucket. */
  readonly views: readonly ViewChange[];
  readonly viewChanges: number;
  readonly errors: readonly ErrorCount[];
}

/** The most intervals in a timeline. Each is about four pixels wide on a desktop, and one on a phone. */
export const bucketsMax = 240;
const bucketMsMin = 50;
/**
 * The load must have run for at least this fraction of a time bucket. Otherwise the bucket is shown as paused, because
 * it has too few calls for a meaningful rate.
 */
const loadedShareMin = 0.25;

/** The smallest of 1, 2 and 5 times a power of ten that is at least `value`. */
export function roundStep(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((factor) => factor * power >= value) ?? 10);
}

interface Grid extends Span {
  readonly bucketMs: number;
  readonly count: number;
  readonly indexOf: (at: number) => number;
}

/** Null if the load never started. */
export function buildTimeline(recording: Recording): Timeline | null {
  const { history, spans, changes, views } = recording;
  const from = spans[0]?.from;
  const to = spans.at(-1)?.to;
  if (from === undefined || to === undefined || to <= from) return null;
  const bucketMs = Math.max(bucketMsMin, roundStep((to - from) / bucketsMax));
  const count = Math.ceil((to - from) / bucketMs);
  // Calls that were in flight when the load stopped belong to the last bucket.
  const indexOf = (at: number): number => Math.max(0, Math.min(count - 1, Math.floor((at - from) / bucketMs)));
  const grid = { from, to, bucketMs, count, indexOf };
  const during = views.filter(({ at }) => at >= from && at <= to);
  return {
    from,
    to,
    bucketMs,
    buckets: bucketsOf(recording, grid),
    nodes: nodesOf(changes, grid),
    views: [...new Map(during.map((view) => [indexOf(view.at), view])).values()],
    viewChanges: during.length,
    errors: errorsOf(history),
  };
}

function bucketsOf({ history, spans }: Recording, { from, bucketMs, count, indexOf }: Grid): (Bucket | null)[] {
  const empty = () => ({ loadedMs: 0, failed: 0, writes: [] as number[], reads: [] as number[] });
  const raw = Array.from({ length: count }, empty);
  for (const span of spans) {
    for (let index = indexOf(span.from); index <= indexOf(span.to); index++) {
      const start = from + index * bucketMs;
      const bucket = raw[index] ?? empty();
      bucket.loadedMs += Math.min(span.to, start + bucketMs) - Math.max(span.from, start);
    }
  }
  for (const { kind, outcome, invokedAt, returnedAt, failedAt } of history) {
    const bucket = raw[indexOf(failedAt ?? returnedAt)] ?? empty();
    if (outcome !== 'ok') bucket.failed++;
    else bucket[kind === 'read' ? 'reads' : 'writes'].push(returnedAt - invokedAt);
  }
  return raw.map(({ loadedMs, failed, writes, reads }) => {
    if (loadedMs < bucketMs * loadedShareMin) return null;
    const seconds = loadedMs / 1000;
    return { writes: rateOf(writes, seconds), reads: rateOf(reads, seconds), failedPerSecond: failed / seconds };
  });
}

function rateOf(latenciesMs: readonly number[], seconds: number): CallRate {
  const sorted = Float64Array.from(latenciesMs).sort();
  const percentile = (share: number): number => sorted[Math.ceil(sorted.length * share) - 1] ?? 0;
  const latencyMs = sorted.length === 0 ? null : { p50: percentile(0.5), p99: percentile(0.99) };
  return { perSecond: sorted.length / seconds, latencyMs };
}

/**
 * Returns each node's state in each time bucket. An unhealthy state wins over a healthy one in the same bucket, so that
 * a short outage stays visible.
 */
function nodesOf(changes: readonly NodeChange[], { from, to, count, indexOf }: Grid): Timeline['nodes'] {
  const lanes = new Map<number, (NodeState | null)[]>();
  for (const span of stateSpans(changes, to)) {
    if (span.at > to || span.to < from) continue;
    const states = lanes.get(span.replica) ?? new Array<NodeState | null>(count).fill(null);
    lanes.set(span.replica, states);
    for (let index = indexOf(span.at); index <= indexOf(span.to); index++) {
      const before = states[index] ?? null;
      if (before === null || isHealthy(before)) states[index] = span.state;
    }
  }
  return [...lanes].sort(([a], [b]) => a - b).map(([replica, states]) => ({ replica, states }));
}

function errorsOf(history: readonly Recorded[]): ErrorCount[] {
  const groups = new Map<string, ErrorCount>();
  for (const { kind, outcome, code = null, error = '' } of history) {
    if (outcome === 'ok') continue;
    const call = kind === 'read' ? 'read' : 'write';
    const key = `${call} ${outcome} ${code}`;
    const { count = 0, example = error } = groups.get(key) ?? {};
    groups.set(key, { call, outcome, code, count: count + 1, example });
  }
  return [...groups.values()].sort((a, b) => b.count - a.count);
}

import type { Checksum, Hasher, PrefetchStep, Result, SegmentSource, SegmentSteps } from '@kimberlite/base';
import type { Applied, AppliedRequest } from './state-machine.ts';

export interface SegmentOptions {
  readonly source: SegmentSource;
  readonly hasher: Hasher;
  /** Bounds the memory of cached pages. No outcome, hash or segment depends on it. */
  readonly cacheBytes: number;
}

/** A state that has been encoded as segments. */
export interface StoredState<State> {
  readonly root: Checksum;
  /**
   * What was found damaged in memory. The root then does not open, `adopt` does nothing, and the state must be rebuilt.
   */
  readonly damage?: string;
  /**
   * Lets `current`, which descends from the stored state, read from these segments and free what they hold. Call it
   * only once the source has them all. It changes no content, and yields after about a millisecond; commands may be
   * applied meanwhile. When it ends, the current state and those captured since the stored one need no segment of an
   * earlier checkpoint.
   */
  adopt(current: () => State): Generator<undefined, void, undefined>;
}

/** A search that runs in steps. It yields after about a millisecond, or after a few cache misses. */
export type SearchSteps = Iterator<undefined, void>;

export interface CacheStatus {
  readonly cachedBytes: number;
  /** Memory that only a checkpoint can free. */
  readonly changedBytes: number;
  readonly misses: number;
}

/**
 * Stores and opens the states of one replica, which share a cache. Any use of a state that was opened or has adopted
 * segments may throw `SegmentUnavailable`.
 */
export interface SegmentedStates<State> {
  /**
   * Encodes a state as segments. Equal states give equal roots. Segments of the checkpoint that the state last adopted
   * or was opened from may be omitted. `isCompared`: other replicas can outvote a wrong root, so the state need not be
   * checked for damage.
   */
  store(state: State, isCompared?: boolean): SegmentSteps<StoredState<State>>;
  /**
   * Opens a state from its root segment. It reads the schemas but not the data, and yields after about a millisecond.
   * Invalid content returns an error.
   */
  open(root: Checksum): Generator<undefined, Result<State, string>, undefined>;
  /** Reads all data, and compares it with the state's hash and counts. It yields after about a millisecond. */
  verify?(state: State): Generator<undefined, Result<void, string>, undefined>;
  /** Announces the segments that a request will probably need. It does not throw. */
  readAhead(state: State, body: Uint8Array): void;
  /** The first step of reading what a request will need. No outcome depends on which steps have run. */
  prefetch?(
    request: Pick<AppliedRequest, 'client' | 'checksum' | 'body'>,
    op: { readonly version: number; readonly timestamp: () => number },
  ): PrefetchStep<State>;
  /** @deprecated The replica uses `prefetch`. */
  searchAhead?(current: () => State, body: Uint8Array, version: number): SearchSteps;
  /**
   * Turns deferral on or off. While it is on, a request whose search for rows has many cache misses throws
   * `SearchDeferred`, so that the replica can prefetch the data and apply the request again.
   */
  deferSearches?(isOn: boolean): void;
  /**
   * Applies a request whose result will be discarded, so nothing else may record it. It lists each command's changed
   * and rewritten bytes.
   */
  dryRun?(state: State, request: AppliedRequest): Applied<State> & { readonly commandBytes: readonly number[] };
  /**
   * A running total of the unchanged bytes that a checkpoint must write again because they share a segment with changed
   * data. Each request adds a high estimate. It may differ between replicas.
   */
  rewrittenBytes?(): number;
  /** A high estimate of the total size of a state's segments. @default `StateMachine.sizeBytes` */
  storedBytes?(state: State): number;
  /** Evicts pages down to the limit. Call it often, but never during a command or a slice of a query. */
  trim(): void;
  status(): CacheStatus;
}

/** What a host that stores segments gives its replica. */
export interface ReplicaSegments<State> {
  /** Calls `StateMachine.segmented` with the host's source. */
  create(): SegmentedStates<State>;
  /** The total time that reads of segments have taken, in microseconds. It only paces work. */
  readUs(): number;
  /** Whether reads have lately waited for the device, so that reading ahead is worth its cost. */
  isSlow(): boolean;
  /**
   * Limits how long reads may block. Once `readUs()` has reached `untilReadUs`, a read that would wait for a slow disk
   * throws `SegmentUnavailable` and continues in the background. While any limit is set, the host keeps the segments
   * that it reads from a slow disk in memory for a while. Null ends the limit.
   */
  limitWait?(untilReadUs: number | null): void;
  /** Whether a background read is unfinished. The host fires the `search` timer when one ends. */
  isReading?(name: Checksum): boolean;
  /** Called within a step, before work that may block for longer than the peers' failure timeouts. */
  expectPause?(): void;
}

/** Names in one `request-segments`. Segments of the usual size then fill one answer. */
export const segmentsPerMessageMax = 24;

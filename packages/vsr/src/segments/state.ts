import type { CheckpointRef, Checksum, PrefetchStep } from '@kimberlite/base';
import type { ReplicaSet } from '../protocol/replica-set.ts';
import type { ReplicaSegments, SegmentedStates, StoredState } from '../protocol/segmented-states.ts';
import type { Due, WeighedRequest } from '../requests/state.ts';
import type { TimesUs } from '../retransmission/state.ts';

/** A checkpoint whose state is in segments. */
export interface Rooted {
  readonly ref: CheckpointRef;
  readonly root: Checksum;
}

/** The outcome of encoding a captured state as segments. It is filled in as the checkpoint writer consumes them. */
export interface Encoding<S> {
  stored: StoredState<S> | null;
  lost: Checksum | null;
}

/** A checkpoint that this replica has written from an ancestor of its state. */
export interface Adoptable<S> extends Rooted {
  readonly stored: StoredState<S>;
  /** `SegmentState.appliedBytes` at its op. */
  readonly appliedBytes: number;
}

/** Work that waits for a lost segment. */
export interface Need {
  /** The times of the first and the latest failed read. */
  readonly firstUs: number;
  readonly lastUs: number;
  /**
   * The current state is known to contain the segment. A reader of an older state may ask for one that was reclaimed.
   */
  readonly isCurrent: boolean;
}

/** A segment to fetch. */
export interface Wanted {
  readonly phase: 'queued' | 'requested' | 'storing';
  /** The peers that have answered that they lack it. */
  readonly lacking: ReplicaSet;
  readonly sinceUs: number;
}

export interface SegmentRequest {
  readonly peer: number;
  readonly names: readonly Checksum[];
  readonly sentUs: number;
}

/** A walk through one checkpoint, which fetches the segments that the disk lacks. */
export interface Walk extends Rooted {
  /** Distinguishes the disk's answers from those to an earlier walk. */
  readonly id: number;
  /** Set if the checkpoint is being loaded, and the load waits for this walk to finish. */
  readonly isForLoading: boolean;
  /**
   * Set if the current state read from this checkpoint when the walk began. The result then shows whether the replica
   * has all of its data.
   */
  readonly isOfBase: boolean;
  /**
   * `due`: the disk should be asked for more names. `listing`: it has been. `fetching`: nothing has changed since its
   * answer.
   */
  readonly phase: 'due' | 'listing' | 'fetching';
  /** The names that no peer has supplied. */
  readonly unobtainable: ReadonlySet<Checksum>;
}

export interface SegmentFetch {
  readonly needs: Map<Checksum, Need>;
  readonly wanted: Map<Checksum, Wanted>;
  requests: readonly SegmentRequest[];
  /** How many requests beyond the usual limit may be in flight during state sync. It may be fractional. */
  extraRequests: number;
  /** Each peer's shortest time from a request to its answer in this walk. */
  readonly fastestUs: Map<number, number>;
  /** When each peer last answered a request almost as quickly as that. */
  promptUs: TimesUs;
  /** The send time of each peer's latest request that timed out. */
  unanswered: TimesUs;
  /** When each peer last answered a request. */
  answered: TimesUs;
  /** The round-robin index of the peer to ask. */
  turn: number;
  /** The number of batches that the disk is writing. */
  storing: number;
  /** No request is sent before this time, because the disk was full. */
  pausedUntilUs: number;
  /**
   * Until this time, only segments of the current state are fetched. After an erasure, a query on an older state could
   * otherwise fetch erased data back from a peer.
   */
  erasedUntilUs: number;
  walk: Walk | null;
  walks: number;
  /** The progress of a requested check that the disk has every segment that the current state reads. */
  check: 'none' | 'due' | 'walking';
  /** Another check is due once the state has switched to the checkpoint that is now in progress. */
  checksNextBase: boolean;
  /**
   * Whether segments of the current state are missing: `fetching` while peers are asked for them, `unobtainable` if
   * none supplied them. It is null again once a check finds every segment.
   */
  loss: 'fetching' | 'unobtainable' | null;
  /** When the last check of the current state's segments ended. */
  walkedUs: number;
  /** Checkpoints that lack a segment, and wait for their walk. */
  damaged: readonly Rooted[];
  /** The checksums of the latest checkpoints that state sync could not complete. */
  incomplete: readonly Checksum[];
}

/** What a prefetch is for: a queued request, the next scheduled command, or the op with this number. */
export type PrefetchOwner = WeighedRequest | Due | number;

export interface Prefetch<S> {
  /** The remaining steps as a stack, with the next one last. */
  readonly steps: PrefetchStep<S>[];
  readonly waiting: {
    readonly step: PrefetchStep<S>;
    readonly segment: Checksum;
    readonly attempts: number;
    readonly sinceUs: number;
  }[];
  /** The rows still to skip before the next one is read. While the disk is fast, a prefetch reads only a sample. */
  skips: number;
  readonly isEarly: boolean;
  readonly startUs: number;
}

export interface SegmentState<S> {
  /** Null if the host stores no segments. Checkpoints then hold the whole state. */
  readonly port: ReplicaSegments<S> | null;
  /** The cache of the current state. */
  states: SegmentedStates<S> | null;
  /** The checkpoint that the current state reads its unchanged data from. */
  base: Rooted | null;
  /** Increases whenever the state has moved to another base. Captured states record it. */
  generation: number;
  /** The generation in which the state was last replaced. Earlier captures are not its ancestors. */
  firstGeneration: number;
  /** Earlier bases, each with the last generation that may read it. */
  retired: readonly (Rooted & { readonly generation: number })[];
  /** The generations of the states that the host keeps. */
  readonly hostHolds: Set<{ readonly generation: number }>;
  /** The roots that the disk was last told to keep. */
  held: readonly Checksum[];
  encoding: Encoding<S> | null;
  adoptable: Adoptable<S> | null;
  adopting: (Adoptable<S> & { readonly steps: Iterator<undefined, void> }) | null;
  /** The bytes that the checkpoint schedule has counted since the boot, and how many of them the base covers. */
  appliedBytes: number;
  adoptedBytes: number;
  /** The queued requests whose rows are being searched for in advance, at most one for each tenant. */
  searches: readonly WeighedRequest[];
  /** The unfinished prefetches, in the order of their turns. */
  readonly prefetches: Map<PrefetchOwner, Prefetch<S>>;
  /** The queued requests and the scheduled command whose prefetch has begun. */
  readonly prefetched: WeakSet<WeighedRequest>;
  prefetchedCommand: Checksum | null;
  /**
   * How many more rows and requests are prefetched in full instead of being sampled. It is raised whenever a write
   * waits for a slow disk.
   */
  alertRows: number;
  /** An expansion has met a lost segment, so nothing is prepared until the next attempt. */
  isExpansionPaused: boolean;
  /**
   * Set while replay waits for the peers to confirm the loaded checkpoint's checksum. It holds the end of that wait, or
   * `syncing` if state sync is replacing the checkpoint.
   */
  unconfirmed: { readonly untilUs: number } | 'syncing' | null;
  /**
   * The latest segment that no peer could supply. Once this is set, each checkpoint is checked for missing segments
   * before it is loaded.
   */
  unobtainable: Checksum | null;
  /** The op that was applied when the state was dropped for lack of a segment. */
  droppedAt: number;
  readonly fetch: SegmentFetch;
}

export const createSegmentState = <S>(port: ReplicaSegments<S> | null): SegmentState<S> => ({
  port,
  states: port?.create() ?? null,
  base: null,
  generation: 0,
  firstGeneration: 0,
  retired: [],
  hostHolds: new Set(),
  held: [],
  encoding: null,
  adoptable: null,
  adopting: null,
  appliedBytes: 0,
  adoptedBytes: 0,
  searches: [],
  prefetches: new Map(),
  prefetched: new WeakSet(),
  prefetchedCommand: null,
  alertRows: 0,
  isExpansionPaused: false,
  unconfirmed: null,
  unobtainable: null,
  droppedAt: 0,
  fetch: {
    needs: new Map(),
    wanted: new Map(),
    requests: [],
    extraRequests: 0,
    fastestUs: new Map(),
    promptUs: [],
    unanswered: [],
    answered: [],
    turn: 0,
    storing: 0,
    pausedUntilUs: 0,
    erasedUntilUs: 0,
    walk: null,
    walks: 0,
    check: 'none',
    checksNextBase: false,
    loss: null,
    walkedUs: 0,
    damaged: [],
    incomplete: [],
  },
});

export const cloneSegmentState = <S>({ fetch, ...segments }: SegmentState<S>): SegmentState<S> => ({
  ...segments,
  hostHolds: new Set(),
  prefetches: new Map(),
  fetch: { ...fetch, needs: new Map(fetch.needs), wanted: new Map(fetch.wanted) },
});

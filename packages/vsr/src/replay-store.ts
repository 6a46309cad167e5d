import {
  assert,
  type Checksum,
  err,
  type Hasher,
  ok,
  type Result,
  type SegmentSteps,
  SegmentUnavailable,
} from '@kimberlite/base';
import type { SegmentedStates, StoredState } from './protocol/segmented-states.ts';
import type { StateMachine } from './protocol/state-machine.ts';
import { type ReplaySegments, segmentsInMemory, type Steps, walkSegments } from './replay-segments.ts';

const cacheBytesDefault = 67_108_864;

export interface ReplayStorage {
  /**
   * Where the replay reads and stores segments.
   * @default a store in memory, which cannot restore a checkpoint whose segments are on disk
   */
  readonly segments?: ReplaySegments | undefined;
  /**
   * The size of the cache for pages of the state. `settle` stores the state as segments once its changes reach half
   * this size.
   * @default 64 MiB
   */
  readonly cacheBytes?: number | undefined;
}

/** Turns a lost segment into an error result, and rethrows anything else. */
export function asLoss(error: unknown): Result<never, string> {
  if (error instanceof SegmentUnavailable) return err(error.message);
  throw error;
}

/** Stores and checks the segmented states of a replay. */
export class ReplayStore<S> {
  readonly states: SegmentedStates<S>;
  /**
   * The bytes of state changed since the last `adopt`. They are counted here because the cache's own count omits any
   * map that has never been stored.
   */
  changedBytes = 0;
  private readonly segments: ReplaySegments;
  private readonly cacheBytes: number;

  constructor(segmented: NonNullable<StateMachine<S>['segmented']>, hasher: Hasher, storage: ReplayStorage) {
    this.segments = storage.segments ?? segmentsInMemory();
    this.cacheBytes = storage.cacheBytes ?? cacheBytesDefault;
    this.states = segmented({ source: this.segments, hasher, cacheBytes: this.cacheBytes });
  }

  get isDue(): boolean {
    return this.changedBytes >= this.cacheBytes / 2;
  }

  /** Reads all of a state's data and checks it against the state hash. Opening a state does not check that. */
  *verify(state: S): Steps<Result<void, string>> {
    const steps = this.states.verify?.(state);
    if (steps === undefined) return ok(undefined);
    try {
      for (let step = steps.next(); ; step = steps.next()) {
        if (step.done === true) return step.value;
        this.states.trim();
        yield;
      }
    } catch (error) {
      return asLoss(error);
    }
  }

  *store(state: S): Steps<StoredState<S>> {
    const steps = this.states.store(state);
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) {
      if (step.value !== null) this.segments.add(step.value);
      yield;
    }
    assert(step.value.damage === undefined, `the replayed state is intact in memory: ${step.value.damage}`);
    return step.value;
  }

  /** Stores the current state, and frees the memory of its changes and the segments of earlier states. */
  *adopt(state: S, current: () => S): Steps<void> {
    const stored = yield* this.store(state);
    yield* stored.adopt(current);
    this.states.trim();
    this.changedBytes = 0;
    yield* this.segments.keepOnly(stored.root);
  }

  *segmentsUnder(root: Checksum): SegmentSteps<void> {
    for (const { name } of walkSegments(this.segments, root)) yield { name, bytes: this.segments.read(name) };
  }
}

import type { Checksum, Segment, SegmentSteps } from '@kimberlite/base';

/** Finds the segments under a root that are not stored. It reads only branches, in bounded memory. */
export interface SegmentWalk {
  /**
   * Completes with up to `countMax` missing names, which later calls repeat until they are stored. The walk continues
   * below a missing branch once that is stored. An empty list means that the root is complete. One call at a time.
   */
  readonly next: (countMax: number, done: (missing: readonly Checksum[]) => void) => void;
}

/** Reads segments by name. Every read is checked against the name, and tries each copy. */
export interface SegmentReader {
  /** Whether a durable copy exists that is not known to be damaged. */
  readonly has: (name: Checksum) => boolean;
  /**
   * Reads a segment synchronously. Returns null if it is missing or damaged. The bytes are valid until the next call.
   * It is safe for V8 to terminate the caller in the middle of this call.
   */
  readonly readNow: (name: Checksum) => Uint8Array | null;
  /** The bytes belong to the caller. Beside a running node, this also finds a segment that has moved to a new pack. */
  readonly read: (name: Checksum, done: (bytes: Uint8Array | null) => void) => void;
  readonly walk: (root: Checksum) => SegmentWalk;
}

export interface SegmentStore extends SegmentReader {
  /**
   * Stores segments durably, in any order, and skips those that it has. Calls may overlap, and then share a pack.
   * Completes with false if the disk is full, or if a segment does not match its name. The bytes must not change until
   * then.
   */
  readonly store: (segments: readonly Segment[], done: (stored: boolean) => void) => void;
  /**
   * Keeps these roots' segments besides those of checkpoint files. It replaces the previous list. `fetching` names the
   * one root, if any, that is still being fetched. An incomplete root normally stops reclaiming. This one does not on a
   * full disk, because nothing uses it until a walk has found it complete.
   */
  readonly hold: (roots: readonly Checksum[], fetching?: Checksum) => void;
  /**
   * Sets how many copies of each segment are stored, in different packs. It is initially 1. Existing segments are
   * adjusted in the background.
   */
  readonly setCopies: (copies: 1 | 2) => void;
  /** The bytes of memory used by the table that locates every segment. */
  readonly tableBytes: () => number;
}

/** Segments in a directory without a log. */
export interface PackStore extends SegmentStore {
  /**
   * Stores what `steps` yields, one call at a time. Null if the disk is full or `steps` throws `SegmentUnavailable`.
   */
  readonly write: <T>(steps: SegmentSteps<T>, done: (written: { readonly value: T } | null) => void) => void;
  /** Frees space that the held roots do not need; with `erase`, every such byte. False if it could not finish. */
  readonly reclaim: (goal: 'space' | 'erase', done: (isFinished: boolean) => void) => void;
  readonly usedBytes: () => number;
  /** Abandons the work in progress, and waits for pending I/O. */
  readonly close: (done: () => void) => void;
}

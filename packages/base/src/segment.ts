import { assert } from './assert.ts';
import { FixedReader, FixedWriter } from './bytes.ts';
import type { Checksum } from './ids.ts';

// A segment is an immutable piece of a checkpointed state, named by the checksum of its bytes. It lists the segments
// that it refers to, so storage and transfer can follow a state from its root without understanding it.
//
// Little-endian: branches u16 · leaves u16 · 16 for each branch's name · 16 for each leaf's name · payload

/**
 * The largest segment. It fits a frame, and holds the largest record: a remembered outcome whose returned JSON packs
 * into just over 2 MiB.
 */
export const segmentBytesMax = 2_621_440;

const countsBytes = 4;
const nameBytes = 16;

export interface Segment {
  readonly name: Checksum;
  readonly bytes: Uint8Array;
}

/**
 * The names of the segments that a segment refers to. Branches have links of their own. Leaves have none, so a
 * traversal can list them without reading them.
 */
export interface SegmentLinks {
  readonly branches: readonly Checksum[];
  readonly leaves: readonly Checksum[];
}

/** The bytes that precede a segment's payload. */
export function encodeLinks({ branches, leaves }: SegmentLinks): Uint8Array {
  const sizeBytes = countsBytes + (branches.length + leaves.length) * nameBytes;
  assert(sizeBytes <= segmentBytesMax, 'the links fit into a segment');
  const writer = new FixedWriter(sizeBytes).u16(branches.length).u16(leaves.length);
  for (const name of [...branches, ...leaves]) writer.hex128(name);
  return writer.bytes;
}

/** Null if the bytes end within the links. */
export function decodeLinks(bytes: Uint8Array): (SegmentLinks & { readonly payloadAt: number }) | null {
  const reader = new FixedReader(bytes);
  const [branches, leaves] = [reader.u16(), reader.u16()];
  if (reader.failed || reader.remaining < (branches + leaves) * nameBytes) return null;
  const names = (length: number): Checksum[] => Array.from({ length }, () => reader.hex128() as Checksum);
  return { branches: names(branches), leaves: names(leaves), payloadAt: reader.offset };
}

/** Supplies a state's segments. A name always gives the same bytes, so reading does not make a state machine impure. */
export interface SegmentSource {
  /** The segment, checked against its name. Its bytes are valid until the next call. Throws `SegmentUnavailable`. */
  read(name: Checksum): Uint8Array;
  /** Announces a read, so that several can wait for the disk at once. */
  readAhead?(name: Checksum): void;
}

/** Abandons work that needs a segment. The state that the work began from stays valid, so it can be repeated later. */
export class SegmentUnavailable extends Error {
  readonly segment: Checksum;
  /** `slow`: the caller must not wait for the disk now. `lost`: the segment is missing or damaged. */
  readonly reason: 'slow' | 'lost';

  constructor(segment: Checksum, reason: 'slow' | 'lost') {
    super(`segment ${segment} ${reason === 'slow' ? 'has not been read yet' : 'is missing or damaged'}`);
    this.name = 'SegmentUnavailable';
    this.segment = segment;
    this.reason = reason;
  }
}

/**
 * Thrown to abandon applying a request whose search for rows has missed the cache many times. The replica then runs the
 * search in short slices, so that it stays responsive, and applies the request again.
 */
export class SearchDeferred extends Error {
  constructor() {
    super('the search must run in slices');
    this.name = 'SearchDeferred';
  }
}

/**
 * Yields the segments that a checkpoint adds, each after those that it refers to. Their bytes are valid until the next
 * step, and some may be stored already. Null stands for about a millisecond of work without output. It may throw
 * `SegmentUnavailable`.
 */
export type SegmentSteps<Result> = Generator<Segment | null, Result, undefined>;

/** The form of checkpoint content whose state is in segments. The root's name follows this u32. */
export const segmentedContentForm = 5;

/** The root segment of a checkpoint, from its first part. Null if the content holds the whole state. */
export function rootOfContent(firstPart: Uint8Array): Checksum | null {
  const reader = new FixedReader(firstPart);
  const [form, root] = [reader.u32(), reader.hex128() as Checksum];
  return form === segmentedContentForm && !reader.failed ? root : null;
}

/**
 * A small part of reading a request's data before it is applied. It changes no state, so it can be repeated after
 * `SegmentUnavailable`, on a later state.
 */
export interface PrefetchStep<State> {
  /**
   * - `row`: one of many alike, so a sample shows whether they wait for the disk.
   * - `lookup`: may lead to any amount of work.
   * - `serial`: runs after all earlier steps and cannot be repeated, so its few reads block.
   * - `search`: the same, and takes about a millisecond.
   */
  readonly kind: 'row' | 'lookup' | 'serial' | 'search';
  /** Returns the steps that follow from what it has read. */
  readonly run: (state: State) => readonly PrefetchStep<State>[];
}

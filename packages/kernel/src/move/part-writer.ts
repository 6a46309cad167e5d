import { Digest, PackedWriter, type Plain, zeroDigest } from '@kimberlite/language/packed';
import { formatCursor, type PartCursor } from '../schema/part-cursor.ts';

// A move copies a tenant in pieces called parts. A part starts with three packed cells: the cursor that it continues,
// the next cursor, and whether it brings the copy up to date. Items follow, each as kind u8 · length u32 · body. A body
// is as in the flat encoding, except where its kind says otherwise.

export const itemKinds = {
  tenant: 0,
  /** Drops all tables of the copy. The body is null. */
  restart: 1,
  /** A table with its constraints, indexes and projections. Replaces any table that holds one of their names. */
  definition: 2,
  /** A table's name. */
  drop: 3,
  /** The name and highest generated id of the table that the next rows belong to. */
  table: 4,
  row: 5,
  /** A row's key. */
  removal: 6,
  /** A stored outcome: its position and its value. */
  outcome: 7,
  version1Outcome: 8,
  /**
   * Evicts the copy's oldest idempotency outcomes. The body is a position, and the most outcomes to remove below that
   * position.
   */
  eviction: 9,
  /** The change log's header. */
  log: 10,
  change: 11,
  revocation: 12,
  /**
   * A piece of an item that is too large for one part. The body is the piece's index, whether it is the last, and its
   * bytes.
   */
  fragment: 13,
} as const;

/**
 * Bytes of items after which a part ends, by default and at most. With one more item and its headers, it fits a
 * request.
 */
export const partBytesDefault = 524_288;
/**
 * A larger item is sent in fragments of this size. Every row fits in one, because a row that kept changing between its
 * fragments would never be complete.
 */
const fragmentBytes = 327_680;
/** Outcomes that one item evicts. */
export const evictedOutcomesMax = 256;

/** The target's estimated work to store each kind of data. A part ends once its total reaches `max`. */
export const partWork = {
  max: 8_000,
  entry: 2,
  row: 3,
  index: 3,
  projection: 8,
  /**
   * `textByte` counts per byte of a scanned row for each text index. `textWork` counts per unit of text work that the
   * journal records.
   */
  textByte: 1 / 2,
  textWork: 2,
  definition: 100,
  outcome: 5,
  change: 5,
  shape: 40,
  revocation: 10,
  byte: 1 / 128,
} as const;

/** Collects the items of one part. The caller advances `cursor` past each. */
export class PartWriter {
  readonly cursor: PartCursor;
  private readonly items = new PackedWriter();
  private bytesLeft: number;
  private workLeft: number = partWork.max;
  private itemAt = 0;
  private bodyAt = 0;

  constructor(cursor: PartCursor, bytesMax: number) {
    this.cursor = cursor;
    this.bytesLeft = Math.max(1, Math.min(bytesMax, partBytesDefault));
  }

  get isFull(): boolean {
    return this.bytesLeft <= 0 || this.workLeft <= 0;
  }

  spend(work: number): void {
    this.workLeft -= work;
  }

  /**
   * Adds a short item that is repeated in many parts, such as the tenant's entry. It does not count towards the part's
   * size limit, so that even the smallest part has space for new data.
   */
  header(kind: keyof typeof itemKinds, value: Plain): void {
    this.begin(kind).plain(value);
    this.items.endLength(this.bodyAt);
  }

  /** Starts an item. The caller writes its body. */
  begin(kind: keyof typeof itemKinds): PackedWriter {
    const { items } = this;
    this.itemAt = items.length;
    items.u8(itemKinds[kind]);
    this.bodyAt = items.beginLength();
    return items;
  }

  /**
   * Returns false if the part has taken only a fragment. The caller must then end the part, and write the item again in
   * the next.
   */
  end(work: number): boolean {
    const { items } = this;
    items.endLength(this.bodyAt);
    const isComplete = items.length - this.itemAt <= fragmentBytes || this.keepNextFragment();
    const bytes = items.length - this.itemAt;
    this.bytesLeft -= bytes;
    this.workLeft -= work + bytes * partWork.byte;
    return isComplete;
  }

  /**
   * Replaces the oversized item that was just written by its next unsent fragment. Returns whether that fragment is the
   * last.
   */
  private keepNextFragment(): boolean {
    const { items, itemAt, cursor } = this;
    const hash = new Digest().hash(zeroDigest, items.data, itemAt, items.length).hex();
    const index = hash === cursor.itemHash ? cursor.fragments : 0;
    const from = itemAt + index * fragmentBytes;
    const isLast = from + fragmentBytes >= items.length;
    const bytes = items.bytes.slice(from, isLast ? items.length : from + fragmentBytes);
    items.length = itemAt;
    this.header('fragment', [index, isLast, bytes]);
    [cursor.itemHash, cursor.fragments] = isLast ? ['', 0] : [hash, index + 1];
    return isLast;
  }

  /** `from` is the cursor that the part continues. */
  finish(from: string | null, isCurrent: boolean): { readonly part: Uint8Array; readonly cursor: string } {
    const { items } = this;
    const cursor = formatCursor(this.cursor);
    const part = new PackedWriter();
    for (const cell of [from, cursor, isCurrent]) part.cell(cell);
    part.range(items.data, 0, items.length);
    return { part: part.take(), cursor };
  }
}

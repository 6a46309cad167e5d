import { hexInto, toHex } from '@kimberlite/base';
import { PackedReader, PackedWriter } from '@kimberlite/language/packed';

/** The longest cursor, which is enough for the longest table name, row key and revocation key together. */
const cursorLengthMax = 4_096;

/** How far a copy has come. The order of the members is part of the format, and strings are byte strings. */
export const firstCursor = () => ({
  /** The source's position when the move began, and when the latest part was read. */
  since: 0,
  position: 0,
  /** The last entry of the journal that the copy reflects. */
  sequence: 0,
  /** The latest table that was begun, as its place in the order of copying (see `read-tables.ts`). */
  table: '',
  /**
   * The key from which the scan of `table` continues, or empty if the scan has ended; and the number of rows scanned so
   * far.
   */
  rowKey: '',
  rows: 0,
  /** The position of the last copied idempotency outcome, and an upper bound on the number of outcomes in the copy. */
  outcomePosition: 0,
  outcomes: 0,
  /** The position above which the current chunk of history starts, and the number of its changes that were copied. */
  chunkAbove: 0,
  changes: 0,
  /** The copy has all revocations up to this position. */
  revokedThrough: 0,
  /**
   * The key or bookmark from which a pass over the revocations continues, or empty, and the position that the pass will
   * cover.
   */
  revocationKey: '',
  revokingThrough: 0,
  /**
   * The hash of an item that is too large for one part and is being sent in fragments, or empty; and the number of its
   * fragments sent so far.
   */
  itemHash: '',
  fragments: 0,
});

export type PartCursor = ReturnType<typeof firstCursor>;

export function formatCursor(cursor: PartCursor): string {
  const writer = new PackedWriter(256);
  for (const value of Object.values(cursor)) {
    if (typeof value === 'number') writer.i64(value);
    else writer.byteString(value);
  }
  return toHex(writer.take());
}

/** The largest number in a cursor. It is above every position, yet far enough below 2^53 to be incremented safely. */
const numberMax = 2 ** 53 - 2 ** 32;

/** Undefined if the text is malformed. */
export function parseCursor(text: string): PartCursor | undefined {
  if (text.length > cursorLengthMax || !/^(?:[0-9a-f]{2})+$/.test(text)) return undefined;
  const bytes = new Uint8Array(text.length / 2);
  hexInto(text, bytes, 0);
  const reader = new PackedReader(bytes);
  const cursor: Record<string, number | string> = firstCursor();
  for (const name of Object.keys(cursor)) {
    const value = typeof cursor[name] === 'number' ? reader.i64() : reader.byteString();
    if (typeof value === 'number' && (value < 0 || value > numberMax)) return undefined;
    cursor[name] = value;
  }
  return reader.done && !reader.failed ? (cursor as PartCursor) : undefined;
}

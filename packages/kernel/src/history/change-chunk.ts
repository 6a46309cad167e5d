import type { Column, Lanes, WriteToLog } from '@kimberlite/language';
import type { SharedCells } from '@kimberlite/language/mutations';
import { byteStringAt, copyRange, RowView, valueLengthBytes, writeByteString } from '@kimberlite/language/packed';
import { type ColumnsHash, columnsHash } from '../rows/entry-hash.ts';
import { Block, blockBytes, logBlockBytes } from '../storage/pages/block.ts';
import { compareRows, restoreRow, rowEnd, writeDifference } from '../storage/pages/row-difference.ts';
import { Pageable } from './pageable.ts';

// Changes are stored one after another in chunks:
//   f64 position, op, timestamp, session · u16 shape · u16 key length · key · row before · row after
// Each row is a u32 length and the row's value; length 0 means no row. Written bytes never change.

const shapeOffset = 32;
const keyLengthOffset = 34;
const keyOffset = 36;
/** A flag in the key's length, which says that the old row is stored as a difference (row-difference.ts). */
const differenceFlag = 0x8000;

/** A block whose first `length` bytes hold complete changes. */
export interface FilledBlock {
  readonly block: Block;
  readonly length: number;
}

/** Consecutive changes that are read together. Where a block ends follows from the sizes of its chunk's changes. */
export interface ChangeBlock {
  readonly content: Pageable<FilledBlock>;
  readonly count: number;
  readonly lastPosition: number;
}

/** A block that a chunk has outgrown, linked to the one before it. */
interface EarlierBlock {
  readonly block: ChangeBlock;
  readonly earlier: EarlierBlock | null;
}

/** A table as it was when a change was made. */
export interface Shape {
  readonly table: string;
  readonly columns: readonly Column[];
  readonly hash: ColumnsHash;
}

/** When a change was made, and by which session. */
export type Origin = Pick<WriteToLog, 'position' | 'op' | 'timestamp' | 'session'>;

/** A change to one row, or without any row the drop of a table. An absent row's hash is zero. */
export interface RowChange {
  readonly key: string;
  readonly before: RowView | null;
  readonly after: RowView | null;
  readonly beforeHash: Lanes;
  readonly afterHash: Lanes;
  /**
   * The old or the new row, if its key is stored in front of it. Copying the key's bytes from there is faster than
   * encoding `key`.
   */
  readonly keyed?: RowView;
  readonly shared?: SharedCells | undefined;
}

/**
 * A finished run of changes, the unit in which history is trimmed. These fields suffice to trim it without reading its
 * blocks from disk.
 */
export interface FullChunk {
  /** Its height in a `ChunkTree`. */
  readonly height: 0;
  readonly firstTimestamp: number;
  readonly lastPosition: number;
  /** The value of the log's hash chain after the chunk's last change. */
  readonly link: Lanes;
  readonly lastTimestamp: number;
  readonly version1Bytes: number;
  readonly version2Bytes: number;
  readonly shapes: readonly { readonly table: string; readonly columns: Pageable<readonly Column[]> }[];
  readonly blocks: readonly ChangeBlock[];
  /** The result of `channelsOf`, once it is known. */
  channels: readonly number[] | null;
}

/** The chunk that takes new changes. It may be modified only if the draft owns its log. */
export interface ChangeChunk {
  earlier: EarlierBlock | null;
  block: Block;
  /**
   * How many bytes any state has written to the block. Successive states share the block, and a chunk may append in
   * place only while this equals its own `length`.
   */
  written: { length: number };
  /** The bytes of the block that belong to this chunk, and the number of changes in them. */
  length: number;
  count: number;
  shapes: readonly Shape[];
  firstTimestamp: number;
  /** The newest change's shape, position and timestamp; -1, 0 and 0 in an empty chunk. */
  lastShape: number;
  lastPosition: number;
  lastTimestamp: number;
  /**
   * The chunk's size by the byte-counting rules of protocol versions 1 and 2. `version1Bytes` decides where a chunk
   * ends, whichever version is in force.
   */
  version1Bytes: number;
  version2Bytes: number;
}

export const emptyChunk = (sizeBytes: number): ChangeChunk => ({
  earlier: null,
  block: new Block(sizeBytes),
  written: { length: 0 },
  length: 0,
  count: 0,
  shapes: [],
  firstTimestamp: 0,
  lastShape: -1,
  lastPosition: 0,
  lastTimestamp: 0,
  version1Bytes: 0,
  version2Bytes: 0,
});

export const copyChunk = (chunk: ChangeChunk): ChangeChunk => ({
  earlier: chunk.earlier,
  block: chunk.block,
  written: chunk.written,
  length: chunk.length,
  count: chunk.count,
  shapes: chunk.shapes,
  firstTimestamp: chunk.firstTimestamp,
  lastShape: chunk.lastShape,
  lastPosition: chunk.lastPosition,
  lastTimestamp: chunk.lastTimestamp,
  version1Bytes: chunk.version1Bytes,
  version2Bytes: chunk.version2Bytes,
});

const lastBlock = ({ block, length, count, lastPosition }: ChangeChunk): ChangeBlock => ({
  content: Pageable.of({ block, length }),
  count,
  lastPosition,
});

/**
 * An immutable snapshot of a chunk, which must have at least one change. `link` is the hash chain's value after its
 * last change.
 */
export function sealChunk(chunk: ChangeChunk, link: Lanes): FullChunk {
  const blocks = [lastBlock(chunk)];
  for (let each = chunk.earlier; each !== null; each = each.earlier) blocks.push(each.block);
  return {
    height: 0,
    firstTimestamp: chunk.firstTimestamp,
    lastPosition: chunk.lastPosition,
    link,
    lastTimestamp: chunk.lastTimestamp,
    version1Bytes: chunk.version1Bytes,
    version2Bytes: chunk.version2Bytes,
    shapes: chunk.shapes.map(({ table, columns }) => ({ table, columns: Pageable.of(columns) })),
    blocks: blocks.reverse(),
    channels: null,
  };
}

export const shapeOf = (table: string, columns: readonly Column[]): Shape => ({
  table,
  columns,
  hash: columnsHash(columns),
});

export const shapesOf = ({ shapes }: FullChunk): readonly Shape[] =>
  shapes.map(({ table, columns }) => shapeOf(table, columns.get()));

/** The inverse of `sealChunk`. It reads only the last block. */
export function reopenChunk(sealed: FullChunk): ChangeChunk {
  const { content, count } = sealed.blocks.at(-1) as ChangeBlock;
  const { block, length } = content.get();
  let earlier: EarlierBlock | null = null;
  for (const each of sealed.blocks.slice(0, -1)) earlier = { block: each, earlier };
  let lastShape = -1;
  for (let at = 0; at < length; at = changeEnd(block.data, at)) lastShape = shapeAt(block.data, at);
  // Other states may have appended to the block, so the next change must copy it.
  return copyChunk({
    ...sealed,
    earlier,
    block,
    written: { length: -1 },
    length,
    count,
    shapes: shapesOf(sealed),
    lastShape,
  });
}

/** Moves the chunk's changes to a block of its own. */
function resizeChunk(chunk: ChangeChunk, sizeBytes: number): void {
  const block = new Block(sizeBytes);
  copyRange(block.data, 0, chunk.block.data, 0, chunk.length);
  chunk.block = block;
  chunk.written = { length: chunk.length };
}

/** Releases the unused end of a block that takes no more changes. */
export function fitChunk(chunk: ChangeChunk): void {
  const { length } = chunk;
  if (chunk.block.bytes.length > length + (length >> 3)) resizeChunk(chunk, length);
}

/**
 * Makes space for a change of this size. A block grows only up to `logBlockBytes`, unless a single change is larger.
 * That bounds the cost of copying the block, as the next write must after a rejected transaction.
 */
function reserve(chunk: ChangeChunk, bytes: number): void {
  const { length } = chunk;
  const sizeBytes = chunk.block.bytes.length;
  if (length > 0 && length + bytes > logBlockBytes) {
    fitChunk(chunk);
    chunk.earlier = { block: lastBlock(chunk), earlier: chunk.earlier };
    chunk.length = 0;
    chunk.count = 0;
    // Size the block for a whole number of such changes, since the next ones will probably be as large.
    resizeChunk(chunk, bytes > logBlockBytes ? bytes : blockBytes(logBlockBytes - (logBlockBytes % bytes)));
  } else if (length + bytes > sizeBytes) {
    resizeChunk(chunk, Math.max(length + bytes, Math.min(logBlockBytes, length + (length >> 1))));
  } else if (chunk.written.length !== length) resizeChunk(chunk, sizeBytes);
}

const valueBytes = (row: RowView | null): number => (row === null ? 0 : row.to - row.from);

function writeRow(data: DataView, at: number, row: RowView | null): number {
  const length = valueBytes(row);
  data.setInt32(at, length);
  if (row !== null) copyRange(data, at + valueLengthBytes, row.memory.data, row.from, length);
  return at + valueLengthBytes + length;
}

/** The size of a change with both rows whole. Limits and the budget count this. */
export const wholeChangeBytes = ({ key, before, after }: RowChange): number =>
  keyOffset + key.length + 2 * valueLengthBytes + valueBytes(before) + valueBytes(after);

/** Appends a change, and returns its offset in the chunk's current block. */
export function writeChange(chunk: ChangeChunk, origin: Origin, shape: number, change: RowChange): number {
  const { key, before, after, keyed } = change;
  const savedBytes = before === null || after === null ? 0 : compareRows(before, after, change.shared);
  const isDifference = before !== null && savedBytes > 0;
  const bytes = wholeChangeBytes(change) - savedBytes;
  reserve(chunk, bytes);
  const at = chunk.length;
  const end = at + bytes;
  const { data } = chunk.block;
  data.setFloat64(at, origin.position, true);
  data.setFloat64(at + 8, origin.op, true);
  data.setFloat64(at + 16, origin.timestamp, true);
  data.setFloat64(at + 24, origin.session, true);
  data.setUint16(at + shapeOffset, shape);
  data.setUint16(at + keyLengthOffset, isDifference ? key.length | differenceFlag : key.length);
  if (keyed === undefined) writeByteString(data, at + keyOffset, key);
  else copyRange(data, at + keyOffset, keyed.memory.data, keyed.from - valueLengthBytes - key.length, key.length);
  const beforeAt = at + keyOffset + key.length;
  writeRow(data, isDifference ? writeDifference(data, beforeAt, before) : writeRow(data, beforeAt, before), after);
  chunk.length = end;
  chunk.count += 1;
  chunk.written.length = end;
  chunk.lastShape = shape;
  chunk.lastPosition = origin.position;
  chunk.lastTimestamp = origin.timestamp;
  return at;
}

// The parts of the change at `at`. The row before starts at the end of the key, and the row after at the end of that
// row.
export const positionAt = (data: DataView, at: number): number => data.getFloat64(at, true);
export const opAt = (data: DataView, at: number): number => data.getFloat64(at + 8, true);
export const timestampAt = (data: DataView, at: number): number => data.getFloat64(at + 16, true);
export const sessionAt = (data: DataView, at: number): number => data.getFloat64(at + 24, true);
export const shapeAt = (data: DataView, at: number): number => data.getUint16(at + shapeOffset);
export const keyStart = (at: number): number => at + keyOffset;
const keyLengthAt = (data: DataView, at: number): number => data.getUint16(at + keyLengthOffset) & ~differenceFlag;
export const keyEnd = (data: DataView, at: number): number => at + keyOffset + keyLengthAt(data, at);
export const hasDifference = (data: DataView, at: number): boolean =>
  data.getUint16(at + keyLengthOffset) >= differenceFlag;
export const changeEnd = (data: DataView, at: number): number => rowEnd(data, rowEnd(data, keyEnd(data, at)));

const wholeRow = (block: Block, at: number, rowAt: number): RowView | null =>
  block.data.getInt32(rowAt) === 0 ? null : new RowView(block, rowAt + valueLengthBytes, keyLengthAt(block.data, at));

/** The old row of the change at `at`. Its memory need not be the block. */
export function rowBefore(block: Block, at: number): RowView | null {
  const { data } = block;
  const rowAt = keyEnd(data, at);
  return hasDifference(data, at) ? restoreRow(data, rowAt, keyLengthAt(data, at)) : wholeRow(block, at, rowAt);
}

/** A block's changes above a position, oldest first. `only` limits them to these ascending indexes in the block. */
export function changesIn(
  tenantId: number,
  shapes: readonly Shape[],
  { content }: ChangeBlock,
  position = -1,
  only?: readonly number[],
): ChangeView[] {
  const changes: ChangeView[] = [];
  const { block, length } = content.get();
  const { data } = block;
  let [index, next] = [0, 0];
  for (let at = 0; at < length; at = changeEnd(data, at)) {
    if (only !== undefined && only[next] !== index++) continue;
    next++;
    if (positionAt(data, at) > position) changes.push(new ChangeView(tenantId, shapes, block, at));
  }
  return changes;
}

/** A stored change, which is also the effect that reports it. Its key and rows are read on demand, and stay valid. */
export class ChangeView implements WriteToLog {
  readonly type = 'WriteToLog';
  readonly position: number;
  readonly op: number;
  readonly timestamp: number;
  readonly session: number;
  readonly tenantId: number;
  readonly table: string;
  readonly change: WriteToLog['change'];
  readonly columns: readonly Column[];
  readonly #block: Block;
  readonly #at: number;
  #before: RowView | null = null;

  constructor(tenantId: number, shapes: readonly Shape[], block: Block, at: number) {
    const { data } = block;
    const { table, columns } = shapes[shapeAt(data, at)] as Shape;
    const beforeAt = keyEnd(data, at);
    const hasAfter = data.getInt32(rowEnd(data, beforeAt)) > 0;
    // Without `trunc`, V8 would allocate each of these small integers as a float.
    this.position = Math.trunc(positionAt(data, at));
    this.op = Math.trunc(opAt(data, at));
    this.timestamp = timestampAt(data, at);
    this.session = Math.trunc(sessionAt(data, at));
    this.tenantId = tenantId;
    this.table = table;
    const hasBefore = data.getInt32(beforeAt) > 0;
    // Session 0 is the cluster itself, which removes a row either because it has expired or for a timer's Delete. The
    // row's expiry time tells the two apart.
    const hasExpired =
      hasBefore &&
      !hasAfter &&
      this.session === 0 &&
      (new RowView(block, beforeAt + valueLengthBytes, 0).expiresAt ?? Number.POSITIVE_INFINITY) <= this.timestamp;
    this.change = hasBefore ? (hasAfter ? 'update' : hasExpired ? 'expire' : 'delete') : hasAfter ? 'insert' : 'drop';
    this.columns = columns;
    this.#block = block;
    this.#at = at;
  }

  get key(): string {
    return byteStringAt(this.#block.data, this.#at + keyOffset, keyEnd(this.#block.data, this.#at));
  }

  /** Where it starts in its block. */
  get offset(): number {
    return this.#at;
  }

  get before(): RowView | null {
    this.#before ??= rowBefore(this.#block, this.#at);
    return this.#before;
  }

  get after(): RowView | null {
    return wholeRow(this.#block, this.#at, rowEnd(this.#block.data, keyEnd(this.#block.data, this.#at)));
  }
}

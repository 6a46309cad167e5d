import { assert } from '@kimberlite/base';
import { type Edit, OrderedMap } from '../collections/ordered-map.ts';
import {
  type Accounting,
  changeChunkBytes,
  changeOverheadBytes,
  chunkOverheadBytes,
  nameLengthMax,
} from '../limits.ts';
import { writeByteString } from '../pages/record.ts';
import { logBlockBytes } from '../pages/block.ts';
import { Digest, isSameHash, zeroDigest } from '../state/digest.ts';
import { columnsHash, rowSeed } from '../state/entry-digest.ts';
import { RowRecord } from '../state/row-record.ts';
import { intKey } from '../values/key.ts';
import type { Column, Lanes } from '../values/value.ts';
import {
  type ChangeChunk,
  type ChangeView,
  changesIn,
  emptyChunk,
  type Origin,
  fitChunk,
  type RowChange,
  type Shape,
  writeChange,
} from './change-chunk.ts';
import type { TrimmedChannels } from './trimmed-channels.ts';

// A tenant's changes, oldest first, for watches and queries of the past. Their hashes form a chain, so the newest link stands
// for all of them in the state hash.

/** A chunk that takes no more changes, with the link of its last one. */
export interface FullChunk {
  readonly chunk: ChangeChunk;
  readonly link: Lanes;
}

/** The change log of one tenant. Key: `tenantKey`. */
export interface ChangeLog {
  edit: Edit | null;
  readonly tenantId: number;
  /** Set by SetRetention. */
  retainBytes: number | null;
  retainSeconds: number | null;
  /** The log has all changes above this position. Until it is first trimmed, that is the tenant's creation. */
  floor: number;
  /** The link of the last trimmed change. */
  floorLink: Lanes;
  /** Null until the log is trimmed under protocol version 3. */
  trimmed: TrimmedChannels | null;
  /** By `intKey` of their last position. */
  full: OrderedMap<FullChunk>;
  open: ChangeChunk;
  /** Derived: the sums over all chunks. */
  version1Bytes: number;
  version2Bytes: number;
  /** The link of the newest change. */
  readonly link: Digest;
}

/** The size of a log or a chunk. */
export const historyBytes = (of: ChangeLog | ChangeChunk, accounting: Accounting): number =>
  accounting === 1 ? of.version1Bytes : of.version2Bytes;

export function emptyChangeLog(tenantId: number, floor: number, edit: Edit | null): ChangeLog {
  assert(tenantId > 0, 'every change belongs to a tenant');
  return {
    edit,
    tenantId,
    retainBytes: null,
    retainSeconds: null,
    floor,
    floorLink: zeroDigest,
    trimmed: null,
    full: OrderedMap.empty(),
    open: emptyChunk(0),
    version1Bytes: 0,
    version2Bytes: 0,
    link: new Digest(),
  };
}

/** What a link hashes: the previous link, four i64, three hashes and the table's name. The last 16 bytes are the hash's slack. */
const linked = new DataView(new ArrayBuffer(96 + nameLengthMax + 16));
/** The name that is in `linked`. */
let linkedTable = '';

function setLanes(at: number, { a, b, c, d }: Lanes): void {
  linked.setInt32(at, a);
  linked.setInt32(at + 4, b);
  linked.setInt32(at + 8, c);
  linked.setInt32(at + 12, d);
}

function setInt64(at: number, value: number): void {
  linked.setInt32(at, Math.floor(value / 0x1_0000_0000));
  linked.setInt32(at + 4, value | 0);
}

/** Advances `link` by one change. */
function linkChange(link: Digest, origin: Origin, table: string, columns: Lanes, change: RowChange): void {
  setLanes(0, link);
  setInt64(16, origin.position);
  setInt64(24, origin.op);
  setInt64(32, origin.timestamp);
  setInt64(40, origin.session);
  setLanes(48, columns);
  setLanes(64, change.beforeHash);
  setLanes(80, change.afterHash);
  if (table !== linkedTable) writeByteString(linked, 96, table);
  linkedTable = table;
  link.hash(zeroDigest, linked, 0, 96 + table.length);
}

const beforeRecord = new RowRecord();
const afterRecord = new RowRecord();

/** Advances `link` by a stored change, whose rows are hashed afresh. */
export function relinkChange(link: Digest, change: ChangeView): void {
  const { tenantId, table, columns, key, before, after } = change;
  const seed = rowSeed(tenantId, table);
  if (before !== null) beforeRecord.copy(seed, key, before);
  if (after !== null) afterRecord.copy(seed, key, after);
  const beforeHash = before === null ? zeroDigest : beforeRecord.hash;
  const afterHash = after === null ? zeroDigest : afterRecord.hash;
  linkChange(link, change, table, columnsHash(columns), { key, before, after, beforeHash, afterHash });
}

/** Finds or adds a shape. Equal columns may be different objects on different replicas, so their hash decides. */
function shapeIndex(chunk: ChangeChunk, table: string, columns: readonly Column[]): number {
  const last = chunk.length === 0 ? undefined : chunk.shapes[chunk.lastShape];
  if (last?.columns === columns && last.table === table) return chunk.lastShape;
  const hash = columnsHash(columns);
  const found = chunk.shapes.findIndex((shape) => shape.table === table && isSameHash(shape.hash, hash));
  if (found >= 0) return found;
  chunk.shapes = [...chunk.shapes, { table, columns, hash }];
  return chunk.shapes.length - 1;
}

/**
 * Whether a change at this position starts a new chunk. A position is never split. The rule uses only the changes since the
 * last trim, so a log that was read from a checkpoint has the same chunks.
 */
export const startsChunk = ({ open }: ChangeLog, position: number): boolean =>
  open.version1Bytes >= changeChunkBytes && position > open.lastPosition;

export function closeChunk(log: ChangeLog): void {
  const chunk = log.open;
  const { length } = chunk;
  assert(length > 0, 'a full chunk has changes');
  fitChunk(chunk);
  log.full = log.full.set(intKey(chunk.lastPosition), { chunk, link: log.link.copy() }, log.edit);
  // The next chunk will probably be as large. Its unused part is not counted, so a short log starts smaller.
  const expectedBytes = chunk.earlier === null ? length + (length >> 5) : logBlockBytes;
  log.open = emptyChunk(Math.min(expectedBytes, logBlockBytes, Math.floor(log.version2Bytes / 8)));
}

/** Appends a change to a draft's own log, and returns its offset in the open chunk. */
export function appendChange(
  log: ChangeLog,
  origin: Origin,
  table: string,
  columns: readonly Column[],
  change: RowChange,
): number {
  if (startsChunk(log, origin.position)) closeChunk(log);
  const chunk = log.open;
  const { shapes, lastShape } = chunk;
  const index = shapeIndex(chunk, table, columns);
  const { hash } = chunk.shapes[index] as Shape;
  const at = writeChange(chunk, origin, index, change);
  const isFirst = lastShape < 0;
  const repeatsColumns = !isFirst && isSameHash((shapes[lastShape] as Shape).hash, hash);
  const rowBytes = (change.before?.countedBytes(1) ?? 0) + (change.after?.countedBytes(1) ?? 0);
  const version1Bytes = changeOverheadBytes + rowBytes + (repeatsColumns ? 0 : hash.bytes);
  const version2Bytes =
    chunk.length - at + (isFirst ? chunkOverheadBytes : 0) + (index < shapes.length ? 0 : hash.bytes);
  if (isFirst) chunk.firstTimestamp = origin.timestamp;
  chunk.version1Bytes += version1Bytes;
  chunk.version2Bytes += version2Bytes;
  log.version1Bytes += version1Bytes;
  log.version2Bytes += version2Bytes;
  linkChange(log.link, origin, table, hash, change);
  return at;
}

/** Yields the retained changes above a position, oldest first. */
export function* changesOf(log: ChangeLog, position = -1): Generator<ChangeView, undefined> {
  const { tenantId, full, open } = log;
  for (const at = full.ascend(intKey(position + 1)); at.key !== undefined; at.next()) {
    yield* changesIn(tenantId, at.value.chunk, position);
  }
  yield* changesIn(tenantId, open, position);
  return undefined;
}

/** Yields the chunks, oldest first. */
export function* chunksOf({ full, open }: ChangeLog): Generator<ChangeChunk, undefined> {
  for (const at = full.ascend(); at.key !== undefined; at.next()) yield at.value.chunk;
  yield open;
  return undefined;
}

/** Yields the chunks, newest first. */
export function* chunksBack({ full, open }: ChangeLog): Generator<ChangeChunk, undefined> {
  yield open;
  for (const at = full.descend(); at.key !== undefined; at.next()) yield at.value.chunk;
  return undefined;
}

/** Yields the retained changes, newest first. */
export function* changesBack(log: ChangeLog): Generator<ChangeView, undefined> {
  for (const chunk of chunksBack(log)) yield* changesIn(log.tenantId, chunk).reverse();
  return undefined;
}

/** The timestamp of the oldest retained change, if there is one. */
export function oldestChangeUs({ full, open }: ChangeLog): number | undefined {
  const chunk = full.size === 0 ? open : full.ascend().value.chunk;
  return chunk.length === 0 ? undefined : chunk.firstTimestamp;
}

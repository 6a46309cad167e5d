import { assert } from '@kimberlite/base';
import type { Accounting, Column, Lanes } from '@kimberlite/language';
import { changeChunkBytes, changeOverheadBytes, chunkOverheadBytes } from '@kimberlite/language';
import { Digest, isSameHash, type Plain, zeroDigest } from '@kimberlite/language/packed';
import { columnsHash } from '../rows/entry-hash.ts';
import type { Edit } from '../storage/collections/ordered-map.ts';
import { logBlockBytes } from '../storage/pages/block.ts';
import {
  type ChangeBlock,
  type ChangeChunk,
  type ChangeView,
  changesIn,
  copyChunk,
  emptyChunk,
  fitChunk,
  type FullChunk,
  type Origin,
  reopenChunk,
  type RowChange,
  sealChunk,
  type Shape,
  shapesOf,
  wholeChangeBytes,
  writeChange,
} from './change-chunk.ts';
import { linkChange } from './change-links.ts';
import { chunksAbove, chunksBackIn, type ChunkTree, treeOf, withChunk } from './chunk-tree.ts';
import type { TrimmedChannels } from './trimmed-channels.ts';

// A tenant's changes, oldest first, for watches and queries of the past.

/** The change log of one tenant. Key: `tenantKey`. */
export interface ChangeLog {
  edit: Edit | null;
  readonly tenantId: number;
  /** Set by SetRetention. */
  retainBytes: number | null;
  retainSeconds: number | null;
  /** The log has all changes above this position. Until it is first trimmed, that is the tenant's creation. */
  floor: number;
  /** The value of the hash chain after the last trimmed change. */
  floorLink: Lanes;
  /**
   * How far each table, topic and inbox has been trimmed. Null until the log is first trimmed under protocol version 3
   * or later.
   */
  trimmed: TrimmedChannels | null;
  full: ChunkTree | null;
  /** The newest changes, unless `storedOpen` has them. */
  open: ChangeChunk;
  /**
   * Takes the place of `open` while the log is unchanged since a checkpoint, so that the newest changes need not stay
   * in memory. Null in a log that a draft is writing.
   */
  storedOpen: ChunkTree | null;
  /** Derived: the sums over all chunks. */
  version1Bytes: number;
  version2Bytes: number;
  /** The value of the hash chain after the newest change. */
  readonly link: Digest;
}

/** The size of a log or a chunk. */
export const historyBytes = (of: ChangeLog | FullChunk, accounting: Accounting): number =>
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
    full: null,
    open: emptyChunk(0),
    storedOpen: null,
    version1Bytes: 0,
    version2Bytes: 0,
    link: new Digest(),
  };
}

/** A copy of the open chunk that can take changes. */
export const copyOpenChunk = ({ open, storedOpen }: ChangeLog): ChangeChunk =>
  storedOpen === null ? copyChunk(open) : reopenChunk(storedOpen.children.get()[0] as FullChunk);

/** The open chunk as it is now, as a tree of its own. Null if it is empty. */
export const openTree = ({ open, storedOpen, link }: ChangeLog): ChunkTree | null =>
  storedOpen ?? (open.length === 0 ? null : treeOf([sealChunk(open, link.copy())]));

/** Finds or adds a shape. */
function shapeIndex(chunk: ChangeChunk, table: string, columns: readonly Column[]): number {
  const { shapes } = chunk;
  for (let index = shapes.length - 1; index >= 0; index--) {
    const shape = shapes[index] as Shape;
    if (shape.columns === columns && shape.table === table) return index;
  }
  return equalShapeIndex(chunk, table, columns);
}

/**
 * The index of this table and its columns among the chunk's shapes, which gain it if it is new. Shapes are compared by
 * hash, because equal columns may be different objects on different replicas.
 */
function equalShapeIndex(chunk: ChangeChunk, table: string, columns: readonly Column[]): number {
  const hash = columnsHash(columns);
  const found = chunk.shapes.findIndex((shape) => shape.table === table && isSameHash(shape.hash, hash));
  if (found >= 0) return found;
  chunk.shapes = [...chunk.shapes, { table, columns, hash }];
  return chunk.shapes.length - 1;
}

/**
 * Whether a change at this position starts a new chunk. A position is never split. The rule uses only the changes since
 * the last trim, so a log that was read from a checkpoint has the same chunks.
 */
export const startsChunk = ({ open }: ChangeLog, position: number): boolean =>
  open.version1Bytes >= changeChunkBytes && position > open.lastPosition;

export function closeChunk(log: ChangeLog): void {
  const chunk = log.open;
  const { length } = chunk;
  assert(length > 0, 'a full chunk has changes');
  fitChunk(chunk);
  log.full = withChunk(log.full, sealChunk(chunk, log.link.copy()));
  // Size the next chunk like this one, but at most an eighth of the log, because the budget does not count unused
  // capacity.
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
  const shape = chunk.shapes[index] as Shape;
  const { hash } = shape;
  const at = writeChange(chunk, origin, index, change);
  const isFirst = lastShape < 0;
  const repeatsColumns = !isFirst && isSameHash((shapes[lastShape] as Shape).hash, hash);
  const rowBytes = (change.before?.countedBytes(1) ?? 0) + (change.after?.countedBytes(1) ?? 0);
  const version1Bytes = changeOverheadBytes + rowBytes + (repeatsColumns ? 0 : hash.bytes);
  const version2Bytes =
    wholeChangeBytes(change) + (isFirst ? chunkOverheadBytes : 0) + (index < shapes.length ? 0 : hash.bytes);
  if (isFirst) chunk.firstTimestamp = origin.timestamp;
  chunk.version1Bytes += version1Bytes;
  chunk.version2Bytes += version2Bytes;
  log.version1Bytes += version1Bytes;
  log.version2Bytes += version2Bytes;
  linkChange(log.link, origin, shape, change.beforeHash, change.afterHash);
  return at;
}

/** Yields the chunks that end above a position, oldest first. */
export function* chunksOf(log: ChangeLog, position = -1): Generator<FullChunk, undefined> {
  yield* chunksAbove(log.full, position);
  if ((log.storedOpen ?? log.open).lastPosition > position) yield* chunksAbove(openTree(log), position);
  return undefined;
}

/** Yields the retained changes above a position, oldest first, without the first `skipped` of them. */
export function* changesOf(log: ChangeLog, position = -1, skipped = 0): Generator<ChangeView, undefined> {
  let skips = skipped;
  let isAllAbove = false;
  for (const chunk of chunksOf(log, position)) {
    const shapes = shapesOf(chunk);
    for (const block of chunk.blocks) {
      if (block.lastPosition <= position) continue;
      const changes: ChangeView[] | null =
        isAllAbove && skips >= block.count ? null : changesIn(log.tenantId, shapes, block, position);
      if (changes !== null) yield* skips === 0 ? changes : changes.slice(skips);
      skips = Math.max(0, skips - (changes?.length ?? block.count));
      isAllAbove = true;
    }
  }
  return undefined;
}

/** Yields each block, newest first, followed by the changes that `select` takes from it, also newest first. */
export function* changesBack(
  log: ChangeLog,
  select: (tenantId: number, shapes: readonly Shape[], block: ChangeBlock) => ChangeView[] = changesIn,
): Generator<ChangeBlock | ChangeView, undefined> {
  for (const tree of [openTree(log), log.full]) {
    for (const chunk of chunksBackIn(tree)) {
      const shapes = shapesOf(chunk);
      for (const block of [...chunk.blocks].reverse()) {
        yield block;
        yield* select(log.tenantId, shapes, block).reverse();
      }
    }
  }
  return undefined;
}

/** The timestamp of the oldest retained change, if there is one. It reads no segment. */
export const oldestChangeUs = (log: ChangeLog): number | undefined => (log.full ?? openTree(log))?.firstTimestamp;

function trimmedPlain({ others, positions }: TrimmedChannels): Plain {
  const plain = [others];
  for (const [channel, position] of positions) plain.push(channel, position);
  return plain;
}

export const changeLogPlain = (log: ChangeLog): Plain => ({
  floor: log.floor,
  link: new Digest(log.floorLink.a, log.floorLink.b, log.floorLink.c, log.floorLink.d).hex(),
  retainBytes: log.retainBytes,
  retainSeconds: log.retainSeconds,
  ...(log.trimmed !== null && { trimmed: trimmedPlain(log.trimmed) }),
});

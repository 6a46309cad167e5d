import { type Checksum, isNatural, type SegmentSteps } from '@kimberlite/base';
import type { Column, Lanes } from '@kimberlite/language';
import type { Plain } from '@kimberlite/language/packed';
import { columnsPlain } from '../rows/entry-hash.ts';
import { releaseBlock } from '../storage/pages/block.ts';
import { storeLinked } from '../storage/segments/linked-value.ts';
import type { PageCache } from '../storage/segments/page-cache.ts';
import { emptyChunk, type FilledBlock, type FullChunk } from './change-chunk.ts';
import { ChangeLogReader } from './change-codec.ts';
import { type ChangeLog, changeLogPlain, openTree } from './change-log.ts';
import { checkChunk } from './check-log.ts';
import { type ChunkNode, type ChunkTree, isChunk } from './chunk-tree.ts';
import { blockSegment, type HistoryLoaders, loadersOf, nodePlain, readNode } from './history-segments.ts';
import type { Loader, Pageable } from './pageable.ts';

// Stores a change log as segments, and opens it again.

/** Bytes of changes that are rehashed in about a millisecond. */
const checkedBytesMax = 262_144;

export interface StoredChangeLog {
  readonly header: Plain;
  /** The trees of the full chunks and of the open one, where there are any. */
  readonly branches: readonly Checksum[];
  /** Whether a change in memory does not match its hash. The result must not be used then. */
  readonly isDamaged: boolean;
  /**
   * Functions that each release the memory of one stored part, in every state that has it. Call them in order, because
   * a node comes after its children.
   */
  readonly releases: readonly (() => void)[];
}

/** Writes the parts of one log that its replica has not stored yet. */
class LogWriter {
  isDamaged = false;
  readonly releases: (() => void)[] = [];
  private readonly tenantId: number;
  private readonly cache: PageCache;
  private readonly isCompared: boolean;
  private readonly loaders: HistoryLoaders;
  private readonly columnNames = new WeakMap<readonly Column[], Checksum>();

  constructor(tenantId: number, cache: PageCache, isCompared: boolean) {
    this.isCompared = isCompared;
    this.tenantId = tenantId;
    this.cache = cache;
    this.loaders = loadersOf(cache);
  }

  /**
   * Stores a tree of chunks, and returns its segment's name. `before` is the hash chain's value before its first
   * change.
   */
  tree({ children }: ChunkTree, before: Lanes): SegmentSteps<Checksum> {
    return this.once(children, this.loaders.nodes, (nodes) => this.nodes(nodes, before));
  }

  private *once<T extends object>(
    part: Pageable<T>,
    loader: Loader<T>,
    store: (value: T) => SegmentSteps<Checksum>,
  ): SegmentSteps<Checksum> {
    const known = part.nameIn(loader);
    if (known !== undefined) return known;
    const name = yield* store(part.get());
    this.releases.push(() => part.release(name, loader));
    return name;
  }

  private *nodes(nodes: readonly ChunkNode[], first: Lanes): SegmentSteps<Checksum> {
    const { loaders } = this;
    const value: Plain[] = [];
    const branches: Checksum[] = [];
    const leaves: Checksum[] = [];
    for (const [i, node] of nodes.entries()) {
      const before = nodes[i - 1]?.link ?? first;
      if (isChunk(node)) {
        if (!this.isCompared) yield* this.check(node, before);
        if (this.isDamaged) break;
        for (const { columns } of node.shapes)
          branches.push(yield* this.once(columns, loaders.columns, (each) => this.columns(each)));
        for (const { content } of node.blocks)
          leaves.push(yield* this.once(content, loaders.blocks, (each) => this.block(each)));
      } else branches.push(yield* this.tree(node, before));
      value.push(nodePlain(node));
    }
    return yield* storeLinked({ value, branches, leaves }, this.cache.hasher);
  }

  /**
   * Rehashes a chunk's changes before they are stored. A change that is corrupt in memory would otherwise get a valid
   * segment checksum, and go unnoticed.
   */
  private *check(chunk: FullChunk, before: Lanes): SegmentSteps<void> {
    if (chunk.blocks.every(({ content }) => content.nameIn(this.loaders.blocks) !== undefined)) return;
    const steps = checkChunk(this.tenantId, before, chunk);
    let step = steps.next();
    for (let bytes = 0; step.done !== true; step = steps.next()) {
      bytes += step.value;
      if (bytes < checkedBytesMax) continue;
      bytes = 0;
      yield null;
    }
    this.isDamaged ||= !step.value;
  }

  private *columns(columns: readonly Column[]): SegmentSteps<Checksum> {
    const name =
      this.columnNames.get(columns) ??
      (yield* storeLinked({ value: columnsPlain(columns), branches: [], leaves: [] }, this.cache.hasher));
    this.columnNames.set(columns, name);
    return name;
  }

  private *block(filled: FilledBlock): SegmentSteps<Checksum> {
    const { block, length } = blockSegment(filled);
    const bytes = block.bytes.subarray(0, length);
    const name = this.cache.hasher(bytes);
    yield { name, bytes };
    releaseBlock(block);
    return name;
  }
}

/**
 * An empty chunk, shared as `open` by all logs whose newest changes are in `storedOpen`. A draft replaces it before it
 * writes.
 */
const noChanges = /* @__PURE__ */ emptyChunk(0);

export function* storeChangeLog(log: ChangeLog, cache: PageCache, isCompared = false): SegmentSteps<StoredChangeLog> {
  const writer = new LogWriter(log.tenantId, cache, isCompared);
  const { full, floorLink } = log;
  const open = openTree(log);
  const branches: Checksum[] = [];
  if (full !== null) branches.push(yield* writer.tree(full, floorLink));
  if (open !== null) {
    branches.push(yield* writer.tree(open, full?.link ?? floorLink));
    // Free the open chunk's memory by changing the checkpointed log object in place. If the tenant has written nothing
    // since, the current state has that same object. If it has written, the current state has a newer log, which keeps
    // its own open chunk.
    writer.releases.push(() => {
      [log.storedOpen, log.open] = [open, noChanges];
    });
  }
  return {
    header: [
      changeLogPlain(log),
      log.version1Bytes,
      log.version2Bytes,
      full && nodePlain(full),
      open && nodePlain(open),
    ],
    branches,
    isDamaged: writer.isDamaged,
    releases: writer.releases,
  };
}

/** The inverse of `storeChangeLog`. It reads no segment. Undefined if the header is malformed. */
export function openChangeLog(
  tenantId: number,
  header: Plain,
  branches: readonly Checksum[],
  cache: PageCache,
): ChangeLog | undefined {
  const [settings = null, version1Bytes, version2Bytes, ...trees]: readonly Plain[] = Array.isArray(header)
    ? header
    : [];
  const log = ChangeLogReader.begin(tenantId, settings, null)?.log;
  const unread = { branches: [...branches], leaves: [] };
  // The cast is safe: reading a chunk needs leaves and `unread` has none, so each node is a tree.
  const [full, open] = trees.map((tree) =>
    tree === null ? null : (readNode(tree, unread, loadersOf(cache)) as ChunkTree | undefined),
  );
  if (log === undefined || full === undefined || open === undefined || unread.branches.length > 0) return undefined;
  if (!isNatural(version1Bytes) || !isNatural(version2Bytes) || (open?.height ?? 1) !== 1) return undefined;
  log.link.subtract(log.floorLink);
  log.link.add((open ?? full)?.link ?? log.floorLink);
  return Object.assign(log, {
    full,
    storedOpen: open,
    open: open === null ? log.open : noChanges,
    version1Bytes,
    version2Bytes,
  });
}

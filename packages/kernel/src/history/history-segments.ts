import { type Checksum, encodeLinks, isNatural, SegmentUnavailable } from '@kimberlite/base';
import type { Column } from '@kimberlite/language';
import { Digest, type Plain } from '@kimberlite/language/packed';
import { readColumns } from '../rows/decode-columns.ts';
import { columnsHash } from '../rows/entry-hash.ts';
import { Block, takeBlock } from '../storage/pages/block.ts';
import { readLinked } from '../storage/segments/linked-value.ts';
import type { PageCache } from '../storage/segments/page-cache.ts';
import type { FilledBlock, FullChunk } from './change-chunk.ts';
import { type ChunkNode, isChunk } from './chunk-tree.ts';
import { type Loader, Pageable } from './pageable.ts';
import { channelsOf, needsExamining } from './trimmed-channels.ts';

// History has three kinds of segments:
// - A block of changes, as it is in memory.
// - A table's columns, as a linked value.
// - The children of a node of the chunk tree, as a linked value of `nodePlain`s. In their order, a subtree takes one
//   branch, and a chunk a branch for each shape's columns and a leaf for each block.

const noLinks = /* @__PURE__ */ encodeLinks({ branches: [], leaves: [] });

/** The segment, in a block that the caller may release. */
export function blockSegment(filled: FilledBlock): FilledBlock {
  const length = noLinks.length + filled.length;
  const block = takeBlock(length);
  block.bytes.set(noLinks);
  block.bytes.set(filled.block.bytes.subarray(0, filled.length), noLinks.length);
  return { block, length };
}

export function nodePlain(node: ChunkNode): Plain {
  const { a, b, c, d } = node.link;
  const head = [node.height, node.firstTimestamp, node.lastPosition, a >>> 0, b >>> 0, c >>> 0, d >>> 0];
  if (!isChunk(node)) return [head];
  return [
    [...head, node.lastTimestamp, node.version1Bytes, node.version2Bytes],
    node.shapes.map(({ table }) => table),
    node.blocks.map(({ count }) => count),
    node.blocks.map(({ lastPosition }) => lastPosition),
    needsExamining(node) ? channelsOf(node) : [],
  ];
}

const areNaturals = (value: unknown): value is readonly number[] => Array.isArray(value) && value.every(isNatural);

/** The segment names that remain to be assigned while a segment's nodes are decoded in order. */
interface Unread {
  readonly branches: Checksum[];
  readonly leaves: Checksum[];
}

/** The inverse of `nodePlain`. It removes the node's links from `unread`. Undefined if the value is malformed. */
export function readNode(value: Plain, unread: Unread, loaders: HistoryLoaders): ChunkNode | undefined {
  const [head, tables, counts, positions, channels]: readonly unknown[] = Array.isArray(value) ? value : [];
  if (!areNaturals(head)) return undefined;
  const [height = 0, firstTimestamp = 0, position = 0, a = 0, b = 0, c = 0, d = 0, ...ofChunk] = head;
  // `trunc` makes V8 store the position as an integer; in a list with timestamps it is a float. A float would spread to
  // the state's counts, and make V8 recompile the kernel.
  const lastPosition = Math.trunc(position);
  const link = new Digest(a | 0, b | 0, c | 0, d | 0);
  if (height > 0) {
    const name = unread.branches.shift();
    return name === undefined
      ? undefined
      : { height, firstTimestamp, lastPosition, link, children: Pageable.stored(name, loaders.nodes) };
  }
  if (!Array.isArray(tables) || !areNaturals(counts) || !areNaturals(positions) || !areNaturals(channels))
    return undefined;
  if (tables.length > unread.branches.length || counts.length > unread.leaves.length || counts.length === 0)
    return undefined;
  const [lastTimestamp = 0, version1Bytes = 0, version2Bytes = 0] = ofChunk;
  const shapes = unread.branches
    .splice(0, tables.length)
    .map((name, i) => ({ table: String(tables[i]), columns: Pageable.stored(name, loaders.columns) }));
  const blocks = unread.leaves.splice(0, counts.length).map((name, i) => ({
    content: Pageable.stored(name, loaders.blocks),
    count: counts[i] ?? 0,
    lastPosition: positions[i] ?? 0,
  }));
  return {
    height: 0,
    firstTimestamp,
    lastPosition,
    link,
    lastTimestamp,
    version1Bytes: Math.trunc(version1Bytes),
    version2Bytes: Math.trunc(version2Bytes),
    shapes,
    blocks,
    channels,
  };
}

/** An estimate of the heap that a node, a block or a reference to a segment takes. */
const objectBytes = 256;

const chunkBytes = ({ shapes, blocks, channels }: FullChunk): number =>
  objectBytes * (shapes.length + blocks.length) + Float64Array.BYTES_PER_ELEMENT * (channels?.length ?? 0);

export interface HistoryLoaders {
  readonly blocks: Loader<FilledBlock>;
  readonly columns: Loader<readonly Column[]>;
  readonly nodes: Loader<readonly ChunkNode[]>;
}

function malformed(name: Checksum): never {
  throw new SegmentUnavailable(name, 'lost');
}

function newLoaders(cache: PageCache): HistoryLoaders {
  const read = (name: Checksum): Uint8Array => cache.read(name);
  const loaders: HistoryLoaders = {
    blocks: {
      cache: cache.changeBlocks,
      bytesOf: ({ block }) => block.bytes.length + 2 * objectBytes,
      load: (name) => {
        const bytes = read(name).subarray(noLinks.length);
        const block = new Block(bytes.length);
        block.bytes.set(bytes);
        return { block, length: bytes.length };
      },
    },
    columns: {
      cache: cache.changeNodes,
      bytesOf: (columns) => 2 * columnsHash(columns).bytes + objectBytes,
      load: (name) => readColumns(readLinked(name, read).value) ?? malformed(name),
    },
    nodes: {
      cache: cache.changeNodes,
      bytesOf: (nodes) =>
        nodes.reduce((sum, node) => sum + objectBytes + (isChunk(node) ? chunkBytes(node) : objectBytes), 0),
      load: (name) => {
        const { value, branches, leaves } = readLinked(name, read);
        const unread = { branches: [...branches], leaves: [...leaves] };
        if (!Array.isArray(value) || value.length === 0) return malformed(name);
        return value.map((item: Plain) => readNode(item, unread, loaders) ?? malformed(name));
      },
    },
  };
  return loaders;
}

const loadersByCache = new WeakMap<PageCache, HistoryLoaders>();

export function loadersOf(cache: PageCache): HistoryLoaders {
  const loaders = loadersByCache.get(cache) ?? newLoaders(cache);
  loadersByCache.set(cache, loaders);
  return loaders;
}

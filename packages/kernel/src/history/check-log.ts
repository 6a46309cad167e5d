import type { Lanes } from '@kimberlite/language';
import { isSameHash } from '@kimberlite/language/packed';
import { type FilledBlock, type FullChunk, shapeOf, shapesOf } from './change-chunk.ts';
import { Relinker } from './change-links.ts';
import { type ChangeLog, chunksOf, openTree } from './change-log.ts';
import { type ChunkNode, isChunk } from './chunk-tree.ts';

// Checks that stored changes hash to their links.

/** Yields the bytes of each block that it has checked, and returns whether all were intact. */
export type Checking = Generator<number, boolean, undefined>;

/** Checks that a chunk's changes hash to its `link`. `before` is the hash chain's value before the chunk. */
export function* checkChunk(tenantId: number, before: Lanes, chunk: FullChunk): Checking {
  const relinker = new Relinker(tenantId, before);
  const shapes = shapesOf(chunk);
  for (const { content } of chunk.blocks) {
    const filled = content.get();
    if (!relinker.block(shapes, filled)) return false;
    yield filled.length;
  }
  return isSameHash(relinker.link, chunk.link);
}

/** Reads and checks the whole log, with its counts of bytes. */
export function* checkChangeLog(log: ChangeLog): Checking {
  let { floorLink: link, version1Bytes, version2Bytes } = log;
  for (const chunk of chunksOf(log)) {
    if (!(yield* checkChunk(log.tenantId, link, chunk))) return false;
    link = chunk.link;
    version1Bytes -= chunk.version1Bytes;
    version2Bytes -= chunk.version2Bytes;
  }
  return isSameHash(link, log.link) && version1Bytes === 0 && version2Bytes === 0;
}

/** Checks a chunk if all of it is in memory. Any other node counts as intact. */
function* checkResident(tenantId: number, before: Lanes, node: ChunkNode): Checking {
  if (!isChunk(node)) return true;
  const blocks = node.blocks.map(({ content }) => content.peek());
  const shapes = node.shapes.flatMap(({ table, columns }) => {
    const resident = columns.peek();
    return resident === undefined ? [] : [shapeOf(table, resident)];
  });
  if (blocks.includes(undefined) || shapes.length < node.shapes.length) return true;
  const relinker = new Relinker(tenantId, before);
  for (const filled of blocks as readonly FilledBlock[]) {
    if (!relinker.block(shapes, filled)) return false;
    yield filled.length;
  }
  return isSameHash(relinker.link, node.link);
}

/**
 * Finds the next chunk above a position, and returns the steps that check it and the position at which it ends. Parts
 * that are only on disk are passed over unchecked. Null at the end of the log.
 */
export function nextResidentCheck(log: ChangeLog, position: number): { through: number; steps: Checking } | null {
  let before = log.floorLink;
  let found: ChunkNode | undefined;
  let nodes: readonly ChunkNode[] | undefined = [log.full, openTree(log)].filter((tree) => tree !== null);
  while (nodes !== undefined) {
    const index: number = nodes.findIndex(({ lastPosition }) => lastPosition > position);
    before = nodes[index - 1]?.link ?? before;
    found = nodes[index];
    nodes = found === undefined || isChunk(found) ? undefined : found.children.peek();
  }
  return found === undefined
    ? null
    : { through: found.lastPosition, steps: checkResident(log.tenantId, before, found) };
}

import { assert } from '@kimberlite/base';
import type { Memory } from '@kimberlite/language/packed';

/** A buffer outside the object heap, with both views of it. */
export class Block implements Memory {
  readonly bytes: Uint8Array;
  readonly data: DataView;
  stamp = 0;

  constructor(sizeBytes: number) {
    const buffer = new ArrayBuffer(sizeBytes);
    this.bytes = new Uint8Array(buffer);
    this.data = new DataView(buffer);
  }
}

/**
 * The size of the blocks of history and undo logs, chosen to equal that of a page after a split. Memory freed by one
 * can then be reused for the other. The system's allocator seldom merges freed regions, so a larger block would not fit
 * into them.
 */
export const logBlockBytes = 9_216;

// Pages change size as they fill and empty. Their former blocks are reused, because the garbage collector frees a
// buffer only in a full collection. Which block a page gets has no effect on its records.

const blockBytesMin = 128;
/** Larger blocks hold single large rows. They are allocated exactly and left to the garbage collector. */
const pooledBytesMax = 24_576;
/** Free blocks kept per size. All sizes together hold about 5 MiB. */
export const freeBlocksMax = 16;

const free = new Map<number, Block[]>();

/** The size of the block that holds this many bytes. There are eight sizes per doubling. */
export function blockBytes(neededBytes: number): number {
  if (neededBytes <= blockBytesMin) return blockBytesMin;
  if (neededBytes > pooledBytesMax) return neededBytes;
  const step = 1 << (28 - Math.clz32(neededBytes));
  return (neededBytes + step - 1) & -step;
}

/** A block of at least this size, with arbitrary content. */
export function takeBlock(neededBytes: number): Block {
  const sizeBytes = blockBytes(neededBytes);
  return free.get(sizeBytes)?.pop() ?? new Block(sizeBytes);
}

/** Offers a block for reuse. No page may refer to it any more. */
export function releaseBlock(block: Block): void {
  block.stamp += 1;
  const sizeBytes = block.bytes.length;
  if (sizeBytes > pooledBytesMax) return;
  const blocks = free.get(sizeBytes);
  assert(!blocks?.includes(block), 'a block is released once');
  if (blocks === undefined) free.set(sizeBytes, [block]);
  else if (blocks.length < freeBlocksMax) blocks.push(block);
}

import { copyRange, recordBytes, writeSlackBytes } from '@kimberlite/language/packed';
import { Block, freeBlocksMax, releaseBlock, takeBlock } from './block.ts';

const slabBlockBytes = 24_576;
const noBlock = /* @__PURE__ */ new Block(0);

/** Holds the records that forks write. It appends them to one block after another, and never changes them. */
export class RecordSlab {
  /** The block that is being filled, which holds the latest record. */
  block = noBlock;
  private used = 0;
  /** The blocks that `release` returns to the pool. Null if this slab leaves its blocks to the garbage collector. */
  private readonly taken: Block[] | null;

  constructor(isReleased: boolean) {
    this.taken = isReleased ? [] : null;
  }

  /** Copies a record to `block` unless it is there, and returns its offset. */
  keep(source: DataView, from: number): number {
    if (source === this.block.data) return from;
    const sizeBytes = recordBytes(source, from);
    if (this.used + sizeBytes + writeSlackBytes > this.block.bytes.length) this.addBlock(sizeBytes + writeSlackBytes);
    const { block, used } = this;
    this.used += sizeBytes;
    copyRange(block.data, used, source, from, sizeBytes);
    return used;
  }

  /** Offers its blocks for reuse, which costs far less than new memory. Its records must not be read again. */
  release(): void {
    this.block = noBlock;
    for (const block of this.taken?.splice(0) ?? []) releaseBlock(block);
  }

  private addBlock(neededBytes: number): void {
    this.block = takeBlock(Math.max(slabBlockBytes, neededBytes));
    this.used = 0;
    if (neededBytes <= slabBlockBytes && this.taken !== null && this.taken.length < freeBlocksMax)
      this.taken.push(this.block);
  }
}

/** The slab that takes all forked writes. A fork puts its own here while it runs an op. */
export const slabs = { current: /* @__PURE__ */ new RecordSlab(false) };

import { assert, type Hasher, type Segment, segmentBytesMax } from '@kimberlite/base';
import { copyRange, keyAt, keyOffset, recordBytes } from '@kimberlite/language/packed';
import { Block, releaseBlock, takeBlock } from '../pages/block.ts';
import type { MapRoot } from '../pages/origin.ts';
import {
  type Child,
  childWeight,
  countsBytes,
  encodeBranch,
  endsNode,
  nodeWeightMax,
  recordWeight,
  writeKey,
} from './tree-format.ts';

/** A reused buffer for a child's upper bound. It fits the longest key that a record can have. */
const boundKey = /* @__PURE__ */ new Block(keyOffset + 16_384);

/** Cuts ascending records, and finished subtrees between them, into the segments of a tree. */
export class TreeBuilder {
  /** Finished segments, children first. The caller removes them before it adds another record. */
  readonly output: Segment[] = [];
  private readonly hasher: Hasher;
  private leaf = takeBlock(nodeWeightMax);
  private leafBytes = countsBytes;
  private leafWeight = 0;
  private lastAt = 0;
  /** The leaf's last records, which are adjacent in their source and not yet copied. */
  private span: DataView = this.leaf.data;
  private spanFrom = 0;
  private spanBytes = 0;
  /** The unfinished branches, by the height of their children. */
  private readonly levels: { children: Child[]; weight: number }[] = [];

  constructor(hasher: Hasher) {
    this.hasher = hasher;
  }

  /** Returns true if the record ends a leaf. Its source must not change until `copyRecords` is called. */
  addRecord(data: DataView, at: number): boolean {
    if (data !== this.span || at !== this.spanFrom + this.spanBytes) {
      this.copyRecords();
      this.span = data;
      this.spanFrom = at;
    }
    const sizeBytes = recordBytes(data, at);
    const weight = recordWeight(sizeBytes);
    this.lastAt = this.leafBytes + this.spanBytes;
    this.spanBytes += sizeBytes;
    this.leafWeight += weight;
    if (!endsNode(this.leafWeight, weight, data, at, 0)) return false;
    this.endLeaf();
    return true;
  }

  copyRecords(): void {
    const { leaf, leafBytes, spanBytes } = this;
    if (leafBytes + spanBytes > leaf.bytes.length) {
      assert(leafBytes + spanBytes <= segmentBytesMax, 'a leaf fits into a segment');
      this.leaf = takeBlock(leafBytes + spanBytes);
      copyRange(this.leaf.data, 0, leaf.data, 0, leafBytes);
      releaseBlock(leaf);
    }
    copyRange(this.leaf.data, leafBytes, this.span, this.spanFrom, spanBytes);
    this.leafBytes += spanBytes;
    this.spanBytes = 0;
  }

  /** Whether a node of this height would begin here. */
  isAtBoundary(height: number): boolean {
    return this.leafWeight === 0 && this.levels.every(({ weight }, level) => level >= height || weight === 0);
  }

  addChild(child: Child, height: number): void {
    assert(this.isAtBoundary(height), 'a node begins at a boundary of its height');
    while (this.levels.length <= height) this.levels.push({ children: [], weight: 0 });
    const [level, weight] = [this.levels[height], childWeight(child)];
    assert(level !== undefined, 'the level exists');
    level.children.push(child);
    level.weight += weight;
    writeKey(boundKey.data, 0, child.bound);
    if (endsNode(level.weight, weight, boundKey.data, 0, height + 1)) this.endBranch(level.children, height + 1);
  }

  /** Ends the unfinished nodes. The root is the lowest node that is alone on its level. */
  finish(): Pick<MapRoot, 'name' | 'height'> {
    if (this.leafWeight > 0) this.endLeaf();
    for (const [height, { children }] of this.levels.entries()) {
      const [first] = children;
      if (first === undefined) continue;
      if (children.length === 1 && height === this.levels.length - 1) return { name: first.name, height };
      this.endBranch(children, height + 1);
    }
    return assert(false, 'a tree has a record') as never;
  }

  /** Returns the leaf buffer to the pool. Call it once all segments in `output` have been consumed. */
  release(): void {
    releaseBlock(this.leaf);
  }

  private endLeaf(): void {
    this.copyRecords();
    const { bytes, data } = this.leaf;
    data.setInt32(0, 0);
    this.leafWeight = 0;
    this.emit(bytes.subarray(0, this.leafBytes), `${keyAt(data, this.lastAt)}\u0000`, 0);
    this.leafBytes = countsBytes;
  }

  private endBranch(children: readonly Child[], height: number): void {
    this.levels[height - 1] = { children: [], weight: 0 };
    this.emit(encodeBranch(children, height), (children.at(-1) as Child).bound, height);
  }

  private emit(bytes: Uint8Array, bound: string, height: number): void {
    const name = this.hasher(bytes);
    this.output.push({ name, bytes });
    this.addChild({ name, bound }, height);
  }
}

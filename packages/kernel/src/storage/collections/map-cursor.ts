import { assert } from '@kimberlite/base';
import { type Branch, childIndex, depthMax, headOf, type Leaf, lowerBound, type Node } from './b-tree.ts';

/** The map that a cursor reads. */
interface CursorSource<V> {
  tree(): Node<V>;
  /** Increases whenever a cursor's position may have become invalid. */
  readonly moves: number;
}

/**
 * A position in a map. `key` is undefined past the end. Used as `for (const at = map.ascend(low); at.key !== undefined
 * && at.key < high; at.next())`. It stays valid if the map changes: it continues after its key in the map's current
 * entries.
 */
export class MapCursor<V> {
  key: string | undefined;
  private held: V | undefined;
  private readonly map: CursorSource<V>;
  private moves = 0;
  private branches: Branch<V>[] = [];
  private places: number[] = [];
  private node!: Leaf<V>;
  private place = 0;
  private readonly up: boolean;

  constructor(map: CursorSource<V>, bound: string | undefined, up: boolean) {
    this.map = map;
    this.up = up;
    this.seek(bound);
  }

  /** The value at the cursor, which must not be past the end. */
  get value(): V {
    assert(this.key !== undefined, 'a cursor past the end has no value');
    return this.held as V;
  }

  next(): void {
    assert(this.key !== undefined, 'a cursor past the end does not move');
    if (this.moves !== this.map.moves) {
      // Appending a zero byte gives the next possible key.
      this.seek(this.up ? `${this.key}\u0000` : this.key);
      return;
    }
    this.place += this.up ? 1 : -1;
    this.settle();
  }

  /** Ascending, seeks the first key at or above `bound`. Descending, the last key below it. Undefined: no bound. */
  private seek(bound: string | undefined): void {
    const head = bound === undefined ? 0 : headOf(bound);
    let node = this.map.tree();
    this.moves = this.map.moves;
    this.branches = [];
    this.places = [];
    for (let depth = 0; depth < depthMax && !node.leaf; depth++) {
      const i = bound === undefined ? node.children.length - 1 : childIndex(node, head, bound);
      this.branches.push(node);
      this.places.push(i);
      node = node.children[i] as Node<V>;
    }
    assert(node.leaf, 'the tree exceeds the maximum depth');
    this.node = node;
    const at = bound === undefined ? node.keys.length : lowerBound(node, head, bound);
    this.place = this.up ? at : at - 1;
    this.settle();
  }

  /** Reads the entry at the current position, which may be in a neighbouring leaf. */
  private settle(): void {
    if ((this.place < 0 || this.place >= this.node.keys.length) && !this.nextLeaf()) {
      this.key = undefined;
      this.held = undefined;
      return;
    }
    this.key = this.node.keys[this.place];
    this.held = this.node.values[this.place];
    assert(this.key !== undefined, 'only the root may be an empty leaf');
  }

  /** Moves to the neighbouring leaf. Returns false if there is none. */
  private nextLeaf(): boolean {
    const step = this.up ? 1 : -1;
    let level = this.branches.length - 1;
    while (level >= 0) {
      const i = (this.places[level] as number) + step;
      if (i >= 0 && i < (this.branches[level] as Branch<V>).children.length) break;
      level--;
    }
    if (level < 0) return false;
    this.places[level] = (this.places[level] as number) + step;
    for (; level < this.branches.length; level++) {
      const child = (this.branches[level] as Branch<V>).children[this.places[level] as number] as Node<V>;
      if (child.leaf) {
        this.node = child;
        this.place = this.up ? 0 : child.keys.length - 1;
        return true;
      }
      this.branches[level + 1] = child;
      this.places[level + 1] = this.up ? 0 : child.children.length - 1;
    }
    return assert(false, 'under a branch there are leaves') as never;
  }
}

import { assert } from '@kimberlite/base';
import {
  Branch,
  childIndex,
  depthMax,
  editable,
  floorNear,
  rebalanceChild,
  headOf,
  isAt,
  Leaf,
  lowerBound,
  newOwner,
  type Node,
  nodeMaxDefault,
  type Owner,
  removeEntry,
  splitChild,
  withEntry,
  withValue,
} from './b-tree.ts';
import { MapCursor } from './map-cursor.ts';

// A persistent ordered map whose newest version is almost as cheap to change as a mutable tree. The newest version
// takes over its predecessor's tree. The predecessor keeps an undo list, and rebuilds its own tree only if it is read,
// which is rare (Baker, "Shallow Binding in Lisp 1.5", 1978).

/**
 * An ownership token for one batch of commands. A map that was created under this token is changed in place by later
 * writes with the same token. Stop using the token once any of those maps is visible outside the batch.
 */
export interface Edit {
  /**
   * The line of states to which the edit belongs (see `branchOf`). Maps of another branch are copied on write instead
   * of giving up their trees, so they stay cheap to read.
   */
  readonly branch: number;
  /** The versions whose trees this edit took over. Its changes are recorded in their undo lists. */
  readonly before: Version[];
  /** Makes byte maps copy the pages they change, instead of logging every record that they replace. */
  copiesPages: boolean;
}

interface Version {
  /** Called when the next version is complete. */
  settle?(): void;
  /** Called when the next version is discarded. */
  reinstate(): void;
}

/**
 * The `Edit.branch` of a fork, the primary's private draft for running mutations. Such an edit changes nothing that it
 * shares with the real state, so it can be abandoned at any point.
 */
export const forkBranch = -1;

export const newEdit = (branch = 0): Edit => ({ branch, before: [], copiesPages: false });

/**
 * Ends an edit whose maps are kept. The new maps stop referring to their predecessors' undo lists, which hold the
 * replaced values. Without that, a table that is emptied and never written again would keep its last rows in memory.
 */
export function endEdit({ before }: Edit): void {
  // Empty the list with `pop`, because setting its length takes a slower call into V8's runtime.
  while (before.length > 0) before.pop()?.settle?.();
}

/** Discards an edit's maps. Their predecessors take their trees back now, so that the discarded changes are freed. */
export function dropEdit({ before }: Edit): void {
  for (const version of before) version.reinstate();
  before.length = 0;
}

/** The values that a newer version replaced, newest last. Undefined means that the key was absent. */
interface Undo<V> {
  readonly keys: string[];
  readonly values: (V | undefined)[];
}

/**
 * A chain of undo lists ends once it has more changes than the map has entries, but not before it has this many. The
 * version at its end keeps a tree of its own.
 */
const undoneMin = 1_024;

/** A persistent ordered map from byte strings to values. */
export class OrderedMap<V> {
  /** Null if a newer version took the tree. `newer` and `undo` are then set. */
  private root: Node<V> | null;
  private count: number;
  private readonly edit: Edit | null;
  private readonly branch: number;
  /** Marks the nodes that no other map shares. Null if all may be shared; the next change then creates a new owner. */
  private owner: Owner | null = null;
  private newer: OrderedMap<V> | null = null;
  private undo: Undo<V> | null = null;
  /** The predecessor's `undo`, while changes must be recorded in it. */
  private former: Undo<V> | null = null;
  /** Changes since the last version that kept its tree. */
  private undone = 0;
  /** Increases whenever a cursor's position may have become invalid. */
  moves = 0;

  private constructor(root: Node<V>, count: number, edit: Edit | null, branch = 0) {
    this.root = root;
    this.count = count;
    this.edit = edit;
    this.branch = edit?.branch ?? branch;
  }

  static empty<V>(nodeMax = nodeMaxDefault): OrderedMap<V> {
    const owner = newOwner(nodeMax);
    return new OrderedMap<V>(new Leaf(owner, owner, [], [], []), 0, null);
  }

  get size(): number {
    return this.count;
  }

  /** The tree, for reading only. */
  tree(): Node<V> {
    return this.root ?? this.recall();
  }

  get(key: string): V | undefined {
    const head = headOf(key);
    let node = this.root ?? this.recall();
    for (let depth = 0; depth < depthMax; depth++) {
      if (node.leaf) {
        const at = lowerBound(node, head, key);
        return isAt(node, at, head, key) ? node.values[at] : undefined;
      }
      node = node.children[childIndex(node, head, key)] as Node<V>;
    }
    return assert(false, 'the tree exceeds the maximum depth') as never;
  }

  /** The value of the greatest key that is at most `key`. There must be one. */
  floor(key: string): V {
    const head = headOf(key);
    let node = this.root ?? this.recall();
    // How far the key is between the node's bounds, from 0 to 1, or -1 if that is unknown.
    let share = -1;
    for (let depth = 0; depth < depthMax && !node.leaf; depth++) {
      const { heads } = node;
      const i = childIndex(node, head, key);
      const span = i > 0 && i + 1 < heads.length ? (heads[i + 1] as number) - (heads[i] as number) : 0;
      share = span > 0 ? (head - (heads[i] as number)) / span : -1;
      node = node.children[i] as Node<V>;
    }
    assert(node.leaf, 'the tree exceeds the maximum depth');
    const { values } = node;
    const guess = (share * values.length) | 0;
    if (guess >= 0 && guess < values.length) {
      // Try the slot that interpolation predicts, which works for evenly spread keys such as serial or random ids. The
      // CPU cache misses for that value and its head overlap, whereas those of a binary search follow one another.
      const guessed = values[guess];
      const near = guessed === undefined ? -1 : floorNear(node, head, guess);
      if (near >= 0) return values[near] as V;
    }
    const above = lowerBound(node, head, key);
    const at = isAt(node, above, head, key) ? above : above - 1;
    return at < 0 ? this.descend(key).value : (values[at] as V);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** The map with `key` set. With an edit token, a map that the token's holder made is changed in place. */
  set(key: string, value: V, edit: Edit | null = null): OrderedMap<V> {
    assert(value !== undefined, 'undefined stands for no entry');
    const map = this.changeable(edit);
    map.put(key, value);
    if (edit === null) this.settle();
    return map;
  }

  /** The map without `key`; the same map when there is none. */
  delete(key: string, edit: Edit | null = null): OrderedMap<V> {
    const value = this.get(key);
    if (value === undefined) return this;
    const map = this.changeable(edit);
    map.remove(key, value);
    if (edit === null) this.settle();
    return map;
  }

  /** A copy for tentative changes. This map keeps its tree, so it stays cheap to read and to change. */
  apart(edit: Edit): OrderedMap<V> {
    const map = new OrderedMap(this.tree(), this.count, edit);
    this.owner = null;
    return map;
  }

  /** A cursor on the first key at or above `from`. */
  ascend(from = ''): MapCursor<V> {
    return new MapCursor(this, from, true);
  }

  /** A descending cursor on the last key below `before`, or on the last key if `before` is undefined. */
  descend(before?: string): MapCursor<V> {
    return new MapCursor(this, before, false);
  }

  reinstate(): void {
    this.tree();
  }

  /** Stops recording the next version's changes, because it is complete or this version has its own tree again. */
  settle(): void {
    if (this.newer !== null) this.newer.former = null;
  }

  /** A map that may be changed in place: this one, if `edit` made it, or the next version. */
  private changeable(edit: Edit | null): OrderedMap<V> {
    const map = edit !== null && this.edit === edit ? this : this.next(edit);
    map.root ??= map.recall();
    map.owner ??= newOwner(map.root.owner.nodeMax);
    return map;
  }

  private next(edit: Edit | null): OrderedMap<V> {
    const root = this.tree();
    // Decide whether this version keeps its tree, which the next one then copies on write. It does if the edit is of
    // another branch, or if the tree is a single leaf, which is cheaper to copy than to undo. It also does after many
    // changes, to end the chain of undo lists: one retained old version would otherwise keep every later value alive.
    const isKept = edit !== null && edit.branch !== this.branch;
    if (root.leaf || isKept || this.undone > Math.max(undoneMin, this.count)) {
      this.owner = null;
      return new OrderedMap(root, this.count, edit, this.branch);
    }
    const next = new OrderedMap(root, this.count, edit, this.branch);
    next.owner = this.owner;
    next.former = { keys: [], values: [] };
    next.undone = this.undone;
    edit?.before.push(this);
    this.owner = null;
    this.root = null;
    this.newer = next;
    this.undo = next.former;
    this.moves += 1;
    return next;
  }

  /** Rebuilds this version's tree by undoing changes in that of the nearest newer version that has one. */
  private recall(): Node<V> {
    const between: OrderedMap<V>[] = [this];
    let { newer: newest } = this;
    for (; newest !== null && newest.root === null; newest = newest.newer) between.push(newest);
    assert(newest?.root != null, 'a version without a tree links to a newer version with one');
    newest.owner = null;
    const old = new OrderedMap(newest.root, newest.count, null);
    old.owner = newOwner(newest.root.owner.nodeMax);
    for (const version of between.reverse()) old.takeBack(version.undo as Undo<V>);
    this.settle();
    this.root = old.root;
    this.owner = old.owner;
    this.newer = null;
    this.undo = null;
    return old.root as Node<V>;
  }

  private drop(key: string): void {
    const value = this.get(key);
    if (value !== undefined) this.remove(key, value);
  }

  private takeBack({ keys, values }: Undo<V>): void {
    for (let i = keys.length - 1; i >= 0; i--) {
      const [key, value] = [keys[i] as string, values[i]];
      if (value === undefined) this.drop(key);
      else this.put(key, value);
    }
  }

  /** Records the replaced value for the predecessor. */
  private note(key: string, value: V | undefined): void {
    this.moves += 1;
    if (this.former === null) return;
    this.former.keys.push(key);
    this.former.values.push(value);
    this.undone += 1;
  }

  private put(key: string, value: V): void {
    const owner = this.owner as Owner;
    const head = headOf(key);
    let node = this.nonFullRoot(key, owner);
    // The current node's parent, or null at the root.
    let parent: Branch<V> | null = null;
    let place = 0;
    for (let depth = 0; depth < depthMax; depth++) {
      if (node.leaf) {
        const at = lowerBound(node, head, key);
        const found = isAt(node, at, head, key);
        this.note(key, found ? node.values[at] : undefined);
        const leaf = found ? withValue(node, at, value, owner) : withEntry(node, at, key, value, owner);
        if (parent === null) this.root = leaf;
        else parent.children[place] = leaf;
        if (!found) this.count += 1;
        return;
      }
      place = childIndex(node, head, key);
      let child = node.children[place] as Node<V>;
      if (child.keys.length >= owner.nodeMax) {
        node.children[place] = editable(child, owner);
        splitChild(node, place, key, owner);
        place = childIndex(node, head, key);
        child = node.children[place] as Node<V>;
      }
      parent = node;
      // Do not copy a leaf here. `withValue` and `withEntry` copy it as they change it.
      node = child.leaf ? child : editable(child, owner);
      parent.children[place] = node;
    }
    assert(false, 'the tree exceeds the maximum depth');
  }

  /** The root, split first if it is full. If it is a branch, it is editable. */
  private nonFullRoot(key: string, owner: Owner): Node<V> {
    const root = this.root as Node<V>;
    if (root.leaf && root.keys.length < owner.nodeMax) return root;
    const own = editable(root, owner);
    this.root = own;
    if (own.keys.length < owner.nodeMax) return own;
    const grown = new Branch(owner, owner, [''], [headOf('')], [own]);
    splitChild(grown, 0, key, owner);
    this.root = grown;
    return grown;
  }

  /** Removes an entry, which must exist. */
  private remove(key: string, value: V): void {
    this.note(key, value);
    const owner = this.owner as Owner;
    const head = headOf(key);
    let root = editable(this.root as Node<V>, owner);
    let node = root;
    for (let depth = 0; depth < depthMax; depth++) {
      if (node.leaf) {
        removeEntry(node, lowerBound(node, head, key), key, owner);
        if (!root.leaf && root.children.length === 1) root = root.children[0] as Node<V>;
        this.root = root;
        this.count -= 1;
        return;
      }
      let i = childIndex(node, head, key);
      if ((node.children[i] as Node<V>).keys.length <= owner.nodeMax >> 2 && node.children.length > 1) {
        rebalanceChild(node, i, owner);
        i = childIndex(node, head, key);
      }
      const child = editable(node.children[i] as Node<V>, owner);
      node.children[i] = child;
      node = child;
    }
    assert(false, 'the tree exceeds the maximum depth');
  }
}

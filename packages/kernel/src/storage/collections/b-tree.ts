import { assert } from '@kimberlite/base';

// The nodes of an ordered map: a B+tree with string keys, ordered by `<`. The kernel's keys have one code unit per
// byte, so this is byte order. Only a node's owner changes it in place; other maps copy it first.

/** Identity of the one map that may change a node in place. */
export interface Owner {
  /** Maximum entries of a leaf or children of a branch. All owners in one tree have the same. */
  readonly nodeMax: number;
}

export const newOwner = (nodeMax: number): Owner => ({ nodeMax });

/** Keeps a copied node within a few cache lines. */
export const nodeMaxDefault = 48;
/** Maximum levels of a tree: far more than 2^53 entries need, even at minimum fill. */
export const depthMax = 32;

// Nodes are instances of classes, not literals. V8 allocates all objects of a literal in the old generation once most
// of them have survived. Short-lived copies would then keep their values alive until a full collection.

export class Leaf<V> {
  owner: Owner;
  /** The owner of `keys` and `heads`. Copies of a node share both arrays until an entry is added or removed. */
  keysOwner: Owner;
  readonly leaf = true;
  keys: string[];
  /** For each key, its start as a number (see `headOf`), which is faster to compare. */
  heads: number[];
  values: V[];

  constructor(owner: Owner, keysOwner: Owner, keys: string[], heads: number[], values: V[]) {
    this.owner = owner;
    this.keysOwner = keysOwner;
    this.keys = keys;
    this.heads = heads;
    this.values = values;
  }
}

export class Branch<V> {
  owner: Owner;
  keysOwner: Owner;
  readonly leaf = false;
  /** keys[i] is at most every key under children[i] and above every key under children[i - 1]; keys[0] is unused. */
  keys: string[];
  heads: number[];
  children: Node<V>[];

  constructor(owner: Owner, keysOwner: Owner, keys: string[], heads: number[], children: Node<V>[]) {
    this.owner = owner;
    this.keysOwner = keysOwner;
    this.keys = keys;
    this.heads = heads;
    this.children = children;
  }
}

export type Node<V> = Leaf<V> | Branch<V>;

const two32 = 0x1_0000_0000;

/**
 * A key's head is a number that sorts like the start of the key. The first int of a composite key gives its whole part,
 * and later ints, up to `headIntsMax` in all, add a fraction. That fraction is in the middle of its range when the int
 * equals `fractionScale`.
 */
const headIntsMax = 4;
const fractionScale = 4_096;

/** Four bytes of a key, padded with zeros. */
function wordAt(key: string, at: number): number {
  if (at + 4 <= key.length)
    return (
      (key.charCodeAt(at) << 24) |
      (key.charCodeAt(at + 1) << 16) |
      (key.charCodeAt(at + 2) << 8) |
      key.charCodeAt(at + 3)
    );
  let word = 0;
  for (let i = at; i < at + 4; i++) word = (word << 8) | (i < key.length ? key.charCodeAt(i) : 0);
  return word;
}

function headFrom(key: string, at: number): number {
  const high = wordAt(key, at) ^ 0x80000000;
  const head = high * two32 + (wordAt(key, at + 4) >>> 0);
  const next = at + 8;
  if (high !== 0 || next >= key.length || next === 8 * headIntsMax) return head;
  // If the rest of the key is text or a negative int, map it to a fraction below 0.5.
  if (key.charCodeAt(next) < 0x80) return head + wordAt(key, next) / two32;
  // Map the non-negative rest of the key to a fraction from 0.5 to 1. Each operation is monotonic even with rounding,
  // so key order is never reversed.
  return head + (1 - fractionScale / 2 / (headFrom(key, next) + fractionScale));
}

/**
 * The start of a key as a number that never reverses key order. A search compares these numbers, which avoids a cache
 * miss per string. The head of an int key within 2^53 is the int itself. Many composite keys share a small first int,
 * so the rest adds a fraction. Keys with equal heads are compared as strings.
 */
export const headOf = (key: string): number => headFrom(key, 0);

/** First index whose key is at least `key`. */
export function lowerBound({ keys, heads }: Node<unknown>, head: number, key: string): number {
  let low = 0;
  let high = heads.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = heads[middle] as number;
    if (other === head) {
      // Equal heads nearly always mean equal keys, and testing equality is faster than ordering.
      const same = keys[middle] as string;
      if (same === key) return middle;
      if (same < key) low = middle + 1;
      else high = middle;
    } else if (other < head) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The most entries that `floorNear` steps through from its guess: about one CPU cache line of `heads`. */
const guessStepsMax = 6;

/** The index of the last key below a key with this head, if the heads near `guess` show it. Otherwise -1. */
export function floorNear({ heads }: Node<unknown>, head: number, guess: number): number {
  for (let step = 0, at = guess; step < guessStepsMax && at >= 0; step++) {
    if ((heads[at] as number) >= head) at--;
    else if (at + 1 === heads.length || (heads[at + 1] as number) > head) return at;
    else at++;
  }
  return -1;
}

/** Whether `key` is at index `at`. Compares the heads first, which rules out most absent keys cheaply. */
export const isAt = ({ keys, heads }: Node<unknown>, at: number, head: number, key: string): boolean =>
  at < heads.length && heads[at] === head && keys[at] === key;

/** Index of the child that would hold `key`. */
export function childIndex({ keys, heads }: Branch<unknown>, head: number, key: string): number {
  let low = 1;
  let high = heads.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = heads[middle] as number;
    if (other < head || (other === head && (keys[middle] as string) <= key)) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** The node, or a copy of it, whose values or children `owner` may change. */
export function editable<V>(node: Node<V>, owner: Owner): Node<V> {
  if (node.owner === owner) return node;
  const { keysOwner, keys, heads } = node;
  return node.leaf
    ? new Leaf(owner, keysOwner, keys, heads, node.values.slice())
    : new Branch(owner, keysOwner, keys, heads, node.children.slice());
}

/** Copies an editable node's keys if they are shared. Call it before adding or removing entries. */
export function ownKeys(node: Node<unknown>, owner: Owner): void {
  if (node.keysOwner === owner) return;
  node.keys = node.keys.slice();
  node.heads = node.heads.slice();
  node.keysOwner = owner;
}

/** Inserts a child after child `i` of an editable branch that is not full. */
function insertChild<V>(parent: Branch<V>, i: number, key: string, child: Node<V>, owner: Owner): void {
  assert(parent.keys.length < owner.nodeMax, 'a branch was split before it is full');
  ownKeys(parent, owner);
  parent.keys.splice(i + 1, 0, key);
  parent.heads.splice(i + 1, 0, headOf(key));
  parent.children.splice(i + 1, 0, child);
}

/** Moves the entries from `at` on into a new right neighbour. `node` is editable. */
function splitAt<V>(node: Node<V>, at: number, owner: Owner): Node<V> {
  const [keys, heads] = [node.keys.slice(at), node.heads.slice(at)];
  node.keys = node.keys.slice(0, at);
  node.heads = node.heads.slice(0, at);
  node.keysOwner = owner;
  if (node.leaf) return new Leaf(owner, owner, keys, heads, node.values.splice(at));
  assert(at > 0 && keys.length > 0, 'a branch splits into two non-empty halves');
  return new Branch(owner, owner, keys, heads, node.children.splice(at));
}

/** Splits the full, editable child `i` of an editable branch. An append at the right edge keeps the left leaf full. */
export function splitChild<V>(parent: Branch<V>, i: number, key: string, owner: Owner): void {
  const child = parent.children[i] as Node<V>;
  const last = child.keys[child.keys.length - 1] as string;
  const append = child.leaf && i === parent.children.length - 1 && key > last;
  const right = splitAt(child, append ? child.keys.length : owner.nodeMax >> 1, owner);
  insertChild(parent, i, append ? key : (right.keys[0] as string), right, owner);
}

/** Appends the entries of `right` to its editable neighbour `left`. `separator` is the parent's key between them. */
function append<V>(left: Node<V>, right: Node<V>, separator: string, owner: Owner): void {
  ownKeys(left, owner);
  for (let k = 0; k < right.keys.length; k++) {
    const key = k === 0 && !right.leaf ? separator : (right.keys[k] as string);
    left.keys.push(key);
    left.heads.push(headOf(key));
  }
  if (left.leaf && right.leaf) {
    for (let k = 0; k < right.values.length; k++) left.values.push(right.values[k] as V);
  } else if (!left.leaf && !right.leaf) {
    for (let k = 0; k < right.children.length; k++) left.children.push(right.children[k] as Node<V>);
  } else assert(false, 'neighbours are of one level');
}

/** Merges the underfull child `i` of an editable branch with a neighbour, or shares their entries evenly. */
export function rebalanceChild<V>(parent: Branch<V>, i: number, owner: Owner): void {
  const at = i > 0 ? i - 1 : i;
  const left = editable(parent.children[at] as Node<V>, owner);
  append(left, parent.children[at + 1] as Node<V>, parent.keys[at + 1] as string, owner);
  parent.children[at] = left;
  ownKeys(parent, owner);
  if (left.keys.length <= owner.nodeMax) {
    parent.keys.splice(at + 1, 1);
    parent.heads.splice(at + 1, 1);
    parent.children.splice(at + 1, 1);
    return;
  }
  const half = splitAt(left, left.keys.length >> 1, owner);
  parent.keys[at + 1] = half.keys[0] as string;
  parent.heads[at + 1] = half.heads[0] as number;
  parent.children[at + 1] = half;
}

/** Sets the value at index `at`. Returns a copy unless `owner` owns the leaf. */
export function withValue<V>(leaf: Leaf<V>, at: number, value: V, owner: Owner): Leaf<V> {
  const own = editable(leaf, owner);
  assert(own.leaf, 'a copy of a leaf is a leaf');
  own.values[at] = value;
  return own;
}

/** Inserts an entry at index `at`. Returns a copy unless `owner` owns the leaf and its keys. */
export function withEntry<V>(leaf: Leaf<V>, at: number, key: string, value: V, owner: Owner): Leaf<V> {
  assert(leaf.keys.length < owner.nodeMax, 'a leaf was split before it is full');
  const head = headOf(key);
  if (leaf.owner === owner && leaf.keysOwner === owner) {
    insertEntry(leaf, at, key, head, value);
    return leaf;
  }
  const { keys, heads, values } = leaf;
  return new Leaf(
    owner,
    owner,
    keys.toSpliced(at, 0, key),
    heads.toSpliced(at, 0, head),
    values.toSpliced(at, 0, value),
  );
}

/**
 * Inserts an entry into a leaf in place. It shifts the arrays in a loop, which is several times faster than `splice`
 * and allocates no array of removed items.
 */
function insertEntry<V>({ keys, heads, values }: Leaf<V>, at: number, key: string, head: number, value: V): void {
  keys.push(key);
  heads.push(head);
  values.push(value);
  for (let i = keys.length - 1; i > at; i--) {
    keys[i] = keys[i - 1] as string;
    heads[i] = heads[i - 1] as number;
    values[i] = values[i - 1] as V;
  }
  keys[at] = key;
  heads[at] = head;
  values[at] = value;
}

/** Removes the entry with this key from index `at` of an editable leaf. */
export function removeEntry<V>(leaf: Leaf<V>, at: number, key: string, owner: Owner): void {
  assert(leaf.keys[at] === key, 'the key found before is found again');
  ownKeys(leaf, owner);
  const { keys, heads, values } = leaf;
  const last = keys.length - 1;
  for (let i = at; i < last; i++) {
    keys[i] = keys[i + 1] as string;
    heads[i] = heads[i + 1] as number;
    values[i] = values[i + 1] as V;
  }
  keys.pop();
  heads.pop();
  values.pop();
}

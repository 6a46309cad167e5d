import { type Checksum, encodeLinks, FixedReader } from '@kimberlite/base';
import {
  compareKey,
  compareRecords,
  isAbsentAt,
  keyAt,
  keyLengthAt,
  keyOffset,
  recordBytes,
  valueAt,
  valueLengthBytes,
  writeByteString,
} from '@kimberlite/language/packed';

// The segments of a map: a prolly tree, whose levels are each cut from the left by `endsNode`. Payloads, big-endian, in
// key order:
//   leaf:   records, as in language/src/packed/record.ts
//   branch: for each link, length u16 · the child's bound
// Replicas compare these bytes, so a change to any constant or rule here needs a protocol version.

/** A branch's entry. */
export interface Child {
  readonly name: Checksum;
  /** The least key above all of the child's: its last key and a zero byte. */
  readonly bound: string;
}

/** The two counts of links that begin every segment. */
export const countsBytes = 4;
const nameBytes = 16;

const nodeWeightMin = 6_144;
export const nodeWeightMax = 16_384;
/** The least that an entry counts towards its node's size (its weight). This limits a node to 256 entries. */
const entryWeightMin = 64;
/** Once a node has reached `nodeWeightMin`, it ends on average after this much further weight. */
const cutWeight = 4_096;

export const recordWeight = (sizeBytes: number): number => Math.max(entryWeightMin, sizeBytes + 8);
/**
 * What a child counts towards the size of its parent. It is always below `nodeWeightMin`, so one child cannot fill a
 * branch, and each level has fewer nodes than the one below.
 */
export const childWeight = ({ bound }: Child): number =>
  Math.min(cutWeight, Math.max(entryWeightMin, nameBytes + keyOffset + bound.length));

/**
 * Hashes a key to decide node boundaries: FNV-1a with a final mix. The height is mixed in so that each level of the
 * tree gets independent boundaries.
 */
function hashKey(data: DataView, at: number, height: number): number {
  let hash = 0x811c9dc5 ^ (height << 8);
  const end = at + keyOffset + keyLengthAt(data, at);
  for (let i = at + keyOffset; i < end; i++) hash = Math.imul(hash ^ data.getUint8(i), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}

/** Whether a node ends with the entry whose key is at `at`. `nodeWeight` includes that entry's `weight`. */
export function endsNode(nodeWeight: number, weight: number, data: DataView, at: number, height: number): boolean {
  if (nodeWeight < nodeWeightMin) return false;
  if (nodeWeight >= nodeWeightMax || weight >= nodeWeightMin) return true;
  // End the node with a probability that grows with the entry's weight, but is at most a half. If it could be certain,
  // entries of equal size would be cut at fixed counts, and one insert would move all later boundaries.
  return (hashKey(data, at, height) & (cutWeight - 1)) < Math.min(weight, cutWeight / 2);
}

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Writes a key as a record begins, and returns the offset after it. */
export function writeKey(data: DataView, at: number, key: string): number {
  data.setUint16(at, key.length);
  return writeByteString(data, at + keyOffset, key);
}

export function encodeBranch(children: readonly Child[], height: number): Uint8Array {
  const names = children.map(({ name }) => name);
  const links = encodeLinks(height === 1 ? { branches: [], leaves: names } : { branches: names, leaves: [] });
  const bytes = new Uint8Array(children.reduce((sum, { bound }) => sum + keyOffset + bound.length, links.length));
  bytes.set(links);
  const data = viewOf(bytes);
  let at = links.length;
  for (const { bound } of children) at = writeKey(data, at, bound);
  return bytes;
}

/** The records of a leaf or the bounds of a branch, in ascending order. */
export interface Entries {
  readonly data: DataView;
  readonly offsets: readonly number[];
}

/** The number of entries below `key`. Undefined is above all keys. */
export function countBelow({ data, offsets }: Entries, key: string | undefined): number {
  let low = 0;
  let high = offsets.length;
  if (key === undefined) return high;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compareKey(data, offsets[middle] as number, key, 0) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function ifAscending(data: DataView, offsets: readonly number[]): Entries | null {
  for (let i = 1; i < offsets.length; i++)
    if (compareRecords(data, offsets[i - 1] as number, data, offsets[i] as number) >= 0) return null;
  return offsets.length === 0 || offsets.length > nodeWeightMax / entryWeightMin ? null : { data, offsets };
}

/** Parses a leaf segment, or returns null if it is malformed. The result refers to `bytes` without copying them. */
export function parseLeaf(bytes: Uint8Array): Entries | null {
  const [data, { length }] = [viewOf(bytes), bytes];
  if (length < countsBytes || data.getInt32(0) !== 0) return null;
  const offsets: number[] = [];
  let at = countsBytes;
  for (; at + keyOffset <= length; at += recordBytes(data, at)) {
    const from = valueAt(data, at);
    if (isAbsentAt(data, at) || from > length || data.getInt32(from - valueLengthBytes) < 0) return null;
    offsets.push(at);
  }
  return at === length ? ifAscending(data, offsets) : null;
}

/** Parses a branch segment, or returns null if it is malformed. The result has its own copy of `bytes`. */
export function parseBranch(bytes: Uint8Array, height: number): Entries | null {
  const [data, { length }] = [viewOf(new Uint8Array(bytes)), bytes];
  if (length < countsBytes || data.getUint16(height === 1 ? 0 : 2) !== 0) return null;
  const count = data.getUint16(height === 1 ? 2 : 0, true);
  const offsets: number[] = [];
  let at = countsBytes + count * nameBytes;
  for (; at + keyOffset <= length; at += keyOffset + keyLengthAt(data, at)) {
    if (data.getUint16(at) !== keyLengthAt(data, at)) return null;
    offsets.push(at);
  }
  return at === length && offsets.length === count ? ifAscending(data, offsets) : null;
}

export const boundAt = ({ data, offsets }: Entries, index: number): string => keyAt(data, offsets[index] as number);

export function childAt(branch: Entries, index: number): Child {
  const name = new FixedReader(new Uint8Array(branch.data.buffer, countsBytes + index * nameBytes, nameBytes)).hex128();
  return { name: name as Checksum, bound: boundAt(branch, index) };
}

import { type Lanes, nameLengthMax } from '@kimberlite/language';
import { Digest, PackedWriter, valueLengthBytes, writeByteString, zeroDigest } from '@kimberlite/language/packed';
import { rowSeed } from '../rows/entry-hash.ts';
import { isValidDifference, restoreRow, rowEnd } from '../storage/pages/row-difference.ts';
import {
  changeEnd,
  type FilledBlock,
  hasDifference,
  keyEnd,
  keyStart,
  opAt,
  type Origin,
  positionAt,
  sessionAt,
  type Shape,
  shapeAt,
  timestampAt,
} from './change-chunk.ts';

// The hashes of a log's changes form a chain, so the newest link stands for all of them in the state hash.

/**
 * A reused buffer for the input of one link of the hash chain: the previous link, four i64, three hashes and the
 * table's name. The hash function needs the 16 spare bytes at the end.
 */
const linked = new DataView(new ArrayBuffer(96 + nameLengthMax + 16));
/** The name that is in `linked`. */
let linkedTable = '';

function setLanes(at: number, { a, b, c, d }: Lanes): void {
  linked.setInt32(at, a);
  linked.setInt32(at + 4, b);
  linked.setInt32(at + 8, c);
  linked.setInt32(at + 12, d);
}

function setInt64(at: number, value: number): void {
  linked.setInt32(at, Math.floor(value / 0x1_0000_0000));
  linked.setInt32(at + 4, value | 0);
}

/** Advances `link` by one change, whose rows have the hashes `before` and `after`. */
export function linkChange(link: Digest, origin: Origin, { table, hash }: Shape, before: Lanes, after: Lanes): void {
  setLanes(0, link);
  setInt64(16, origin.position);
  setInt64(24, origin.op);
  setInt64(32, origin.timestamp);
  setInt64(40, origin.session);
  setLanes(48, hash);
  setLanes(64, before);
  setLanes(80, after);
  if (table !== linkedTable) writeByteString(linked, 96, table);
  linkedTable = table;
  link.hash(zeroDigest, linked, 0, 96 + table.length);
}

const row = new PackedWriter();
const beforeHash = new Digest();
const afterHash = new Digest();
const origin = { position: 0, op: 0, timestamp: 0, session: 0 };

/** Hashes the row at `rowAt` of the change at `at`. */
function hashRow(out: Digest, seed: Lanes, data: DataView, at: number, rowAt: number): Lanes {
  if (data.getInt32(rowAt) === 0) return zeroDigest;
  row.reset().range(data, keyStart(at), keyEnd(data, at));
  if (rowAt === keyEnd(data, at) && hasDifference(data, at)) {
    const { memory, from, to } = restoreRow(data, rowAt, 0);
    row.range(memory.data, from - valueLengthBytes, to);
  } else row.range(data, rowAt, rowEnd(data, rowAt));
  row.hash(out, seed);
  return out;
}

/** Recomputes a log's hash chain from its stored changes, hashing each row again. */
export class Relinker {
  readonly link: Digest;
  private readonly tenantId: number;
  private shapes: readonly Shape[] = [];
  private seeds: Lanes[] = [];

  constructor(tenantId: number, { a, b, c, d }: Lanes) {
    this.tenantId = tenantId;
    this.link = new Digest(a, b, c, d);
  }

  change(shapes: readonly Shape[], data: DataView, at: number): void {
    if (shapes !== this.shapes) [this.shapes, this.seeds] = [shapes, []];
    const index = shapeAt(data, at);
    const shape = shapes[index] as Shape;
    const seed = (this.seeds[index] ??= rowSeed(this.tenantId, shape.table));
    origin.position = positionAt(data, at);
    origin.op = opAt(data, at);
    origin.timestamp = timestampAt(data, at);
    origin.session = sessionAt(data, at);
    const beforeAt = keyEnd(data, at);
    const before = hashRow(beforeHash, seed, data, at, beforeAt);
    linkChange(this.link, origin, shape, before, hashRow(afterHash, seed, data, at, rowEnd(data, beforeAt)));
  }

  /** Returns false if the block does not consist of whole changes with these shapes. */
  block(shapes: readonly Shape[], filled: FilledBlock): boolean {
    const { data } = filled.block;
    for (let at = 0; at < filled.length; at = changeEnd(data, at)) {
      if (!isWithin(filled, at) || shapeAt(data, at) >= shapes.length) return false;
      this.change(shapes, data, at);
    }
    return true;
  }
}

function isWithin({ block: { data }, length }: FilledBlock, at: number): boolean {
  if (keyStart(at) > length) return false;
  const beforeAt = keyEnd(data, at);
  const lastLengthAt = length - valueLengthBytes;
  if (beforeAt > lastLengthAt || rowEnd(data, beforeAt) > lastLengthAt || changeEnd(data, at) > length) return false;
  return !hasDifference(data, at) || isValidDifference(data, beforeAt);
}

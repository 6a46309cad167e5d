import { columnsMax, isName, type RowCommand } from '@kimberlite/kernel';
import { ByteReader } from './byte-reader.ts';
import { encodeNames, isNameList, isSelectable, readNames } from './name-lists.ts';
import { ParseCache } from './parse-cache.ts';
import type { SlabWriter } from './slab-writer.ts';

// A shape is what calls have in common apart from their values. It is encoded as a kind byte and three lists of names: the
// table alone, `names` and `others`.
//
// A compact call starts with a heading: `compactMarker` · length of the shape u16 · tenant id i64 · shape.

/** MessagePack never uses this byte, so it distinguishes a compact body from a MessagePack one. */
export const compactMarker = 0xc1;

export const isCompact = (body: Uint8Array): boolean => body[0] === compactMarker;

/** A kind's index is its byte. */
const kinds = ['Insert', 'Upsert', 'Update', 'Delete', 'Get'] as const;
type Kind = RowCommand['type'] | 'Get';

export interface Shape {
  readonly kind: Kind;
  readonly table: string;
  /** The columns of `row` or `key`, in the order of their cells. */
  readonly names: readonly string[];
  /** The columns of an Update's `set` or a Get's `select`. Otherwise empty. */
  readonly others: readonly string[];
  readonly encoded: Uint8Array;
}

export interface Heading {
  readonly tenantId: number;
  readonly shape: Shape;
}

function isValid(kind: Kind, table: unknown, names: readonly unknown[], others: readonly unknown[]): boolean {
  if (!isName(table) || !isNameList(names, columnsMax, isName)) return false;
  if (kind === 'Update') return isNameList(others, columnsMax, isName);
  return others.length === 0 || (kind === 'Get' && isNameList(others, columnsMax + 2, isSelectable));
}

function parseShape(encoded: Uint8Array): Shape | null {
  const reader = new ByteReader(encoded, 0);
  const kind = kinds[reader.u8()];
  const [table, surplus] = readNames(reader);
  const names = readNames(reader);
  const others = readNames(reader);
  if (!reader.isComplete || kind === undefined || table === undefined || surplus !== undefined) return null;
  return isValid(kind, table, names, others) ? { kind, table, names, others, encoded } : null;
}

const parsedShapes = new ParseCache(parseShape);

/** Bytes of a heading before its shape. */
export const headingFixedBytes = 11;

/** The length of the heading that a compact call starts with. */
export const headingBytes = (call: Uint8Array): number =>
  headingFixedBytes + (((call[1] as number) << 8) | (call[2] as number));

export function writeHeading(writer: SlabWriter, tenantId: number, { encoded }: Shape): void {
  writer.u8(compactMarker);
  writer.u16(encoded.length);
  writer.i64(tenantId);
  writer.raw(encoded);
}

/** Reads and validates what follows the marker. Null if it is malformed. */
export function readHeading(reader: ByteReader): Heading | null {
  const length = reader.u16();
  const tenantId = reader.natural();
  const from = reader.take(length);
  if (reader.failed || tenantId === 0) return null;
  const shape = parsedShapes.get(reader.bytes, from, reader.at);
  return shape === null ? null : { tenantId, shape };
}

/** Tables, and shapes of each, that an encoder remembers. A shape beyond them is only validated again. */
const tablesMax = 256;
const shapesPerTableMax = 16;

const usedShapes = new Map<string, Shape[]>();

function isSameList(known: readonly string[], given: readonly unknown[]): boolean {
  if (known.length !== given.length) return false;
  for (let i = 0; i < known.length; i++) if (known[i] !== given[i]) return false;
  return true;
}

/** The shape of a call to encode. Null if a name is invalid. */
export function shapeOf(kind: Kind, table: string, names: readonly string[], others: readonly string[]): Shape | null {
  const used = usedShapes.get(table) ?? [];
  for (let i = 0; i < used.length; i++) {
    const shape = used[i] as Shape;
    if (shape.kind === kind && isSameList(shape.names, names) && isSameList(shape.others, others)) return shape;
  }
  const own = [...others];
  if (!isValid(kind, table, names, own)) return null;
  const encoded = Uint8Array.from([kinds.indexOf(kind), ...[[table], names, own].flatMap(encodeNames)]);
  const shape = { kind, table, names, others: own, encoded };
  if (used.length === 0 && usedShapes.size === tablesMax) usedShapes.clear();
  usedShapes.set(table, [shape, ...used.slice(0, shapesPerTableMax - 1)]);
  return shape;
}

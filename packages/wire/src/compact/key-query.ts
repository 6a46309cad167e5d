import { PackedFields, type Query, rowOfFields, type Value } from '@kimberlite/kernel';
import { ByteReader } from './byte-reader.ts';
import { checkCells } from './cells.ts';
import { readHeading, type Shape } from './shapes.ts';

/** The query behind `Table.get`. It asks for a second row, which shows that the key is incomplete. */
export function keyQuery(tenantId: number, table: string, key: object, select?: readonly string[]): Query {
  const where = Object.fromEntries(Object.entries(key).map(([column, value]) => [column, { eq: value as Value }]));
  return select === undefined ? { tenantId, table, where, limit: 2 } : { tenantId, table, where, select, limit: 2 };
}

/** A valid `keyQuery` that arrived in compact form. */
export interface CompactGet {
  readonly tenantId: number;
  readonly shape: Shape;
  /** A view of the body. */
  readonly key: PackedFields;
}

interface Views {
  readonly buffer: ArrayBufferLike;
  readonly bytes: Uint8Array;
  readonly data: DataView;
}

let lastViews: Views | undefined;

/** Successive queries share a buffer, and creating a DataView is slow. */
function viewsOf(buffer: ArrayBufferLike): Views {
  if (lastViews?.buffer !== buffer) lastViews = { buffer, bytes: new Uint8Array(buffer), data: new DataView(buffer) };
  return lastViews;
}

/** Reads what `encodeCompactGet` wrote. Null if it is malformed. */
export function readCompactGet(body: Uint8Array): CompactGet | null {
  const reader = new ByteReader(body, 1);
  const heading = readHeading(reader);
  if (heading?.shape.kind !== 'Get') return null;
  const { tenantId, shape } = heading;
  const { bytes, data } = viewsOf(body.buffer);
  const key = new PackedFields(shape.names, bytes, data, body.byteOffset + reader.at);
  checkCells(reader, shape.names.length);
  return reader.isComplete ? { tenantId, shape, key } : null;
}

export function queryOfGet({ tenantId, shape, key }: CompactGet): Query {
  return keyQuery(tenantId, shape.table, rowOfFields(key), shape.others.length === 0 ? undefined : shape.others);
}

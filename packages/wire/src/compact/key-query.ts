import type { Cell, Query, Value } from '@kimberlite/kernel';
import { ByteReader } from './byte-reader.ts';
import { readCell } from './cells.ts';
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
  /** A value for each of the shape's names. */
  readonly values: readonly Cell[];
}

/** Reads what `encodeCompactGet` wrote. Null if it is malformed. */
export function readCompactGet(body: Uint8Array): CompactGet | null {
  const reader = new ByteReader(body, 1);
  const heading = readHeading(reader);
  if (heading?.shape.kind !== 'Get') return null;
  const { tenantId, shape } = heading;
  const values = shape.names.map(() => readCell(reader));
  return reader.isComplete ? { tenantId, shape, values } : null;
}

export function queryOfGet({ tenantId, shape, values }: CompactGet): Query {
  const key = Object.fromEntries(shape.names.map((name, i) => [name, values[i]]));
  return keyQuery(tenantId, shape.table, key, shape.others.length === 0 ? undefined : shape.others);
}

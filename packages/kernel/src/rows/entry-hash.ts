import { assert } from '@kimberlite/base';
import { type Column, entityOverheadBytes, type Lanes } from '@kimberlite/language';
import { Digest, namedKey, PackedWriter, type Plain, scratch } from '@kimberlite/language/packed';

/** Parts of the encoded state, in order. */
export const part = {
  header: 0,
  tenant: 1,
  table: 2,
  index: 3,
  projection: 4,
  row: 5,
  outcome: 6,
  changes: 7,
  revocation: 8,
  move: 9,
} as const;
export type Part = (typeof part)[keyof typeof part];

const columnPlain = (column: Column): Plain => ({
  name: column.name,
  type: column.type,
  nullable: column.nullable,
  default: column.default,
  generated: column.generated,
  values: column.values,
  required: column.required,
  original: column.original,
  rekeyed: column.rekeyed,
});

/** The columns as they are stored with a change. */
export const columnsPlain = (columns: readonly Column[]): Plain => columns.map(columnPlain);

export interface ColumnsHash extends Lanes {
  /** The size of the packed columns. */
  readonly bytes: number;
}

const hashesOfColumns = new WeakMap<readonly Column[], ColumnsHash>();

/** The hash of a table's columns. It is cached, because the list is immutable and every row change needs it. */
export function columnsHash(columns: readonly Column[]): ColumnsHash {
  const known = hashesOfColumns.get(columns);
  if (known !== undefined) return known;
  const sum = new Digest();
  const writer = new PackedWriter(1_024);
  writer.plain(columnsPlain(columns));
  writer.hash(sum, seeds[part.changes] as Digest);
  const { a, b, c, d } = sum;
  const hash = { a, b, c, d, bytes: writer.length };
  hashesOfColumns.set(columns, hash);
  return hash;
}

const seeds: readonly Digest[] = Object.values(part).map((number) => new Digest(number + 1, 0x6b65726e, 0x656c, 1));

/** Hashes an entry other than a row into `out`. Returns the bytes that it counts for. */
export function digestEntity(out: Digest, which: Part, key: string, value: Plain): number {
  assert(which !== part.row, 'rows are hashed with the seed of their table');
  scratch.reset().byteString(key);
  scratch.plain(value);
  scratch.hash(out, seeds[which] as Digest);
  return scratch.length + entityOverheadBytes;
}

/**
 * The seed with which a table's rows are hashed. It is derived from the tenant and the table's name, so each row's hash
 * covers both without repeating them.
 */
export function rowSeed(tenantId: number, table: string): Digest {
  const out = new Digest();
  scratch.reset().byteString(namedKey(tenantId, table));
  scratch.hash(out, seeds[part.row] as Digest);
  return out;
}

/** Sets `out` to the seed with which a tenant's remembered outcomes are hashed from protocol version 2. */
export function outcomeSeed(out: Digest, tenantId: number): Digest {
  const { a, b } = seeds[part.outcome] as Digest;
  out.a = a;
  out.b = ~b;
  out.c = Math.floor(tenantId / 0x1_0000_0000);
  out.d = tenantId | 0;
  return out;
}

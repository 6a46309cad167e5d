import type { TrimmedChannels } from '../changes/trimmed-channels.ts';
import { assert } from '@kimberlite/base';
import type { ChangeLog } from '../changes/change-log.ts';
import { progressPlain } from '../derived/background-build.ts';
import { Digest } from './digest.ts';
import { namedKey } from '../values/key.ts';
import { entityOverheadBytes } from '../limits.ts';
import { PackedWriter, type Plain, type PlainRecord, scratch } from '../codec/packed.ts';
import type { ProjectionState } from '../derived/projection.ts';
import { lineagePlain } from '../restore/lineage.ts';
import { restoredPlain } from '../restore/restore.ts';
import type { IndexState, KernelState, Rate, TableState, TenantState, RememberedOutcome } from './state.ts';
import type { Column, Lanes } from '../values/value.ts';

// Defines the entries of the state. The same (part, key, value) is encoded, hashed and counted.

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

export const headerPlain = (state: KernelState): Plain => ({
  position: state.position,
  op: state.op,
  timestamp: state.timestamp,
  budgetBytes: state.budgetBytes,
  ...(state.accounting > 1 && { accounting: state.accounting }),
  ...(state.restored !== null && { restored: restoredPlain(state.restored) }),
});

const ratePlain = ({ commandsPerSecond, second, commands, alertedSecond }: Rate): Plain => [
  commandsPerSecond,
  second,
  commands,
  alertedSecond,
];

export const tenantPlain = (tenant: TenantState): Plain => ({
  name: tenant.name,
  quotaBytes: tenant.quotaBytes,
  created: tenant.created,
  ...(tenant.lineage && { lineage: lineagePlain(tenant.lineage) }),
  ...(tenant.quotaRows !== null && { quotaRows: tenant.quotaRows }),
  ...(tenant.quotaTables !== null && { quotaTables: tenant.quotaTables }),
  ...(tenant.idempotencyWindow !== null && { idempotencyWindow: tenant.idempotencyWindow }),
  ...(tenant.isFrozen && { frozen: true }),
  ...(tenant.rate && { rate: ratePlain(tenant.rate) }),
  ...(tenant.pause && { pause: [tenant.pause.allUntil, tenant.pause.timersUntil] }),
});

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

export const tablePlain = (table: TableState, columns = columnsPlain(table.columns)): Plain => ({
  tenantId: table.tenantId,
  name: table.name,
  columns,
  key: table.keyPlaces,
  created: table.created,
  lastId: table.lastId ?? undefined,
});

/** A table's constraints are an entry of their own, right after the table's, because that changes with each generated id. */
export const constraintsKey = ({ key }: TableState): string => `${key}c`;

const listsPlain = ({ references, checks }: TableState): PlainRecord => ({
  references: references.map((reference) => ({ ...reference })),
  checks: checks.map((check) => ({ ...check })),
});

/** Undefined if the table has no such entry. */
export function constraintsPlain(table: TableState): Plain | undefined {
  const { references, checks, alteration, lastFailure, replaced } = table;
  if (references.length + checks.length + replaced.length === 0 && alteration === null && lastFailure === null)
    return undefined;
  return {
    ...listsPlain(table),
    ...(lastFailure && { lastFailure: { ...lastFailure } }),
    ...(replaced.length > 0 && { replaced }),
    ...(alteration && {
      alteration: {
        created: alteration.created,
        filled: alteration.filled,
        columns: columnsPlain(alteration.target.columns),
        ...listsPlain(alteration.target),
      },
    }),
  };
}

export const indexPlain = (index: IndexState): Plain => ({
  tenantId: index.tenantId,
  name: index.name,
  table: index.table,
  places: index.places,
  unique: index.unique,
  ignoreCase: index.ignoreCase || undefined,
  folding: index.folding,
  search: index.search || undefined,
  created: index.created,
  ...progressPlain(index),
});

export const projectionPlain = (projection: ProjectionState): Plain => ({
  tenantId: projection.tenantId,
  name: projection.name,
  table: projection.table,
  where: projection.where,
  folding: projection.folding,
  groupBy: projection.groupBy,
  aggregates: projection.aggregates,
  created: projection.created,
  ...progressPlain(projection),
});

export const outcomePlain = (remembered: Omit<RememberedOutcome, 'position'>): Plain => ({
  idempotencyId: remembered.idempotencyId,
  timestamp: remembered.timestamp,
  commandHash: remembered.commandHash,
  // An outcome is plain data, although its interfaces do not declare it.
  outcome: remembered.outcome as unknown as Plain,
});

function trimmedPlain({ others, positions }: TrimmedChannels): Plain {
  const plain = [others];
  for (const [channel, position] of positions) plain.push(channel, position);
  return plain;
}

export const changeLogPlain = (log: ChangeLog): Plain => ({
  floor: log.floor,
  link: new Digest(log.floorLink.a, log.floorLink.b, log.floorLink.c, log.floorLink.d).hex(),
  retainBytes: log.retainBytes,
  retainSeconds: log.retainSeconds,
  ...(log.trimmed !== null && { trimmed: trimmedPlain(log.trimmed) }),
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

/** The seed of the hashes of a table's rows: stands for (part, table key) in each of them. */
export function rowSeed(tenantId: number, table: string): Digest {
  const out = new Digest();
  scratch.reset().byteString(namedKey(tenantId, table));
  scratch.hash(out, seeds[part.row] as Digest);
  return out;
}

/** Sets `out` to the seed of a tenant's version 2 outcomes. */
export function outcomeSeed(out: Digest, tenantId: number): Digest {
  const { a, b } = seeds[part.outcome] as Digest;
  out.a = a;
  out.b = ~b;
  out.c = Math.floor(tenantId / 0x1_0000_0000);
  out.d = tenantId | 0;
  return out;
}

import type { Plain, PlainRecord } from '@kimberlite/language/packed';
import { columnsPlain } from '../rows/entry-hash.ts';
import { type BuildTurns, progressPlain, type ProjectionState } from './derived.ts';
import { lineagePlain } from './lineage.ts';
import { restoredPlain } from './position-gaps.ts';
import type { IndexState, KernelState, Rate, TableState, TenantState, RememberedOutcome } from './state.ts';

// Defines the entries of the state. The same (part, key, value) is encoded, hashed and counted.

const turnPlain = ({ tenantId, dueRows }: BuildTurns): PlainRecord | false =>
  (tenantId > 0 || dueRows > 0) && { buildTurn: [tenantId, dueRows] };

export const headerPlain = (state: KernelState): Plain => ({
  position: state.position,
  op: state.op,
  timestamp: state.timestamp,
  budgetBytes: state.budgetBytes,
  ...(state.accounting > 1 && { accounting: state.accounting }),
  ...(state.restored !== null && { restored: restoredPlain(state.restored) }),
  ...turnPlain(state.buildTurns),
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
  ...(tenant.heldAt !== null && { heldAt: tenant.heldAt }),
  ...(tenant.failedTimers > 0 && { failedTimers: tenant.failedTimers }),
  ...(tenant.retryingTimers > 0 && { retryingTimers: tenant.retryingTimers }),
  ...(tenant.rate && { rate: ratePlain(tenant.rate) }),
  ...(tenant.pause && { pause: [tenant.pause.allUntil, tenant.pause.timersUntil] }),
});

export const tablePlain = (table: TableState, columns = columnsPlain(table.columns)): Plain => ({
  tenantId: table.tenantId,
  name: table.name,
  columns,
  key: table.keyPlaces,
  created: table.created,
  lastId: table.lastId ?? undefined,
});

/**
 * The key of a table's constraints, which sorts right after the table's entry. They are stored separately because the
 * table's entry changes with each generated id.
 */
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
        ...(alteration.purges && { purges: true }),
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
  runs: index.runs === null ? undefined : [index.runs.merged, index.runs.bytes, ...index.runs.after],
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

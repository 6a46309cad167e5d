import { assert } from '@kimberlite/base';
import type { Cell, Column, ColumnType, JsonValue, Query, SessionInfo, StoredRow, Value } from '@kimberlite/language';
import { idempotencyAgeMaxUs } from '@kimberlite/language';
import { namedKey, tenantKey } from '@kimberlite/language/packed';
import type { SystemTable } from '@kimberlite/language/validation';
import { canonicalJson, isNullable, parseCanonicalJson, toBase64, toJson } from '@kimberlite/language/values';
import { historyBytes, oldestChangeUs } from '../../history/change-log.ts';
import { rowKey } from '../../indexes/index-entry.ts';
import { entryCount } from '../../indexes/index-runs.ts';
import { isDropped } from '../../rows/columns.ts';
import {
  actionColumns,
  actionsTable,
  isInternalTable,
  issuedIdColumns,
  issuedIdsTable,
  signOutColumns,
  signOutsTable,
  timerColumns,
  timersTable,
} from '../../rows/internal-tables.ts';
import { namesDerivedColumn, ShownTimers } from '../../rows/shown-timers.ts';
import { isReferenceIndex } from '../../schema/relations.ts';
import { showReplaced } from '../../schema/replaced-settings.ts';
import type { Derived, ProjectionState } from '../../state/derived.ts';
import { isAway } from '../../state/gates.ts';
import { oldestOutcome } from '../../state/idempotency-window.ts';
import { makeTable, type TableParts } from '../../state/make-table.ts';
import type { IndexState, KernelState, QueryTable, TableState, TenantState } from '../../state/state.ts';
import { newEdit, OrderedMap } from '../../storage/collections/ordered-map.ts';
import { rulesIn } from '../../versions/rules.ts';

// System tables such as `$tenants` and `$tables` are built on demand and then queried like any other table. Their sizes
// are bounded by tenantsMax, tablesPerTenantMax, indexesPerTableMax and base's sessionsMax.

/** The system tables that are built from the kernel's catalogue. */
type Catalogued = Exclude<SystemTable, '$sessions' | '$revocations' | '$moves' | '$releases'>;
export type Catalogue = Pick<
  KernelState,
  'tenants' | 'tables' | 'indexes' | 'projections' | 'changes' | 'idempotency' | 'accounting' | 'timestamp'
> & { readonly version?: number };

const column = (name: string, type: ColumnType, nullable = false): Column => ({ name, type, nullable });

const schemas: Readonly<
  Record<
    Exclude<SystemTable, '$timers' | '$actions' | '$moves' | '$releases' | '$signOuts' | '$issuedIds'>,
    readonly Column[]
  >
> = {
  $tenants: [
    column('tenantId', 'int'),
    column('name', 'text'),
    column('tables', 'int'),
    column('rows', 'int'),
    column('usedBytes', 'int'),
    column('quotaBytes', 'int', true),
    column('quotaRows', 'int', true),
    column('quotaTables', 'int', true),
    column('quotaCommandsPerSecond', 'int', true),
    column('retainBytes', 'int', true),
    column('retainSeconds', 'int', true),
    column('created', 'int'),
  ],
  $tables: [
    column('table', 'text'),
    column('columns', 'json'),
    column('primaryKey', 'json'),
    column('indexes', 'json'),
    column('rows', 'int'),
    column('rowBytes', 'int'),
    column('created', 'int'),
  ],
  $indexes: [
    column('index', 'text'),
    column('table', 'text'),
    column('columns', 'json'),
    column('unique', 'bool'),
    column('state', 'text'),
    column('problem', 'text', true),
    column('entries', 'int'),
    column('entryBytes', 'int'),
    column('created', 'int'),
  ],
  $projections: [
    column('projection', 'text'),
    column('table', 'text'),
    column('where', 'json', true),
    column('groupBy', 'json'),
    column('aggregates', 'json'),
    column('state', 'text'),
    column('problem', 'text', true),
    column('groups', 'int'),
    column('groupBytes', 'int'),
    column('created', 'int'),
  ],
  $revocations: [
    column('kind', 'text'),
    column('value', 'text'),
    column('revokedAt', 'timestamp'),
    column('expiresAt', 'timestamp', true),
  ],
  $sessions: [
    column('session', 'int'),
    column('client', 'text'),
    column('requestNumber', 'int'),
    column('lastOp', 'int'),
    column('lastAt', 'timestamp', true),
    column('outcomes', 'int'),
    column('outcomeBytes', 'int'),
  ],
};

/** What a tenant's history and idempotency window hold. A Query in a log of protocol version 1 lacks these columns. */
const coverageColumns: readonly Column[] = [
  column('historyBytes', 'int'),
  column('historyFrom', 'int'),
  column('historySeconds', 'int', true),
  column('idempotencyWindow', 'int', true),
  column('idempotencyIds', 'int'),
  column('idempotencySeconds', 'int', true),
];

function tenantCells(state: Catalogue, key: string, tenant: TenantState): Cell[] {
  const log = state.changes.get(key);
  const window = state.idempotency.get(key);
  const ageSeconds = (oldestUs: number | undefined): number | null =>
    oldestUs === undefined ? null : Math.floor((state.timestamp - oldestUs) / 1_000_000);
  const idSeconds = ageSeconds(window && oldestOutcome(window)?.timestamp);
  return [
    tenant.tenantId,
    tenant.name,
    tenant.tables,
    tenant.rows,
    tenant.usedBytes,
    tenant.quotaBytes,
    tenant.quotaRows,
    tenant.quotaTables,
    tenant.rate?.commandsPerSecond ?? null,
    log?.retainBytes ?? null,
    log?.retainSeconds ?? null,
    tenant.created,
    log === undefined ? 0 : historyBytes(log, state.accounting),
    log?.floor ?? tenant.created,
    ageSeconds(log && oldestChangeUs(log)),
    tenant.idempotencyWindow,
    window?.outcomes.size ?? 0,
    idSeconds === null ? null : Math.min(idSeconds, idempotencyAgeMaxUs / 1_000_000),
    tenant.isFrozen,
  ];
}

const nameAt = (table: TableState, place: number): string => (table.columns[place] as Column).name;

/** A default as the catalogue shows it: bytes, large ints and nested JSON as text, so that depth stays bounded. */
function showDefault(given: Value): JsonValue {
  if (typeof given === 'bigint') return given.toString();
  if (given instanceof Uint8Array) return toBase64(given);
  return typeof given === 'object' && given !== null ? canonicalJson(given) : given;
}

function showColumn(column: Column, lastId: number | null): JsonValue {
  const { name, type, default: given, generated, values } = column;
  return {
    name,
    type: isNullable(column) ? `${type}?` : type,
    ...(given === undefined ? {} : { default: showDefault(given) }),
    ...(generated && { generated }),
    ...(generated === 'id' && { lastId }),
    ...(values && { values }),
  };
}

const showColumns = ({ columns }: TableState, lastId: number | null): JsonValue =>
  columns.filter((each) => !isDropped(each)).map((each) => showColumn(each, lastId));

/** A table's references by name, in the form that CreateTable takes. */
const showReferences = (table: TableState): JsonValue =>
  Object.fromEntries(
    table.references.map(({ name, places, table: parent, onDelete, inverse }) => [
      name,
      { columns: places.map((place) => nameAt(table, place)), table: parent, onDelete, ...(inverse && { inverse }) },
    ]),
  );

const showChecks = ({ checks }: TableState): JsonValue =>
  Object.fromEntries(checks.map(({ name, where }) => [name, toJson(where.value())]));

const constraintColumns: readonly Column[] = [
  column('references', 'json'),
  column('checks', 'json'),
  column('alteringSince', 'int', true),
  column('lastFailure', 'json', true),
];

function constraintCells(table: TableState): Cell[] {
  const { alteration, lastFailure } = table;
  const key = lastFailure?.key == null ? null : parseCanonicalJson(lastFailure.key);
  return [
    canonicalJson(showReferences(table)),
    canonicalJson(showChecks(table)),
    alteration?.created ?? null,
    lastFailure && canonicalJson({ ...lastFailure, key }),
  ];
}

/** A table's indexes, except those that the kernel keeps for references. */
function namedIndexes(state: Catalogue, table: TableState): IndexState[] {
  const indexes = table.indexes.map((key) => state.indexes.get(key));
  assert(
    indexes.every((index) => index !== undefined),
    'an index named by its table exists',
  );
  return indexes.filter((index) => !isReferenceIndex(index));
}

function tableCells(state: Catalogue, table: TableState): Cell[] {
  const indexes = namedIndexes(state, table).map(({ name }) => name);
  return [
    table.name,
    canonicalJson(showColumns(table, table.lastId)),
    canonicalJson(table.keyPlaces.map((place) => nameAt(table, place))),
    canonicalJson(indexes),
    table.rows.size,
    table.rowBytes,
    table.created,
    ...constraintCells(table),
  ];
}

const progressOf = ({ filled, problem }: Derived): string =>
  problem !== null ? 'failed' : filled === null ? 'ready' : 'building';

const projectionCells = (projection: ProjectionState): Cell[] => [
  projection.name,
  projection.table,
  projection.where === undefined ? null : canonicalJson(toJson(projection.where.value())),
  canonicalJson(projection.groupBy),
  canonicalJson(toJson(projection.aggregates)),
  progressOf(projection),
  projection.problem,
  projection.view.rows.size,
  projection.groupBytes,
  projection.created,
];

function indexCells(table: TableState, index: IndexState): Cell[] {
  const columns = index.places.map((place) => nameAt(table, place));
  return [
    index.name,
    index.table,
    canonicalJson(columns),
    index.unique,
    progressOf(index),
    index.problem,
    entryCount(index),
    index.entryBytes,
    index.created,
    index.ignoreCase,
    index.search,
  ];
}

/** The most recently read row of a table, and its cells. */
interface Latest {
  row: SystemRow | undefined;
  cells: readonly Cell[];
}

/**
 * A row whose cells are built on demand. One table's schema may take several megabytes as text, so the schemas of all
 * tables together may not fit in the heap.
 */
class SystemRow implements StoredRow {
  readonly version: number;
  private readonly make: () => readonly Cell[];
  private readonly latest: Latest;

  constructor(version: number, make: () => readonly Cell[], latest: Latest) {
    this.version = version;
    this.make = make;
    this.latest = latest;
  }

  get cells(): readonly Cell[] {
    const { latest } = this;
    if (latest.row !== this) {
      latest.cells = this.make();
      latest.row = this;
    }
    return latest.cells;
  }
}

/** Describes a system row: its key's cells, its version, and a function that builds all its cells. */
type RowToBe = readonly [key: readonly Cell[], version: number, make: () => readonly Cell[]];

function* rowsOf(state: Catalogue, name: Catalogued, tenantId: number): Generator<RowToBe> {
  if (name === '$tenants') {
    for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
      const { key, value: tenant } = at;
      if ((tenantId !== 0 && tenant.tenantId !== tenantId) || isAway(tenant)) continue;
      yield [[tenant.tenantId], tenant.created, () => tenantCells(state, key, tenant)];
    }
    return;
  }
  const prefix = tenantKey(tenantId);
  for (const at = state.tables.ascend(prefix); at.key?.startsWith(prefix) === true; at.next()) {
    const table = at.value;
    if (isInternalTable(table.name)) continue;
    if (name === '$tables') {
      yield [[table.name], table.created, () => tableCells(state, table)];
      continue;
    }
    if (name === '$projections') {
      for (const key of table.projections) {
        const projection = state.projections.get(key);
        assert(projection !== undefined, 'a projection named by its table exists');
        yield [[projection.name], projection.created, () => projectionCells(projection)];
      }
      continue;
    }
    for (const index of namedIndexes(state, table)) {
      yield [[index.name], index.created, () => indexCells(table, index)];
    }
  }
}

/**
 * The stored timers. Their last column, the packed transaction, is left out unless `withWork` is set. The columns about
 * failures appear only if the tenant has a failed or retrying timer, or if the query names them, so that other results
 * look as in earlier releases.
 */
export function visibleTimers(
  state: Catalogue & { readonly timersVersion?: number },
  tenantId: number,
  withWork = false,
  query?: Query,
): QueryTable {
  const table = storedTable(state, tenantId, timersTable, withWork ? timerColumns : timerColumns.slice(0, -1));
  const rules = rulesIn(state.timersVersion ?? state.version);
  if (!rules.keepsFailedTimers) return table;
  const { failedTimers = 0, retryingTimers = 0 } = state.tenants.get(tenantKey(tenantId)) ?? {};
  const showsRejections = namesDerivedColumn(query);
  if (failedTimers + retryingTimers === 0 && !showsRejections) return table;
  const marksRejections = withWork && rules.declinesRejectedTimers;
  const rows = new ShownTimers(table.rows, { withWork, marksRejections, showsRejections });
  return makeTable(
    { tenantId, name: timersTable, columns: rows.columns, keyPlaces: [0], created: table.created },
    rows,
  );
}

const workColumns = [
  column('heldAt', 'timestamp', true),
  column('failedTimers', 'int'),
  column('retryingTimers', 'int'),
];

/** Whether a query of `$tenants` names one of `workColumns` in `select`. Other queries do not see those columns. */
export const selectsTenantWork = (select: readonly string[] = []): boolean =>
  workColumns.some(({ name }) => select.includes(name));

export function tenantsWithWork(state: Catalogue, tenantId: number): QueryTable {
  const columns = [...schemas.$tenants, ...coverageColumns, column('frozen', 'bool'), ...workColumns];
  const rows = [...rowsOf(state, '$tenants', tenantId)].map(([key, version, make]): RowToBe => {
    const { heldAt, failedTimers, retryingTimers } = state.tenants.get(tenantKey(key[0] as number)) as TenantState;
    return [key, version, () => [...make(), heldAt, failedTimers, retryingTimers]];
  });
  return fill({ tenantId, name: '$tenants', columns, keyPlaces: [0], created: 0 }, rows);
}

/** An internal table, which is empty until the tenant first uses it. */
function storedTable({ tables }: Catalogue, tenantId: number, name: string, columns: readonly Column[]): QueryTable {
  const parts = { tenantId, name, columns, keyPlaces: [0], created: 0 };
  const stored = tables.get(namedKey(tenantId, name));
  const empty = fill(parts, []);
  return stored === undefined ? empty : { ...stored, edit: null, places: empty.places };
}

/** Builds a system table. In `$tenants` only, tenant 0 selects all tenants. */
export function systemTable(state: Catalogue, name: Catalogued, tenantId: number): QueryTable {
  assert(tenantId !== 0 || name === '$tenants', 'only $tenants is about all tenants');
  if (name === timersTable) return visibleTimers(state, tenantId);
  if (name === signOutsTable) return storedTable(state, tenantId, name, signOutColumns);
  if (name === issuedIdsTable) return storedTable(state, tenantId, name, issuedIdColumns);
  if (name === actionsTable) return storedTable(state, tenantId, name, actionColumns);
  const rules = rulesIn(state.version);
  const columns = [...schemas[name]];
  if (name === '$tables' && rules.showsConstraints) columns.push(...constraintColumns);
  if (name === '$tenants' && rules.showsHistoryCoverage) columns.push(...coverageColumns);
  if (name === '$tenants' && rules.showsFrozenTenants) columns.push(column('frozen', 'bool'));
  if (name === '$indexes' && rules.showsConstraints) columns.push(column('ignoreCase', 'bool'));
  if (name === '$indexes' && rules.showsTextIndexes) columns.push(column('search', 'bool'));
  return fill({ tenantId, name, columns, keyPlaces: [0], created: 0 }, rowsOf(state, name, tenantId));
}

/**
 * The names of the json columns whose default is a string. A client needs them to tell such a default from an object or
 * array, which `showDefault` also shows as a string.
 */
const showStringDefaults = ({ columns }: TableState): JsonValue =>
  columns.filter((each) => each.type === 'json' && typeof each.default === 'string').map(({ name }) => name);

/** The columns of `$tables` that only a query that selects them by name sees. */
const optionalColumns = new Map<string, (table: TableState) => JsonValue>([
  ['replaced', showReplaced],
  ['stringDefaults', showStringDefaults],
]);

/** `$tables` with the optional columns that `select` names. */
export function tablesWithSelected(state: Catalogue, tenantId: number, select: readonly string[]): QueryTable {
  const selected = [...optionalColumns].filter(([name]) => select.includes(name));
  if (selected.length === 0) return systemTable(state, '$tables', tenantId);
  const columns = [...schemas.$tables, ...constraintColumns, ...selected.map(([name]) => column(name, 'json'))];
  const rows = [...rowsOf(state, '$tables', tenantId)].map(([key, version, make]): RowToBe => {
    const table = state.tables.get(namedKey(tenantId, key[0] as string)) as TableState;
    return [key, version, () => [...make(), ...selected.map(([, show]) => canonicalJson(show(table)))]];
  });
  return fill({ tenantId, name: '$tables', columns, keyPlaces: [0], created: 0 }, rows);
}

const sessionRow = (of: SessionInfo): RowToBe => {
  const { session, client, requestNumber, lastOp, lastAt, outcomes, outcomeBytes } = of;
  const cells = [session, client, requestNumber, lastOp, lastAt, outcomes, outcomeBytes];
  return [cells, 0, () => cells];
};

/** `$sessions`, which belongs to no tenant. */
export function sessionsTable(sessions: Iterable<SessionInfo>): QueryTable {
  const columns = schemas.$sessions;
  return fill(
    { tenantId: 0, name: '$sessions', columns, keyPlaces: [0, 1], created: 0 },
    Array.from(sessions, sessionRow),
  );
}

/** `$revocations`, which belongs to no tenant. */
export function revocationsTable({ entries }: KernelState['revocations']): QueryTable {
  const columns = schemas.$revocations;
  return makeTable({ tenantId: 0, name: '$revocations', columns, keyPlaces: [0, 1], created: 0 }, entries);
}

function fill(parts: TableParts, rows: Iterable<RowToBe>): QueryTable {
  const table = makeTable(parts, OrderedMap.empty<StoredRow>());
  const edit = newEdit();
  const latest: Latest = { row: undefined, cells: [] };
  for (const [key, version, make] of rows) {
    table.rows = table.rows.set(rowKey(table, { version, cells: key }), new SystemRow(version, make, latest), edit);
  }
  return table;
}

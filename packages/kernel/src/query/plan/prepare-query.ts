import { assert, err, ok, protocolVersion, type Result } from '@kimberlite/base';
import { type KernelError, type Query, queryLimitDefault, type SessionInfo, type Where } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import { isSystemTable, selectsTimerWork } from '@kimberlite/language/validation';
import { type Folding, foldingOf } from '@kimberlite/language/values';
import { compileWhere } from '../../conditions/compile-where.ts';
import type { Predicate } from '../../conditions/predicate.ts';
import { withGroupOfAll } from '../../indexes/projection.ts';
import {
  cursorOfOtherQuery,
  cursorOfOtherQueryOrCluster,
  projectionNotReady,
  sessionsElsewhere,
} from '../../rejections/reject-query.ts';
import { columnNotFound, jsonHasNoOrder, tableNotFound, tenantNotFound } from '../../rejections/reject-schema.ts';
import { columnNames } from '../../rows/columns.ts';
import { isReferenceIndex } from '../../schema/relations.ts';
import { releaseRows } from '../../schema/release-rows.ts';
import { findTenant, type IndexState, type KernelState, type QueryTable } from '../../state/state.ts';
import { rulesIn } from '../../versions/rules.ts';
import { movesTable } from '../system/move-status.ts';
import {
  revocationsTable,
  selectsTenantWork,
  sessionsTable,
  systemTable,
  tablesWithSelected,
  tenantsWithWork,
  visibleTimers,
} from '../system/system-tables.ts';
import { cursorClusterOf, type CursorStart, decodeCursor, isFirstPage, type Place } from './cursor.ts';
import { ownPlaces } from './joined-table.ts';
import { oncePerForm } from './query-forms.ts';
import type { Access, Order } from './routes.ts';

// Resolves the names in a query to places in its table.

/** The part of a state that a query reads. */
export interface QueryState
  extends Pick<
    KernelState,
    | 'position'
    | 'timestamp'
    | 'accounting'
    | 'idempotency'
    | 'tenants'
    | 'tables'
    | 'indexes'
    | 'projections'
    | 'changes'
    | 'restored'
    | 'revocations'
    | 'moves'
  > {
  /** The protocol version in force, for a Query in the log. Other queries follow the newest rules. */
  readonly version?: number;
  /** The case folding for `ignoreCase`, if it differs from the one that `version` implies. */
  readonly folding?: Folding;
  /** Replaces `version` for the rules of a text search. */
  readonly searchVersion?: number;
  /** Replaces `version` for the columns of `$timers`. */
  readonly timersVersion?: number;
  /** The rows of `$sessions`. The caller supplies them, because they are not kernel state. */
  readonly sessions?: Iterable<SessionInfo>;
  /** Receives the amount of text that `query` compared and sorted, for work accounting. */
  readonly compared?: (characters: number) => void;
}

/** A query, resolved against its table. */
export interface Prepared {
  readonly query: Query;
  readonly table: QueryTable;
  readonly predicate: Predicate;
  readonly order: readonly Order[];
  /** `order` with the primary key appended to break ties, in the direction of the last sort column. */
  readonly totalOrder: readonly Order[];
  readonly after: Place | undefined;
  readonly limit: number;
  /** Matching rows to skip. */
  readonly offset: number;
  /** Places of the selected columns. Negative numbers stand for `$version` and `$expiresAt`. */
  readonly shown: readonly number[];
  readonly cursorStart: CursorStart;
}

export function findTable(state: QueryState, query: Query): Result<QueryTable, KernelError> {
  const { tenantId, table: name } = query;
  const system = isSystemTable(name) ? name : null;
  if (system === '$sessions') {
    return state.sessions === undefined ? err(sessionsElsewhere()) : ok(sessionsTable(state.sessions));
  }
  if (system === '$revocations') return ok(revocationsTable(state.revocations));
  if (system === '$moves') return ok(movesTable(state));
  if (system === '$releases') return ok(releaseRows(state));
  const anyTenant = tenantId === 0 && name === '$tenants';
  if (!anyTenant && findTenant(state, tenantId) === undefined) return err(tenantNotFound(tenantId));
  if (system === '$timers')
    return ok(visibleTimers(state, tenantId, selectsTimerWork(query, state.version ?? protocolVersion), query));
  if (system === '$tables' && query.select !== undefined && rulesIn(state.version).remembersDefinitions)
    return ok(tablesWithSelected(state, tenantId, query.select));
  if (system === '$tenants' && selectsTenantWork(query.select) && rulesIn(state.version).keepsFailedTimers)
    return ok(tenantsWithWork(state, tenantId));
  if (system !== null) return ok(systemTable(state, system, tenantId));
  const key = namedKey(tenantId, name);
  const table = state.tables.get(key);
  if (table !== undefined) return ok(table);
  const projection = state.projections.get(key);
  if (projection === undefined) return err(tableNotFound(tenantId, name));
  const { filled, problem, view, grouping } = projection;
  return filled === null ? ok(withGroupOfAll(view, grouping)) : err(projectionNotReady(name, problem));
}

export const isGrouped = ({ groupBy, aggregates }: Query): boolean => groupBy !== undefined || aggregates !== undefined;

function prepareOrder(table: QueryTable, query: Pick<Query, 'orderBy'>): Result<readonly Order[], KernelError> {
  const order: Order[] = [];
  for (const by of query.orderBy ?? []) {
    const name = typeof by === 'string' ? by : by.column;
    const place = table.places.get(name);
    if (place === undefined) return err(columnNotFound(table, name, columnNames(table)));
    if (table.columns[place]?.type === 'json') {
      return err(jsonHasNoOrder(table, name, 'orderBy'));
    }
    order.push({ place, descending: typeof by !== 'string' && by.direction === 'desc' });
  }
  assert(order.length === (query.orderBy?.length ?? 0), 'every column of orderBy is found');
  return ok(order);
}

function totalOrder(table: QueryTable, order: readonly Order[]): readonly Order[] {
  const descending = order.at(-1)?.descending ?? false;
  const total: Order[] = [];
  const has = (place: number): boolean => total.some((by) => by.place === place);
  for (const by of [...order, ...table.keyPlaces.map((place) => ({ place, descending }))]) {
    if (!has(by.place) && !table.keyPlaces.every(has)) total.push(by);
  }
  return total;
}

const besideCells: ReadonlyMap<string, number> = new Map([
  ['$version', -1],
  ['$expiresAt', -2],
]);

function prepareShown(table: QueryTable, query: Pick<Query, 'select'>): Result<readonly number[], KernelError> {
  if (query.select === undefined) return ok(ownPlaces(table));
  const shown: number[] = [];
  for (const name of query.select) {
    if (name === '*') {
      shown.push(...ownPlaces(table));
      continue;
    }
    const place = besideCells.get(name) ?? table.places.get(name);
    if (place === undefined) {
      return err(columnNotFound(table, name, [...columnNames(table), ...besideCells.keys()]));
    }
    shown.push(place);
  }
  return ok([...new Set(shown)]);
}

const resolveNames = oncePerForm(['orderBy', 'select'], (table, query) => {
  const order = prepareOrder(table, query);
  if (!order.ok) return order;
  const shown = prepareShown(table, query);
  if (!shown.ok) return shown;
  const cursorStart: CursorStart = { known: null };
  return ok({ order: order.value, total: totalOrder(table, order.value), shown: shown.value, cursorStart });
});

/** How `explain` shows the index of a reference, such as `orders(customerId)`. */
export const referenceAccessName = ({ name, columns }: QueryTable, places: readonly number[]): string =>
  `${name}(${places.map((place) => columns[place]?.name).join(', ')})`;

/**
 * The cached layout of each index. The key is its list of places, which stays the same object when the index is
 * written.
 */
const layouts = new WeakMap<readonly number[], IndexLayout>();

interface IndexLayout extends Pick<Access, 'name' | 'places'>, Pick<QueryTable, 'columns' | 'keyPlaces'> {
  readonly indexName: string;
}

function layoutOf(table: QueryTable, index: IndexState): IndexLayout {
  const { columns, keyPlaces } = table;
  const known = layouts.get(index.places);
  if (known?.columns === columns && known.keyPlaces === keyPlaces && known.indexName === index.name) return known;
  const name = isReferenceIndex(index) ? referenceAccessName(table, index.places) : index.name;
  const layout = { name, places: [...index.places, ...keyPlaces], columns, keyPlaces, indexName: index.name };
  layouts.set(index.places, layout);
  return layout;
}

/** The primary key, then the indexes that are ready, without text indexes. */
export function accessesOf(state: QueryState, table: QueryTable): readonly Access[] {
  const { keyPlaces } = table;
  const accesses: Access[] = [
    { kind: 'primary-key', name: '', places: keyPlaces, unique: keyPlaces.length, entries: undefined },
  ];
  for (const key of table.indexes) {
    const index = state.indexes.get(key);
    assert(index !== undefined, 'an index named by its table exists');
    if (index.filled !== null || index.search) continue;
    if (index.ignoreCase) {
      const folding = index.folding ?? state.folding ?? foldingOf(state.version);
      const partialEntries = folding === 'full' && index.folding === undefined ? index.entries : undefined;
      const folded = { places: index.places, columns: table.columns, folding, partialEntries };
      accesses.push({ kind: 'index', name: index.name, places: [], unique: 0, entries: index.entries, folded });
      continue;
    }
    const { name, places } = layoutOf(table, index);
    const unique = index.unique ? index.places.length : places.length;
    accesses.push({ kind: 'index', name, places, unique, entries: index.entries });
  }
  return accesses;
}

/**
 * Resolves a query against a table, with `where` in place of the query's own condition. `compile` can add relations.
 */
export function prepare(
  state: QueryState,
  table: QueryTable,
  query: Query,
  where: Where | undefined,
  compile = (given: Where) => compileWhere(table, given, state.version, state.folding),
): Result<Prepared, KernelError> {
  const names = resolveNames(table, query);
  if (!names.ok) return names;
  const { order, total, shown, cursorStart } = names.value;
  const predicate = compile(where ?? {});
  if (!predicate.ok) return predicate;
  const decode = (asked: Query, text: string): Place | undefined =>
    decodeCursor({ query: asked, table, order, state, cursorStart }, text);
  let after = query.cursor === undefined ? undefined : decode(query, query.cursor);
  // Also accept a cursor that was issued without `at`. A client that pages through a snapshot reads the first page in
  // the present, and later pages at that page's position.
  if (query.cursor !== undefined && after === undefined && rulesIn(state.version).hasRichQueries) {
    const { at: _at, ...present } = query;
    after = decode(present, query.cursor);
  }
  // The SDK's transactions prefix a cursor with the position that issued it. Such a cursor is valid at any position.
  const issued =
    query.cursor !== undefined &&
    rulesIn(state.version).acceptsCursorPositions &&
    after === undefined &&
    /^(\d{1,16})\.(.*)$/.exec(query.cursor);
  if (issued) after = decode({ ...query, at: { position: Number(issued[1]) } }, issued[2] as string);
  if (query.cursor !== undefined && after === undefined) {
    return err(cursorClusterOf(state, query.tenantId) === null ? cursorOfOtherQuery() : cursorOfOtherQueryOrCluster());
  }
  return ok({
    query,
    table,
    predicate: predicate.value,
    order,
    totalOrder: total,
    after,
    limit: query.limit ?? queryLimitDefault,
    offset: isFirstPage(query, after) ? (query.offset ?? 0) : 0,
    shown,
    cursorStart,
  });
}

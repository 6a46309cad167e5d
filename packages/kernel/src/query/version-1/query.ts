import { assert, err, ok, type Result, utf8Length } from '@kimberlite/base';
import { showCell } from '../../values/cell.ts';
import { encodeCursor } from '../cursor.ts';
import type { KernelError } from '../../error.ts';
import { groupRows, isGrouped } from './group-by.ts';
import { keyPartAt } from '../../derived/index-entry.ts';
import { queryReplyBytesMax } from '../../limits.ts';
import { type HistoricalTable, historicalTable } from '../historical-table.ts';
import { type Order, planOf } from './plan.ts';
import { Matcher } from './matcher.ts';
import { findTable, type Prepared, prepare, type QueryState } from '../prepare-query.ts';
import type { Moment, Query, QueryAnswer, Where } from '../query-types.ts';
import * as reject from '../../rejections/reject.ts';
import { findTenant, type QueryTable } from '../../state/state.ts';
import { isSystemTable } from '../../validation/validate-query.ts';
import type { Cell, Column, Row, StoredRow, Value } from '../../values/value.ts';
import { type Effort, exceeded, tooExpensive, scan } from './scan.ts';
import { cellAt } from '../../values/columns.ts';

// Reading. The same function answers a Query in the log and one on the fast path.

interface Found {
  readonly key: string;
  readonly row: StoredRow;
  readonly order: readonly string[];
}

function orderParts(prepared: Prepared, row: StoredRow): readonly string[] {
  const { table, order } = prepared;
  return order.map(({ place }) => keyPartAt(table, row, place));
}

/** Negative when the first place comes before the second in the asked order. Ties follow the last direction. */
function comparePlaces(
  order: readonly Order[],
  a: readonly string[],
  aKey: string,
  b: readonly string[],
  bKey: string,
): number {
  for (let i = 0; i < order.length; i++) {
    const x = a[i] as string;
    const y = b[i] as string;
    if (x !== y) return x < y !== (order[i] as Order).descending ? -1 : 1;
  }
  if (aKey === bKey) return 0;
  const descending = order.length > 0 && (order[order.length - 1] as Order).descending;
  return aKey < bKey !== descending ? -1 : 1;
}

/** Rows found so far. `more` turns true when the search ends before its last row. */
interface Search extends Effort {
  readonly found: Found[];
  more: boolean;
}

/** Looks at one row. True: enough was found. */
function look(prepared: Prepared, search: Search, key: string, row: StoredRow, afterKey: string | undefined): boolean {
  const { order, after, path, limit } = prepared;
  if (path.ordered && search.found.length >= limit) {
    search.more = true;
    return true;
  }
  search.examined++;
  if (exceeded(search) !== undefined) return true;
  if (!search.matcher.matches(row)) return false;
  const parts = orderParts(prepared, row);
  for (const part of parts) search.sorted += part.length;
  if (after !== undefined && comparePlaces(order, parts, key, after.order, afterKey ?? '') <= 0) return false;
  search.found.push({ key, row, order: parts });
  return false;
}

function search(prepared: Prepared): Search {
  const { table, after } = prepared;
  // A system table was built row by row to be looked at.
  const examined = isSystemTable(table.name) ? table.rows.size : 0;
  const matcher = new Matcher(prepared.predicate, table);
  const result: Search = { found: [], matcher, examined, sorted: 0, more: false };
  const afterKey = after?.key.join('');
  scan(prepared, (key, row) => look(prepared, result, key, row, afterKey));
  return result;
}

const cellBytes = (cell: Cell): number =>
  typeof cell === 'string' ? utf8Length(cell) + 5 : cell instanceof Uint8Array ? cell.length + 5 : 9;

/** Builds the rows of the answer, as many as its bounds allow. */
function show(prepared: Prepared, found: readonly Found[]): { readonly rows: Row[]; readonly cut: boolean } {
  const { table, shown, limit } = prepared;
  const rows: Row[] = [];
  let bytes = 0;
  for (let i = 0; i < found.length && i < limit; i++) {
    const { row } = found[i] as Found;
    const shape: Record<string, Value> = {};
    for (const place of shown) {
      if (place < 0) {
        if (place === -1) shape['$version'] = row.version;
        else shape['$expiresAt'] = row.expiresAt ?? null;
        bytes += 20;
        continue;
      }
      const { name, type } = table.columns[place] as Column;
      const cell = cellAt(table, row, place);
      bytes += name.length + 1 + cellBytes(cell);
      shape[name] = showCell(type, cell);
    }
    if (bytes > queryReplyBytesMax && rows.length > 0) return { rows, cut: true };
    rows.push(shape);
  }
  return { rows, cut: rows.length < found.length };
}

function cursorAt({ restored }: QueryState, prepared: Prepared, last: Found): string {
  const { table, query } = prepared;
  const key = table.keyPlaces.map((place) => keyPartAt(table, last.row, place));
  assert(key.join('') === last.key, 'the parts of a key make the key');
  return encodeCursor({ query, restored }, { order: last.order, key });
}

function pastTable(state: QueryState, asked: Query, at: Moment): Result<HistoricalTable, KernelError> {
  const found = findTable(state, asked);
  if (!found.ok) return found;
  const table = state.tables.get(found.value.key);
  if (table === undefined) return err(reject.projectionHasNoPast());
  const created = findTenant(state, asked.tenantId)?.created;
  assert(created !== undefined, 'the tenant of a table exists');
  return historicalTable(state, table, at, created);
}

/** Answers a query from one table, with `where` instead of its own. */
function answer(
  state: QueryState,
  table: QueryTable,
  asked: Query,
  where: Where | undefined,
): Result<QueryAnswer, KernelError> {
  const prepared = prepare(state, table, asked, where);
  if (!prepared.ok) return prepared;
  const { path, order } = prepared.value;
  const result = search(prepared.value);
  state.compared?.(result.matcher.work + result.sorted);
  const bound = exceeded(result);
  if (bound !== undefined) return err(tooExpensive(prepared.value, bound));
  const { found } = result;
  if (!path.ordered) found.sort((a, b) => comparePlaces(order, a.order, a.key, b.order, b.key));
  const { rows, cut } = show(prepared.value, found);
  assert(rows.length <= prepared.value.limit, 'an answer is within its limit');
  const last = found[rows.length - 1];
  const cursor = (cut || result.more) && last !== undefined ? cursorAt(state, prepared.value, last) : undefined;
  return ok({
    rows,
    ...(cursor === undefined ? {} : { cursor }),
    position: state.position,
    timestamp: state.timestamp,
    ...(asked.explain === true ? { plan: planOf(path, result.examined) } : {}),
  });
}

/** Makes the groups, then answers from them as from any other table. */
function answerGroups(state: QueryState, table: QueryTable, asked: Query): Result<QueryAnswer, KernelError> {
  const grouped = groupRows(state, table, asked);
  if (!grouped.ok) return grouped;
  const answered = answer(state, grouped.value.groups, asked, undefined);
  if (!answered.ok || answered.value.plan === undefined) return answered;
  const { sorted, examined } = answered.value.plan;
  const { plan } = grouped.value;
  return ok({ ...answered.value, plan: { ...plan, sorted, examined: plan.examined + examined } });
}

const queryTable = (state: QueryState, table: QueryTable, asked: Query): Result<QueryAnswer, KernelError> =>
  isGrouped(asked) ? answerGroups(state, table, asked) : answer(state, table, asked, asked.where);

/**
 * Runs a validated query without changing the state. Errors: TenantNotFound, TableNotFound, ColumnNotFound,
 * TypeMismatch, InvalidCommand, QueryTooExpensive, PositionUnavailable, StateTransitionFailed. `latestUs` is an upper
 * bound on the current time. A query in the log omits it, so that every replica uses the op's timestamp.
 */
export function query(
  state: QueryState,
  asked: Query,
  latestUs: number = state.timestamp,
): Result<QueryAnswer, KernelError> {
  if (asked.at === undefined) {
    const table = findTable(state, asked);
    return table.ok ? queryTable(state, table.value, asked) : table;
  }
  if ('timestamp' in asked.at && asked.at.timestamp > Math.max(latestUs, state.timestamp)) {
    return err(reject.positionUnavailable({ oldest: null, newest: state.position }));
  }
  const past = pastTable(state, asked, asked.at);
  if (!past.ok) return past;
  const { position, timestamp, table } = past.value;
  const answered = queryTable({ ...state, position, timestamp }, table, asked);
  if (!answered.ok || answered.value.plan === undefined) return answered;
  const { plan } = answered.value;
  return ok({ ...answered.value, plan: { ...plan, examined: plan.examined + past.value.examined } });
}

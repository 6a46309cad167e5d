import { err, ok, type Result } from '@kimberlite/base';
import type { Aggregates, Cell, KernelError, Plan, Query, QueryAnswer, StoredRow, Where } from '@kimberlite/language';
import { keyPart } from '@kimberlite/language/packed';
import { isSystemTable } from '@kimberlite/language/validation';
import { compileGrouping, type Grouping } from '../../aggregates/aggregate.ts';
import { changeTotals, emptyGroup, foldAt, keepsValues, shownCells } from '../../aggregates/group.ts';
import { indexPartsKey, keyPartAt } from '../../indexes/index-entry.ts';
import { groupTable, withGroupOfAll } from '../../indexes/projection.ts';
import { cellsAt } from '../../rows/columns.ts';
import type { QueryTable } from '../../state/state.ts';
import { newEdit } from '../../storage/collections/ordered-map.ts';
import { historicalTable } from '../past/historical-table.ts';
import { cursorAfter } from '../plan/cursor.ts';
import { Effort as HistoryEffort, finish } from '../plan/effort.ts';
import { Page } from '../plan/page.ts';
import { findTable, isGrouped, prepare, type QueryState } from '../plan/prepare-query.ts';
import type { Order } from '../plan/routes.ts';
import { Matcher } from './matcher.ts';
import { planOf } from './plan.ts';
import { type Effort, exceeded, type Planned, scan, tooExpensive, withPath } from './scan.ts';

// Frozen: this directory answers a Query in the log while protocol version 1 is in force. Its plans, work counts and
// rejections are replicated outcomes, so they must stay those of the released version.

// `groupBy` and `aggregates` in a query: the same groups that a projection keeps, made for one answer.

/** The work of adding one value to a group, and of allocating space for one, counted as characters compared. */
const valueWork = 32;
const newValueWork = 96;

function aggregatedCharacters({ folds }: Grouping, row: readonly Cell[]): number {
  let characters = folds.length * valueWork;
  for (const { place } of folds) {
    const cell = place < 0 ? null : row[place];
    if (typeof cell === 'string' || cell instanceof Uint8Array) characters += cell.length;
  }
  return characters;
}

/** A group that only gains rows, and is read once it has them all. */
class Group implements StoredRow {
  readonly version: number;
  private readonly grouping: Grouping;
  private readonly totals: Cell[];
  /**
   * For each `min` or `max` aggregate, its current result encoded as in a key. Protocol version 1 has no
   * `countDistinct`, which would need all values.
   */
  private readonly extremes: string[] = [];
  private shown: readonly Cell[] | null = null;

  constructor(grouping: Grouping, row: readonly Cell[], version: number) {
    this.version = version;
    this.grouping = grouping;
    this.totals = emptyGroup(grouping, row);
  }

  add(row: readonly Cell[]): void {
    changeTotals(this.grouping, this.totals, row, 1);
    for (const [i, fold] of this.grouping.folds.entries()) {
      const cell = keepsValues(fold) ? (row[fold.place] as Cell) : null;
      if (cell === null) continue;
      const [part, extreme] = [keyPart(fold.type, false, cell), this.extremes[i]];
      if (extreme !== undefined && part < extreme !== (fold.kind === 'min')) continue;
      this.extremes[i] = part;
      this.totals[foldAt(i) + 1] = cell;
    }
  }

  get cells(): readonly Cell[] {
    this.shown ??= shownCells(this.grouping, this.totals);
    return this.shown;
  }
}

interface Grouped {
  readonly groups: QueryTable;
  /** The plan that found the groups' rows. */
  readonly plan: Plan;
}

/** The groups that a query asks for, as a table of their own. */
function groupRows(state: QueryState, table: QueryTable, asked: Query): Result<Grouped, KernelError> {
  // The casts are safe, because protocol version 1 accepts only plain column names here.
  const compiled = compileGrouping(
    table,
    (asked.groupBy ?? []) as readonly string[],
    (asked.aggregates ?? {}) as Aggregates,
  );
  if (!compiled.ok) return compiled;
  const grouping = compiled.value;
  const prepared = prepare(state, table, { tenantId: asked.tenantId, table: asked.table }, asked.where);
  if (!prepared.ok) return prepared;
  const planned = withPath(state, prepared.value);
  const groups = groupTable(grouping, table);
  const edit = newEdit();
  const found = new Map<string, Group>();
  const effort: Effort = { matcher: new Matcher(prepared.value.predicate, table), examined: 0, sorted: 0 };
  const around = (key: string, row: readonly Cell[]): Group => {
    const group = new Group(grouping, row, state.position);
    found.set(key, group);
    effort.sorted += grouping.folds.length * newValueWork;
    groups.rows = groups.rows.set(key, group, edit);
    return group;
  };
  scan(planned, (_, row) => {
    effort.examined += 1;
    if (exceeded(effort) !== undefined) return true;
    if (!effort.matcher.matches(row)) return false;
    const key = indexPartsKey(table, grouping.by, row);
    const cells = cellsAt(table, row, grouping.places);
    effort.sorted += key.length + aggregatedCharacters(grouping, cells);
    (found.get(key) ?? around(key, cells)).add(cells);
    return false;
  });
  state.compared?.(effort.matcher.work + effort.sorted);
  const bound = exceeded(effort);
  if (bound !== undefined) return err(tooExpensive(planned, bound));
  return ok({ groups: withGroupOfAll(groups, grouping), plan: planOf(planned.path, effort.examined) });
}

interface Found {
  readonly key: string;
  readonly row: StoredRow;
  readonly order: readonly string[];
}

function orderParts(prepared: Planned, row: StoredRow): readonly string[] {
  const { table, order } = prepared;
  return order.map(({ place }) => keyPartAt(table, row, place));
}

/**
 * Compares two rows by their sort values `a` and `b`; negative if the first comes first. Ties are broken by primary
 * key, in the direction of the last sort column.
 */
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

/** Examines one row. Returns true if the search has found enough rows. */
function look(prepared: Planned, search: Search, key: string, row: StoredRow, afterKey: string | undefined): boolean {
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

function search(prepared: Planned): Search {
  const { table, after } = prepared;
  // All rows of a system table count as examined, because they were built for this query.
  const examined = isSystemTable(table.name) ? table.rows.size : 0;
  const matcher = new Matcher(prepared.predicate, table);
  const result: Search = { found: [], matcher, examined, sorted: 0, more: false };
  const afterKey = after?.key.join('');
  scan(prepared, (key, row) => look(prepared, result, key, row, afterKey));
  return result;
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
  const planned = withPath(state, prepared.value);
  const { path, order } = planned;
  const result = search(planned);
  state.compared?.(result.matcher.work + result.sorted);
  const bound = exceeded(result);
  if (bound !== undefined) return err(tooExpensive(planned, bound));
  const { found } = result;
  if (!path.ordered) found.sort((a, b) => comparePlaces(order, a.order, a.key, b.order, b.key));
  const page = new Page(planned);
  const cut = !found.every(({ row }) => page.add(row));
  const { rows } = page;
  const last = found[rows.length - 1];
  const cursor = (cut || result.more) && last !== undefined ? cursorAfter(planned, state, last.row) : undefined;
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

export function version1Query(state: QueryState, asked: Query, latestUs: number): Result<QueryAnswer, KernelError> {
  if (asked.at === undefined) {
    const table = findTable(state, asked);
    return table.ok ? queryTable(state, table.value, asked) : table;
  }
  const effort = new HistoryEffort(true);
  const past = finish(historicalTable(state, asked, asked.at, latestUs, effort), effort);
  if (!past.ok) return past;
  const { position, timestamp, table } = past.value;
  const answered = queryTable({ ...state, position, timestamp }, { ...table, indexes: [] }, asked);
  if (!answered.ok || answered.value.plan === undefined) return answered;
  const { plan } = answered.value;
  return ok({ ...answered.value, plan: { ...plan, examined: plan.examined + effort.examined } });
}

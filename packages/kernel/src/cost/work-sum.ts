import type { DeleteWhere, Query, UpdateWhere, Where } from '@kimberlite/language';
import { bulkRowsMax, bulkWork, bulkWorkMax, rowsExaminedMax } from '@kimberlite/language';
import { type Fields, namedKey } from '@kimberlite/language/packed';
import { ownConditions } from '@kimberlite/language/queries';
import { needsSearchAhead } from '../commands/rows/search-ahead.ts';
import { compileWhere } from '../conditions/compile-where.ts';
import { rowsWork } from '../draft/write-limits.ts';
import { textIndexKeys } from '../indexes/text-index.ts';
import { Effort, lookupWork } from '../query/plan/effort.ts';
import { accessesOf } from '../query/plan/prepare-query.ts';
import { relatedTablesOf } from '../query/plan/query-tables.ts';
import { routesFor } from '../query/plan/routes.ts';
import { Scan } from '../query/scan/scan.ts';
import type { KernelState, TableState } from '../state/state.ts';

type Search = Pick<Query, 'where' | 'limit' | 'search' | 'offset' | 'computed'>;

/** Keys that are counted in one range: some microseconds. */
const countedKeysMax = 256;
/** A search in a table of up to this many rows cannot cost much more than its estimate. */
export const smallTableRowsMax = 1_000;
/** A search of up to this many rows has too few misses to be worth a trial. */
const fewRowsMax = 64;
/** Searches of one request that are tried, each for one slice. */
const trialsMax = 4;

/** The keys in the narrowest range of the primary key or an index, if it has few. `wide` and `scan` can reach any row. */
function countCandidates(state: KernelState, table: TableState, where: Where): number | 'wide' | 'scan' {
  const predicate = compileWhere(table, where);
  // A condition on related rows does not compile here.
  if (!predicate.ok) return relatedTablesOf(state, table, { where }).length > 0 ? 'scan' : 0;
  const effort = new Effort(true);
  const routes = routesFor(accessesOf(state, table), { predicate: predicate.value, order: [] }).filter(
    ({ score }) => score > 0,
  );
  for (const route of routes) {
    const keys = new Scan(table, route, null, effort);
    effort.startSlice();
    keys.advance(route.legs[0]?.access.kind === 'index' ? countedKeysMax * lookupWork : countedKeysMax);
    if (keys.isDone) return keys.examined;
  }
  return routes.length > 0 ? 'wide' : 'scan';
}

/** A write stores the old and the new row in the change log. */
const writeWork = (table: TableState, rows: number): number =>
  rowsWork(table, rows, (2 * rows * table.rowBytes) / (table.rows.size || 1));

/** Sums the estimated work of writes and searches, in the units of `bulkWorkMax`. */
export class WorkSum {
  work = 0;
  /** Whether a command inserts a large table's worth of rows, or searches one and so may cost far more than its estimate. */
  isBulk = false;
  /** Whether a write may have many misses while it finds its rows. */
  needsSearch = false;
  private trialsLeft = trialsMax;
  private readonly state: KernelState;
  /** The table of the latest command: requests mostly stay with one. */
  private last: TableState | undefined;

  constructor(state: KernelState) {
    this.state = state;
  }

  table({ tenantId, table }: { readonly tenantId: number; readonly table: string }): TableState | undefined {
    if (this.last?.tenantId !== tenantId || this.last.name !== table) {
      this.last = this.state.tables.get(namedKey(tenantId, table));
    }
    return this.last;
  }

  addRows(table: TableState | undefined, rows: number): void {
    this.work += table === undefined ? rows * bulkWork.row : writeWork(table, rows);
    if (table === undefined) return;
    for (const key of textIndexKeys(this.state, table)) {
      const entriesPerRow = (this.state.indexes.get(key)?.entries.size ?? 0) / (table.rows.size || 1);
      this.work += Math.ceil(rows * entriesPerRow * bulkWork.derived);
    }
  }

  addMatches(command: UpdateWhere<Fields> | DeleteWhere): void {
    const table = this.table(command);
    const rows = this.addSearch(table, command);
    if (table !== undefined && rows > fewRowsMax && this.trialsLeft-- > 0)
      this.needsSearch ||= needsSearchAhead(this.state, table, command);
    this.addRows(table, Math.min(rows, command.limit ?? bulkRowsMax));
  }

  /** Returns the number of rows that it is assumed to examine. */
  addSearch(table: TableState | undefined, search: Search): number {
    const isLarge = table !== undefined && table.rows.size > smallTableRowsMax;
    const rows = Math.min(table?.rows.size ?? 0, isLarge ? this.examinedRows(table, search) : smallTableRowsMax);
    this.work += bulkWork.command + rows;
    this.isBulk ||= isLarge;
    return rows;
  }

  private examinedRows(table: TableState, { where = {}, limit, search, offset = 0, computed }: Search): number {
    if (search !== undefined) return rowsExaminedMax;
    // Counting takes time, and a higher sum would change nothing.
    if (this.work > bulkWorkMax) return 0;
    const stored = computed === undefined ? where : ownConditions(where, (name) => !Object.hasOwn(computed, name));
    const candidates = countCandidates(this.state, table, stored);
    if (typeof candidates === 'number') return candidates;
    const endsEarly = candidates === 'wide' || Object.keys(where).length === 0;
    return endsEarly && computed === undefined
      ? Math.min(offset + (limit ?? rowsExaminedMax), rowsExaminedMax)
      : rowsExaminedMax;
  }
}

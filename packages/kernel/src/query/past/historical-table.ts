import { assert, err, ok, type Result } from '@kimberlite/base';
import { type KernelError, type Moment, type Query, rowsExaminedMax, type WriteToLog } from '@kimberlite/language';
import { isAbsentAt, isHashedAt, RowView, scratch, tenantKey, valueAt } from '@kimberlite/language/packed';
import { type ChangeBlock, changesIn, ChangeView, rowBefore, type Shape } from '../../history/change-chunk.ts';
import { type ChangeLog, changesBack } from '../../history/change-log.ts';
import {
  positionLost,
  positionUnavailable,
  projectionHasNoPast,
  queryTooLarge,
  tableCreatedLater,
  tooFarBack,
} from '../../rejections/reject-query.ts';
import { heldTables } from '../../rows/internal-tables.ts';
import { readRow, type RowMap } from '../../rows/row-record.ts';
import { resumeAfterLost } from '../../state/lost-positions.ts';
import { findTenant, type QueryTable, type TableState } from '../../state/state.ts';
import { hide, Overlay } from '../../storage/pages/overlay.ts';
import { PageTree } from '../../storage/pages/page-tree.ts';
import { RecordMap } from '../../storage/pages/record-map.ts';
import { rulesIn } from '../../versions/rules.ts';
import { type Effort, lookupWork, queryMemoryBytesMax, type Steps } from '../plan/effort.ts';
import { accessesOf, findTable, isGrouped, prepare, type QueryState } from '../plan/prepare-query.ts';
import { relatedTablesOf } from '../plan/query-tables.ts';
import type { Access } from '../plan/routes.ts';
import { PastIndexes, usefulIndexes } from './past-indexes.ts';
import { type UndoneChange, withPresentTypes } from './past-types.ts';
import { SoughtWords } from './sought-words.ts';

// A table's past is its current rows with the newest changes undone, using the tenant's change log. It reaches back as
// far as the log is retained, adds no cost to writes, and is the same on every replica.

export interface HistoricalTable {
  /** The table's past rows, with its current columns. */
  readonly table: QueryTable;
  /** The primary key and the current indexes. If rows have changed since, only those that `usefulIndexes` lists. */
  readonly accesses: readonly Access[];
  /** The query's `search`, reading the text index as it was at `position`. */
  readonly words?: SoughtWords | undefined;
  /** The position that the table reflects, and the time of the last change up to it (0 if none is retained). */
  readonly position: number;
  readonly timestamp: number;
}

/** Memory of a restored row's view and of its record, apart from the key. */
const undoneRowBytes = 160;

interface StoredChange {
  readonly block: ChangeBlock;
  readonly offset: number;
}

/**
 * A past row: the row itself if it had to be converted to the present column types, or else the location of the change
 * that holds it. A view into the change would keep its whole block of history in memory.
 */
type Restored = RowView | StoredChange;

const viewOf = (row: Restored): RowView =>
  row instanceof RowView ? row : (rowBefore(row.block.content.get().block, row.offset) as RowView);

/**
 * A table's rows with some changes undone. Restored rows stay in the change log: their records hold an index into
 * `restored`.
 */
class PastRows extends RecordMap<RowView> {
  private readonly present: RowMap;
  private readonly changes = new PageTree();
  private readonly restored: Restored[];

  constructor({ rows }: TableState) {
    const restored: Restored[] = [];
    super((memory, at) => {
      const { data } = memory;
      return isHashedAt(data, at)
        ? readRow(memory, at)
        : viewOf(restored[data.getUint32(valueAt(data, at))] as Restored);
    }, rows.size);
    this.present = rows;
    this.restored = restored;
  }

  get backlog(): RowMap['backlog'] {
    return this.present.backlog;
  }

  catchUp(recordsMax: number): boolean {
    return this.present.catchUp(recordsMax);
  }

  get isChanged(): boolean {
    return this.changes.size > 0;
  }

  /** Requests the current records each time, because the table may have been written since the last call. */
  records(low?: string, high?: string): Overlay {
    return new Overlay(this.present.records(low, high), this.changes);
  }

  /**
   * Undoes one change, and returns the bytes of memory that this adds. `stored` locates the change in history, or is
   * null if its rows were converted to new column types.
   */
  undo({ key, before: row, after }: UndoneChange, stored: StoredChange | null): number {
    const before = row === null ? null : (stored ?? row);
    const { changes, restored } = this;
    this.size += (before === null ? 0 : 1) - (after === null ? 0 : 1);
    const later = changes.find(key)?.data;
    if (before !== null && later !== undefined && !isAbsentAt(later, changes.foundAt)) {
      restored[later.getUint32(valueAt(later, changes.foundAt))] = before;
      return 0;
    }
    if (before === null) hide(changes, key);
    else {
      scratch.reset().u16(key.length);
      scratch.codeUnits(key);
      const value = scratch.beginLength();
      scratch.u32(restored.push(before) - 1);
      scratch.endLength(value);
      changes.put(key, scratch.data, 0);
    }
    return undoneRowBytes + key.length;
  }
}

const isLater = (change: WriteToLog, at: Moment): boolean =>
  'position' in at ? change.position > at.position : change.timestamp > at.timestamp;

/** Whether every change after `at` is still in the log. */
function reaches(log: ChangeLog, at: Moment, oldest: WriteToLog | undefined, created: number): boolean {
  if ('position' in at) return at.position >= log.floor;
  return log.floor === created || (oldest !== undefined && oldest.timestamp <= at.timestamp);
}

/**
 * The table that a query names, as it was at `at`. `outer` is the query that reads it through a relation, if one does.
 * Errors: those of `findTable`, PositionUnavailable, QueryTooExpensive.
 */
export function* historicalTable(
  state: QueryState,
  asked: Query,
  at: Moment,
  latestUs: number,
  effort: Effort,
  outer?: Query,
): Steps<Result<HistoricalTable, KernelError>> {
  if ('timestamp' in at && at.timestamp > Math.max(latestUs, state.timestamp)) {
    return err(positionUnavailable({ oldest: null, newest: state.position }));
  }
  const found = findTable(state, asked);
  if (!found.ok) return found;
  if (heldTables.includes(asked.table)) return pastTimers(state, found.value, at);
  const table = state.tables.get(found.value.key);
  if (table === undefined || table.tenantId === 0) return err(projectionHasNoPast());
  const relating = outer ?? (relatedTablesOf(state, table, asked).length > 0 ? asked : undefined);
  const indexes = new PastIndexes(
    table,
    usefulIndexes(table, accessesOf(state, table), asked, relating, effort),
    effort,
  );
  return yield* undoChanges(state, table, indexes, asked, at, effort);
}

/**
 * `$timers` or `$actions` at a given moment. These tables have no history, so this succeeds only for the current
 * position, or if the tenant has never had such a table.
 */
function pastTimers(state: QueryState, table: QueryTable, at: Moment): Result<HistoricalTable, KernelError> {
  const { position: newest, timestamp } = state;
  if ('position' in at && at.position > newest) return err(positionUnavailable({ oldest: null, newest }));
  const isKnown = 'position' in at && (at.position === newest || state.tables.get(table.key) === undefined);
  if (!isKnown) return err(positionUnavailable({ oldest: newest, newest }));
  return ok({ table, accesses: accessesOf(state, table), position: at.position, timestamp });
}

function* undoChanges(
  state: QueryState,
  table: TableState,
  indexes: PastIndexes,
  asked: Query,
  at: Moment,
  effort: Effort,
): Steps<Result<HistoricalTable, KernelError>> {
  const created = findTenant(state, table.tenantId)?.created;
  assert(created !== undefined, 'the tenant of a table exists');
  if ('position' in at && at.position > state.position) {
    return err(positionUnavailable({ oldest: null, newest: state.position }));
  }
  const log = state.changes.get(tenantKey(table.tenantId));
  if ('position' in at && at.position !== table.created && rulesIn(state.version).refusesLostPositions) {
    const resume = resumeAfterLost(state, table.tenantId, log, at.position);
    if (resume !== null) return err(positionLost(at.position, Math.max(resume, log?.floor ?? 0), state.position));
  }
  const notFound = err(tableCreatedLater(table.tenantId, table.name, table.created));
  if ('position' in at && at.position < table.created) return notFound;
  const words = asked.search && SoughtWords.open(state, table, asked.search, effort);
  if (words?.ok === false) return words;
  const rows = new PastRows(table);
  const accesses = accessesOf(state, table);
  // Changes to rows up to this key need not be undone, because the requested page begins after it.
  const afterKey = cursorKey(state, table, asked, effort);
  let last: WriteToLog | undefined;
  let block: ChangeBlock | null = null;
  const paged = afterKey !== null && 'position' in at && { table: table.name, position: at.position, key: afterKey };
  for (const change of log === undefined ? [] : paged ? changesAboveKey(log, paged, effort) : changesBack(log)) {
    if (!(change instanceof ChangeView)) {
      block = change;
      if (!paged) continue;
      effort.work += 2;
      if (effort.isDue) yield;
      continue;
    }
    last = change;
    if (!isLater(change, at)) break;
    // The table was created after the requested moment. The rows of an earlier table of this name are gone.
    if (change.position < table.created) return notFound;
    effort.examined += 1;
    if (effort.examined > effort.rowsMax) {
      return err(tooFarBack(table, { bound: 'rowsExaminedMax', limit: rowsExaminedMax }));
    }
    if (change.table === table.name && (afterKey === null || change.key > afterKey)) {
      const undone = withPresentTypes(table, change, effort);
      if (undone === undefined) return err(positionUnavailable({ oldest: change.position, newest: state.position }));
      effort.memoryBytes += rows.undo(
        undone,
        undone === change && block !== null ? { block, offset: change.offset } : null,
      );
      indexes.undo(undone);
      words?.value.undo(undone);
    }
    if (effort.isOverMemory) return err(queryTooLarge(table, queryMemoryBytesMax));
    effort.work += change.table === table.name ? 2 * lookupWork : 2;
    if (effort.isDue) yield;
  }
  if (log !== undefined && !reaches(log, at, last, created)) {
    return err(positionUnavailable({ oldest: log.floor, newest: state.position }));
  }
  // The last change at or before the requested moment.
  const newest = last !== undefined && !isLater(last, at) ? last : undefined;
  return ok({
    table: rows.isChanged ? { ...table, edit: null, rows, indexes: [] } : table,
    accesses: rows.isChanged ? [accesses[0] as Access, ...indexes.accesses()] : accesses,
    words: words?.value,
    // Report no position before the table's creation, because a client may use this position as the `at` of its next
    // query.
    position: 'position' in at ? at.position : Math.max(newest?.position ?? 0, table.created),
    timestamp: newest?.timestamp ?? 0,
  });
}

// A page in primary key order shows no row up to its cursor, so changes to those rows need not be undone. A scan that
// updates the rows it has read would otherwise undo all its earlier writes again for every page.

interface Paged {
  readonly table: string;
  /** The position of the snapshot. */
  readonly position: number;
  /** The cursor's key. */
  readonly key: string;
}

/**
 * Remembers which changes in a block of history the previous page had to undo. The next page starts at a higher key, so
 * it needs only a subset of them.
 */
interface Needed {
  readonly table: string;
  readonly key: string;
  readonly firstPosition: number;
  readonly indexes: readonly number[];
}

const neededByBlock = new WeakMap<ChangeBlock, Needed>();

/**
 * The changes in a block of history whose row keys are above the cursor. If the block reaches back to the position
 * being read, all its changes are returned.
 */
function neededIn(
  tenantId: number,
  shapes: readonly Shape[],
  block: ChangeBlock,
  { table, position, key }: Paged,
  effort: Effort,
): ChangeView[] {
  const cached = neededByBlock.get(block);
  const known = cached?.table === table && cached.key <= key && cached.firstPosition > position ? cached : undefined;
  if (known?.indexes.length === 0) return [];
  const changes = changesIn(tenantId, shapes, block, -1, known?.indexes);
  effort.work += 16 + 2 * changes.length;
  const firstPosition = known?.firstPosition ?? changes[0]?.position ?? 0;
  if (firstPosition <= position) return changes;
  const indexes: number[] = [];
  const needed = changes.filter((change, i) => {
    const isNeeded = change.table === table && change.key > key;
    if (isNeeded) indexes.push(known?.indexes[i] ?? i);
    return isNeeded;
  });
  if (indexes.length !== known?.indexes.length) {
    neededByBlock.set(block, { table, key, firstPosition, indexes });
  }
  return needed;
}

/**
 * The cursor's key if the query pages in ascending primary key order, or else null. It is always null for a query in
 * the log, because skipping changes would alter its counted work, which can decide a replicated outcome.
 */
function cursorKey(state: QueryState, table: TableState, asked: Query, effort: Effort): string | null {
  if (effort.isInLog || asked.cursor === undefined || isGrouped(asked) || asked.search !== undefined) return null;
  const prepared = prepare(state, table, asked, undefined);
  if (!prepared.ok) return null;
  const { order, after } = prepared.value;
  const isKeyOrder = order.every(({ place, descending }, i) => !descending && place === table.keyPlaces[i]);
  return isKeyOrder && after !== undefined ? after.key.join('') : null;
}

/** Like `changesBack`, with only the changes that a page may need. */
const changesAboveKey = (log: ChangeLog, paged: Paged, effort: Effort): ReturnType<typeof changesBack> =>
  changesBack(log, (tenantId, shapes, block) => neededIn(tenantId, shapes, block, paged, effort));

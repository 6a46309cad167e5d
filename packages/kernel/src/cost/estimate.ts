import type { ClientCommand, MoveTenant, TransactionPart, UpdateWhere, WriteCommand } from '@kimberlite/language';
import { bulkRowsMax, bulkWork, scheduledBytesMax, timerWork } from '@kimberlite/language';
import type { AlterTable, CreateIndex, CreateProjection, DeleteWhere, Query, Where } from '@kimberlite/language';
import { bulkBytesMax, keyBytesMax, overheads, returnedBytesMax, rowBytesMax } from '@kimberlite/language';
import { bulkWorkMax, rowsExaminedMax } from '@kimberlite/language';
import { addsData, type CommandWith } from '@kimberlite/language/commands';
import { type Fields, namedKey } from '@kimberlite/language/packed';
import { ownConditions } from '@kimberlite/language/queries';
import { compileGrouping } from '../aggregates/aggregate.ts';
import { emptyGroupBytes } from '../aggregates/group.ts';
import { needsSearchAhead } from '../commands/rows/search-ahead.ts';
import { compileWhere } from '../conditions/compile-where.ts';
import { rowsWork } from '../draft/write-limits.ts';
import { entryCount } from '../indexes/index-runs.ts';
import { textIndexKeys } from '../indexes/text-index.ts';
import { mayMiss } from '../prefetch/paged-tables.ts';
import { Effort, lookupWork } from '../query/plan/effort.ts';
import { accessesOf } from '../query/plan/prepare-query.ts';
import { relatedTablesOf } from '../query/plan/query-tables.ts';
import { routesFor } from '../query/plan/routes.ts';
import { Scan } from '../query/scan/scan.ts';
import type { IndexState, KernelState, TableState } from '../state/state.ts';
import { indexEstimate, projectionEstimate, textIndexEstimate } from './build-estimate.ts';

// What each command may cost, for the primary's batching and admission control. No outcome or hash depends on it.

type Search = Pick<Query, 'where' | 'limit' | 'search' | 'offset' | 'computed'>;

/** The most keys to count when estimating the size of a range. Counting them takes some microseconds. */
const countedKeysMax = 256;
/** A search in a table of up to this many rows cannot cost much more than its estimate. */
const smallTableRowsMax = 1_000;
/** A search of up to this many rows causes too few cache misses to be worth trying out beforehand. */
const fewRowsMax = 64;
/** The most searches per request that are run for one slice as a trial, to find out whether they are slow. */
const trialsMax = 4;
/**
 * The least work for which a write is prefetched, unless writes are already waiting for the disk. Less causes too few
 * cache misses.
 */
const prefetchedWorkMin = fewRowsMax * bulkWork.row;
const fewWordsBytesMax = 1_024;

/**
 * An upper bound on the rows that `where` matches, found by counting keys in the primary key or an index. Returns
 * `wide` if every range has too many keys to count, and `scan` if nothing narrows the search.
 */
function countCandidates(state: KernelState, table: TableState, where: Where): number | 'wide' | 'scan' {
  const predicate = compileWhere(table, where);
  // Conditions on related rows fail to compile here, so assume a scan for them. Any other failure reads no rows.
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

/**
 * The estimated work of writing this many rows of average size. Their bytes count twice, because history stores the old
 * and the new row.
 */
const writeWork = (table: TableState, rows: number): number =>
  rowsWork(table, rows, (2 * rows * table.rowBytes) / (table.rows.size || 1));

/** Sums the estimated work of writes and searches, in the units of `bulkWorkMax`. */
class WorkSum {
  work = 0;
  /**
   * Whether a command inserts a large table's worth of rows, or searches one and so may cost far more than its
   * estimate.
   */
  isBulk = false;
  /** Whether a write may have many cache misses while it finds its rows, so that its search should run ahead of it. */
  needsSearch = false;
  /** Whether a cascade, a search, a build or a row's words may lead to many more misses than the work suggests. */
  fansOut = false;
  private hasText = false;
  private readonly tables: TableState[] = [];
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
      if (this.last !== undefined) this.tables.push(this.last);
    }
    return this.last;
  }

  addRows(table: TableState | undefined, rows: number): void {
    this.work += table === undefined ? rows * bulkWork.row : writeWork(table, rows);
    if (table === undefined) return;
    for (const key of textIndexKeys(this.state, table)) {
      const entriesPerRow = entryCount(this.state.indexes.get(key) as IndexState) / (table.rows.size || 1);
      this.work += Math.ceil(rows * entriesPerRow * bulkWork.derived);
      this.hasText = true;
      this.fansOut ||= rows * entriesPerRow > fewRowsMax;
    }
  }

  noteDelete(table: TableState | undefined): void {
    this.fansOut ||= table !== undefined && table.referrers.length > 0;
  }

  needsPrefetch(sentBytes: number): boolean {
    if (this.work < prefetchedWorkMin && !this.fansOut && !(this.hasText && sentBytes > fewWordsBytesMax)) return false;
    return [...new Set(this.tables)].some((table) => mayMiss(this.state, table));
  }

  addMatches(command: UpdateWhere<Fields> | DeleteWhere): void {
    const table = this.table(command);
    const rows = this.addSearch(table, command);
    if (command.type === 'DeleteWhere') this.noteDelete(table);
    if (table !== undefined && rows > fewRowsMax && this.trialsLeft-- > 0)
      this.needsSearch ||= needsSearchAhead(this.state, table, command);
    this.addRows(table, Math.min(rows, command.limit ?? bulkRowsMax));
  }

  /** Adds the work of a search, and returns the number of rows that the search is assumed to examine. */
  addSearch(table: TableState | undefined, search: Search): number {
    const isLarge = table !== undefined && table.rows.size > smallTableRowsMax;
    const rows = Math.min(table?.rows.size ?? 0, isLarge ? this.examinedRows(table, search) : smallTableRowsMax);
    this.work += bulkWork.command + rows;
    this.isBulk ||= isLarge;
    const related = table === undefined ? [] : relatedTablesOf(this.state, table, search);
    this.tables.push(...related);
    this.fansOut ||= rows > fewRowsMax || related.length > 0;
    return rows;
  }

  private examinedRows(table: TableState, { where = {}, limit, search, offset = 0, computed }: Search): number {
    if (search !== undefined) return rowsExaminedMax;
    // Skip the counting once the sum exceeds the limit, because a higher sum would change no decision.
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

/** A cell's tag with its number or length. */
const cellBytes = 9;
/**
 * The most bytes that a decimal or uuid cell takes as stored text. The request's size does not cover them if the
 * decimal is sent as a number or the uuid is generated.
 */
const expandedCellBytes = 41;
/** A write stores its row in the table, and the old and new row in the change log. */
const rowCopies = 3;
/** Bytes of a text index for each byte of text, if no word repeats. */
const wordBytesPerByte = 24;

/** Estimates the budget that a write takes for `rows` rows, each of which was sent with `sentBytes` of values. */
function rowsBudgetBytes(state: KernelState, write: WriteCommand<Fields>, sentBytes: number, rows: number): number {
  const table = state.tables.get(namedKey(write.tenantId, write.table));
  if (table === undefined) return 0;
  const { rowBytes: rowOverheadBytes, entryBytes } = overheads[state.accounting];
  let rowBytes = sentBytes;
  // Add the table's average row size, because an `assign` expression can copy values that the request does not contain.
  if (write.type === 'UpdateWhere' && write.assign !== undefined) rowBytes += table.rowBytes / (table.rows.size || 1);
  for (const cell of table.omitted) {
    rowBytes += cellBytes + (typeof cell === 'string' || cell instanceof Uint8Array ? cell.length : 0);
  }
  for (const { type } of table.columns) if (type === 'decimal' || type === 'uuid') rowBytes += expandedCellBytes;
  const keyBytes = Math.min(keyBytesMax, rowBytes);
  let derivedBytes = table.indexes.length * (2 * keyBytes + entryBytes);
  for (const key of table.projections) {
    const projection = state.projections.get(key);
    if (projection !== undefined) derivedBytes += emptyGroupBytes(projection.grouping, '') + keyBytes;
  }
  const allRowsBytes = Math.min(bulkBytesMax, rows * (Math.min(rowBytesMax, rowBytes) + rowOverheadBytes));
  // Count returned rows at their stored size, because they may be remembered under an idempotency key and can be far
  // larger than the command.
  const storedBytes = (rows * table.rowBytes) / (table.rows.size || 1);
  const resultBytes = write.returning === undefined ? 0 : Math.min(returnedBytesMax, allRowsBytes + storedBytes);
  const wordBytes = textIndexKeys(state, table).length * wordBytesPerByte * Math.min(allRowsBytes, rows * sentBytes);
  return Math.ceil(rowCopies * allRowsBytes + wordBytes + rows * derivedBytes + resultBytes);
}

function indexBudgetBytes(state: KernelState, command: CreateIndex): number {
  const table = state.tables.get(namedKey(command.tenantId, command.table));
  if (table === undefined || state.indexes.has(namedKey(command.tenantId, command.index))) return 0;
  const places = command.columns.flatMap((name) => table.places.get(name) ?? []);
  if (places.length !== command.columns.length) return 0;
  if (!command.search) return indexEstimate(state, table, places);
  return places.every((place) => table.columns[place]?.type === 'text') ? textIndexEstimate(state, table, places) : 0;
}

function projectionBudgetBytes(state: KernelState, command: CreateProjection): number {
  const table = state.tables.get(namedKey(command.tenantId, command.table));
  if (table === undefined || state.projections.has(namedKey(command.tenantId, command.projection))) return 0;
  const grouping = compileGrouping(table, command.groupBy, command.aggregates);
  return grouping.ok ? projectionEstimate(table, grouping.value) : 0;
}

/** A written row's share of the objects that manage its page and its change. The row itself is outside the heap. */
const writeBytes = 64;
/** The rows that a mutation is assumed to write. They are known only once it has run. */
const callWrites = 16;
/** A tenant, or the schema of a table, index or projection. */
const schemaBytes = 16_384;

/** The size of a small row in a part of a moving tenant. */
const partRowBytes = 64;

/** An estimate of the most rows that a step of a move can store. */
const partRows = (move: MoveTenant): number => (move.step === 'store' ? Math.ceil(move.part.length / partRowBytes) : 0);

/** The most rows that the command can update. At least one, since earlier commands may be about to insert some. */
const matchesMax = (state: KernelState, { tenantId, table, limit }: UpdateWhere<Fields>): number =>
  Math.min(limit ?? bulkRowsMax, Math.max(1, state.tables.get(namedKey(tenantId, table))?.rows.size ?? 0));

/** A timer's row and expiry, without its name and transaction. */
const timerBytes = 256;
/** A started action's row and its entry in a list, without its input. */
const actionBytes = 768;
/** The budget that each byte of a moving tenant's part takes, with the entries of a few indexes. */
const partGrowth = 4;

type Estimated = ClientCommand | TransactionPart<Fields>;

/** The three costs of a type of command. Each is a function, because a caller needs only one, and some read rows. */
interface Estimate<C = Estimated> {
  work(sum: WorkSum, command: C): void;
  heap(state: KernelState, command: C): number;
  /** The budget that the command takes, apart from its heap. */
  bytes(state: KernelState, command: C, sentBytes: number): number;
}

const addsNothing: Estimate = { work: (sum) => (sum.work += timerWork.part), heap: () => 0, bytes: () => 0 };
const addsSchema: Estimate = { ...addsNothing, heap: () => schemaBytes, bytes: (_, __, sent) => Math.ceil(sent) };
const startsBuild: Estimate<CreateIndex | CreateProjection | AlterTable> = {
  ...addsSchema,
  work(sum, command) {
    sum.fansOut = sum.table(command) !== undefined || sum.fansOut;
    addsSchema.work(sum, command);
  },
};
const addsMessage: Estimate = { ...addsSchema, heap: () => writeBytes };
const writesRow: Estimate<WriteCommand<Fields>> = {
  work: (sum, command) => sum.addRows(sum.table(command), 1),
  heap: () => writeBytes,
  bytes: (state, command, sent) => rowsBudgetBytes(state, command, sent, 1),
};

type Estimates = { readonly [Type in Estimated['type']]: Estimate<Extract<Estimated, { type: Type }>> };

/**
 * The cost estimates by type of command. The type requires an entry for every command that adds data or writes rows.
 */
const estimates: Partial<Estimates> & Omit<Estimates, CommandWith<{ rows: 'none'; addsData: false }>['type']> = {
  Insert: writesRow,
  Upsert: writesRow,
  Update: writesRow,
  Increment: writesRow,
  Delete: {
    ...addsNothing,
    work(sum, command) {
      sum.noteDelete(sum.table(command));
      writesRow.work(sum, command);
    },
  },
  InsertMany: {
    work(sum, command) {
      sum.isBulk ||= command.rows.length > smallTableRowsMax;
      sum.addRows(sum.table(command), command.rows.length);
    },
    heap: (_, { rows }) => rows.length * writeBytes,
    bytes: (state, insert, sent) =>
      rowsBudgetBytes(state, insert, sent / (insert.rows.length || 1), insert.rows.length),
  },
  UpdateWhere: {
    work: (sum, command) => sum.addMatches(command),
    heap: (state, command) => matchesMax(state, command) * writeBytes,
    bytes: (state, command, sent) => rowsBudgetBytes(state, command, sent, matchesMax(state, command)),
  },
  DeleteWhere: { ...addsNothing, work: (sum, command) => sum.addMatches(command) },
  Query: { ...addsNothing, work: (sum, { query }) => sum.addSearch(sum.table(query), query) },
  Transaction: {
    work(sum, command) {
      sum.work += bulkWork.row * command.if.length;
      for (const { query } of command.reads ?? []) {
        if (query === undefined) sum.work += bulkWork.row;
        else sum.addSearch(sum.table(query), query);
      }
      for (const part of command.commands) estimate(part).work(sum, part);
    },
    heap: (state, { commands }) => commands.reduce((sum, part) => sum + estimate(part).heap(state, part), 0),
    bytes: (state, { commands }, sent) =>
      commands.reduce((sum, part) => sum + estimate(part).bytes(state, part, sent / commands.length), 0),
  },
  Invoke: { ...addsSchema, heap: () => callWrites * writeBytes },
  Publish: addsMessage,
  Send: addsMessage,
  Schedule: {
    ...addsMessage,
    bytes: (_, __, sent) => timerBytes + Math.ceil(Math.min(scheduledBytesMax, sent * cellBytes)),
  },
  StartAction: { ...addsMessage, bytes: (_, __, sent) => actionBytes + Math.ceil(sent) },
  SignOut: {
    work: (sum, { sessions }) => (sum.work += bulkWork.row * (sessions?.length ?? 1)),
    heap: (_, { sessions }) => writeBytes * (sessions?.length ?? 1),
    bytes: (_, { sessions }, sent) => timerBytes * (sessions?.length ?? 1) + Math.ceil(2 * sent),
  },
  CarryOver: {
    work(sum, { lastIds, signOuts, revocations }) {
      sum.isBulk = true;
      sum.work += bulkWork.row * (lastIds.length + signOuts.length + revocations.length);
    },
    heap: (_, { lastIds, signOuts, revocations }) =>
      writeBytes * (lastIds.length + signOuts.length + revocations.length),
    bytes: (_, { lastIds, signOuts }, sent) => timerBytes * (lastIds.length + signOuts.length) + Math.ceil(2 * sent),
  },
  CreateTenant: addsSchema,
  CreateTable: addsSchema,
  AlterTable: startsBuild,
  CreateIndex: { ...startsBuild, bytes: indexBudgetBytes },
  CreateProjection: { ...startsBuild, bytes: projectionBudgetBytes },
  StoreRelease: {
    ...addsNothing,
    heap: (_, command) => (addsData(command) ? command.put.length * writeBytes : 0),
    bytes: (_, command, sent) => (addsData(command) ? Math.ceil(sent) : 0),
  },
  MoveTenant: {
    // Only large parts count as bulk work. Delaying the small last parts of a move would prolong its write fence.
    work(sum, command) {
      sum.isBulk ||= partRows(command) > smallTableRowsMax;
      sum.work += timerWork.part + partRows(command) * (bulkWork.row + bulkWork.derived);
    },
    heap: (_, command) => (addsData(command) ? schemaBytes + partRows(command) * writeBytes : 0),
    bytes: (_, command) => (command.step === 'store' ? partGrowth * command.part.length : 0),
  },
};

const estimate = (command: Estimated): Estimate => estimates[command.type] ?? addsNothing;

/** Sums the estimated work of commands. `WorkSum` describes the totals. */
export class WorkEstimate {
  work = 0;
  isBulk = false;
  needsSearch = false;
  private readonly sum: WorkSum;

  constructor(state: KernelState) {
    this.sum = new WorkSum(state);
  }

  /** Whether the commands, in a request of this size, may have many misses. */
  needsPrefetch(sentBytes: number): boolean {
    return this.sum.needsPrefetch(sentBytes);
  }

  add(command: Estimated): void {
    estimate(command).work(this.sum, command);
    ({ work: this.work, isBulk: this.isBulk, needsSearch: this.needsSearch } = this.sum);
  }
}

/** A high estimate of the heap that the command adds; 0 for deletes, drops, settings and queries. */
export const heapGrowthBytes = (state: KernelState, command: ClientCommand): number =>
  estimate(command).heap(state, command);

/**
 * Estimates how much of the budget a command will take, including its heap. `sentBytes`, its share of the request,
 * stands in for the size of its values.
 */
export const budgetGrowthBytes = (state: KernelState, command: ClientCommand, sentBytes: number): number =>
  heapGrowthBytes(state, command) + estimate(command).bytes(state, command, sentBytes);

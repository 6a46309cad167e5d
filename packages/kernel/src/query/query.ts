import { err, ok, type Result } from '@kimberlite/base';
import type { Cell, Column, KernelError, Plan, Query, QueryAnswer, StoredRow } from '@kimberlite/language';
import { nullPart, readCell } from '@kimberlite/language/packed';
import { splitAggregates } from '@kimberlite/language/queries';
import { isSystemTable } from '@kimberlite/language/validation';
import type { Fold, Grouping } from '../aggregates/aggregate.ts';
import type { Cells } from '../conditions/cells.ts';
import { Matcher } from '../conditions/matcher.ts';
import { type Predicate, testOf } from '../conditions/predicate.ts';
import { groupTable } from '../indexes/projection.ts';
import { queryTooExpensive, queryTooLarge } from '../rejections/reject-query.ts';
import { typesProblem } from '../schema/expected-types.ts';
import { movedProblem } from '../state/gates.ts';
import type { QueryTable } from '../state/state.ts';
import { rulesIn } from '../versions/rules.ts';
import { version1Query } from './legacy/query.ts';
import { historicalTable } from './past/historical-table.ts';
import { SoughtWords } from './past/sought-words.ts';
import { cursorAfter } from './plan/cursor.ts';
import {
  bytesPerWork,
  Effort,
  finish,
  lookupWork,
  queryMemoryBytesMax,
  SlicedWork,
  type Steps,
} from './plan/effort.ts';
import { ComputationFailure } from './plan/failure.ts';
import { joinedTable } from './plan/joined-table.ts';
import { accessesOf, findTable, isGrouped, type Prepared, prepare, type QueryState } from './plan/prepare-query.ts';
import { oncePerForm } from './plan/query-forms.ts';
import type { Tables } from './plan/reference-path.ts';
import type { Route, Wanted } from './plan/routes.ts';
import { compileQueryWhere } from './relations/computed-where.ts';
import { withJoins } from './relations/joins.ts';
import { prepareRows } from './relations/prepare-rows.ts';
import { searchRelated } from './relations/related-search.ts';
import { RelatedTables } from './relations/related-tables.ts';
import { WithRows } from './relations/with-rows.ts';
import { type PlannedQuery, withFixedPlan } from './scan/fixed-plan.ts';
import type { Groups } from './scan/groups.ts';
import { type Offer, Scan, type Sink } from './scan/scan.ts';
import { advanceScan, advanceSlice, describeRoute, fetchRow, type Found, plan, type Source } from './scan/search.ts';
import { afterOf, awaitRow, heapWork, Selection } from './scan/selection.ts';
import { groupingOf, groupsFor, type QueryGrouping } from './scan/time-groups.ts';
import { searchText, selectText } from './text/search-text.ts';
import { tracing } from './tracing.ts';

export type Answered = Result<QueryAnswer, KernelError>;

/** The answer with the page of a finished selection. */
function answerFrom(
  state: QueryState,
  related: RelatedTables | null,
  prepared: Prepared,
  selection: Selection,
  fetch: (key: string) => StoredRow,
  { route, rank }: Omit<Found<unknown>, 'sink'>,
  { sorted, examined }: Pick<Plan, 'sorted' | 'examined'>,
): Answered {
  const { position, timestamp } = state;
  const { rows } = selection.page;
  const lastKey = selection.hasMore ? selection.keys.at(-1) : undefined;
  const answer: QueryAnswer & { plan?: Plan } =
    lastKey === undefined
      ? { rows, position, timestamp }
      : { rows, cursor: cursorAfter(prepared, state, fetch(lastKey), rank), position, timestamp };
  if (prepared.query.explain !== true) return ok(answer);
  const names = related?.names ?? [];
  answer.plan = Object.assign(describeRoute(route), { sorted, examined }, names.length > 0 && { related: names });
  return ok(answer);
}

/**
 * Answers a query with a cached plan from `withFixedPlan`. The scan reads only one page of rows, so it cannot exceed
 * the limits for queries in the log.
 */
function* answerPlanned(state: QueryState, source: Source, { prepared, route, work }: PlannedQuery): Steps<Answered> {
  const { table, effort } = source;
  const wanted = prepared.query.with;
  const related = wanted && (yield* RelatedTables.open(state, table, prepared.query, null, effort));
  if (related?.ok === false) return related;
  const withRows = wanted && related && WithRows.prepare(related.value, table, wanted);
  if (withRows?.ok === false) return withRows;
  effort.chargePlanning(work);
  effort.route = route;
  const selection = new Selection(prepared, route.orderedColumns, effort);
  const scan = new Scan(table, route, selection, effort);
  while (!advanceSlice(scan, effort)) yield;
  effort.examined += scan.examined;
  effort.bytesRead += scan.bytesRead;
  if (effort.isOverMemory) return err(queryTooLarge(table, queryMemoryBytesMax));
  const problem = withRows && (yield* withRows.value.addTo(selection));
  if (problem !== undefined) return err(problem);
  const fetch = (key: string): StoredRow => fetchRow(source, key);
  const plan = { sorted: false, examined: effort.examined };
  return answerFrom(state, related?.value ?? null, prepared, selection, fetch, { route }, plan);
}

function* answerRows(
  state: QueryState,
  related: RelatedTables,
  own: Source,
  asked: Query,
  words: SoughtWords | undefined,
): Steps<Answered> {
  const { effort } = own;
  const resolved = prepareRows(related, own, asked);
  if (!resolved.ok) return resolved;
  const { source, prepared } = resolved.value;
  const withRows = asked.with && WithRows.prepare(related, own.table, asked.with);
  if (withRows?.ok === false) return withRows;
  const order = prepared.totalOrder;
  const found = words
    ? yield* selectText(source, words, prepared)
    : yield* searchRelated(source, {
        predicate: prepared.predicate,
        order,
        askedOrder: prepared.order,
        after: afterOf(prepared),
        sortWork:
          prepared.limit * (2 * heapWork + lookupWork) + Math.min(prepared.offset, own.table.rows.size) * heapWork,
        sinkFor: ({ orderedColumns }) => new Selection(prepared, orderedColumns, effort),
      });
  if (!found.ok) return found;
  const { sink, route } = found.value;
  effort.route = route;
  const fetch = (key: string): StoredRow => fetchRow(source, key);
  yield* sink.finish(fetch);
  const problem = withRows && (yield* withRows.value.addTo(sink));
  if (problem !== undefined) return err(problem);
  // Finish counting the last row's related rows now. The cursor is built from that row's computed columns, and building
  // it cannot pause.
  const lastKey = asked.computed && sink.hasMore ? sink.keys.at(-1) : undefined;
  if (lastKey !== undefined) yield* awaitRow(fetch, lastKey, effort);
  const plan = { sorted: route.orderedColumns < order.length, examined: effort.examined };
  return answerFrom(state, related, prepared, sink, fetch, found.value, plan);
}

interface Aggregated {
  readonly size: number;
  readonly row: (group: number) => StoredRow;
  readonly route: Route;
}

function* aggregate(
  source: Source,
  predicate: Predicate,
  grouping: QueryGrouping,
  version: number,
  words: SoughtWords | undefined,
): Steps<Result<Aggregated, KernelError>> {
  const direct = words ? null : yield* aggregateDirectly(source, predicate, grouping);
  if (direct !== null) return ok({ size: 1, row: () => ({ version, cells: direct.cells }), route: direct.route });
  const sinkFor = (): Groups => groupsFor(grouping, source.effort);
  const found = words
    ? yield* searchText(source, words, predicate, sinkFor())
    : yield* searchRelated(source, { predicate, order: [], askedOrder: [], sortWork: 0, sinkFor });
  if (!found.ok) return found;
  const { sink, route } = found.value;
  return ok({ size: sink.size, row: (group) => sink.row(group, version), route });
}

/**
 * Resolves a grouping once for each form of query. Do not use it for queries with expressions: in the cache key, their
 * constants could be mistaken for list sizes and names.
 */
const resolveGroups = oncePerForm(['groupBy', 'aggregates'], (table, asked) => {
  const grouping = groupingOf(table, asked);
  return grouping.ok ? ok({ grouping: grouping.value, groups: groupTable(grouping.value, table) }) : grouping;
});

function* answerGroups(
  state: QueryState,
  related: RelatedTables,
  own: Source,
  asked: Query,
  words: SoughtWords | undefined,
): Steps<Answered> {
  const joined = withJoins(related, own, asked);
  if (!joined.ok) return joined;
  const source = joined.value;
  const { table, effort } = source;
  const split = splitAggregates(asked.aggregates);
  const resolved = resolveGroups(table, split.computed ? { ...asked, aggregates: split.folded } : asked);
  if (!resolved.ok) return resolved;
  const { grouping, groups } = resolved.value;
  const predicate = compileQueryWhere(related, own.table, source.joins, asked.where ?? {});
  if (!predicate.ok) return predicate;
  const shown = withJoins(related, { table: groups, accesses: [], effort }, split);
  if (!shown.ok) return shown;
  const prepared = prepare(state, shown.value.table, asked, asked.having);
  if (!prepared.ok) return prepared;
  const aggregated = yield* aggregate(source, predicate.value, grouping, state.position, words);
  if (!aggregated.ok) return aggregated;
  const { size, row: folded, route } = aggregated.value;
  effort.route = route;
  const { joins } = shown.value;
  const row = joins === undefined ? folded : (index: number): StoredRow => joins.widen(folded(index));
  const selection = new Selection(prepared.value, 0, effort);
  const having = new Matcher(prepared.value.predicate, prepared.value.table, selection.places);
  const { cells } = having;
  let testedBytes = 0;
  let group = 0;
  const offer = { cells, key: () => String(group), row: () => row(group) };
  for (; group < size; group++) {
    cells.load(row(group));
    const { bytesRead } = cells;
    const matches = asked.having === undefined || having.matchesLoaded();
    if (asked.having !== undefined) {
      testedBytes += cells.bytesRead - bytesRead;
      effort.work += having.extraWork + Math.floor((cells.bytesRead - bytesRead) / bytesPerWork);
      if (testedBytes > effort.bytesMax) {
        return err(queryTooExpensive(table, { bound: 'charactersExaminedMax', limit: effort.bytesMax }, []));
      }
    }
    if (matches) selection.take(offer);
    if (effort.isOverMemory) return err(queryTooLarge(table, queryMemoryBytesMax));
    if (effort.isDue) yield;
  }
  const plan = { sorted: asked.orderBy !== undefined, examined: effort.examined + size };
  const fetch = (key: string): StoredRow => row(Number(key));
  yield* selection.finish(fetch);
  return answerFrom(state, related, prepared.value, selection, fetch, { route }, plan);
}

/**
 * Runs a query in slices. `latestUs` is an upper bound on the current time; if it is null, the query's `at` is ignored.
 */
function* steps(state: QueryState, asked: Query, latestUs: number | null, effort: Effort): Steps<Answered> {
  effort.query = asked;
  tracing.tracer?.queryStarted(effort);
  const problem =
    movedProblem(state, asked.tenantId) ?? (asked.types && typesProblem(state, asked.tenantId, asked.types));
  if (problem !== undefined) return err(problem);
  const past =
    latestUs === null ? undefined : asked.at && (yield* historicalTable(state, asked, asked.at, latestUs, effort));
  if (past?.ok === false) return past;
  const found = past === undefined ? findTable(state, asked) : ok(past.value.table);
  if (!found.ok) return found;
  const table = found.value;
  const isSystem = isSystemTable(table.name);
  if (isSystem && countsAsBuilt(table.name, effort)) {
    effort.examined += table.rows.size;
    effort.work += table.rows.size * lookupWork;
  }
  const then =
    past === undefined ? state : { ...state, position: past.value.position, timestamp: past.value.timestamp };
  const source = { table, accesses: past?.value.accesses ?? accessesOf(state, table), effort };
  const planned = isSystem ? null : withFixedPlan(state, source, asked);
  if (planned !== null) return yield* answerPlanned(state, source, planned);
  const related = yield* RelatedTables.open(state, table, asked, latestUs, effort);
  if (!related.ok) return related;
  const words = past?.value.words
    ? ok(past.value.words)
    : asked.search && SoughtWords.open(state, table, asked.search, effort);
  if (words?.ok === false) return words;
  try {
    return yield* (isGrouped(asked) ? answerGroups : answerRows)(then, related.value, source, asked, words?.value);
  } catch (error) {
    if (error instanceof ComputationFailure) return err(error.rejection);
    throw error;
  }
}

/** A query that is answered in slices. Its state must be one that later commands leave valid, not a draft. */
export class QueryRun extends SlicedWork<Answered> {
  /** `latestUs` is an upper bound on the current time. */
  constructor(state: QueryState, asked: Query, latestUs: number = state.timestamp) {
    super((effort) => steps(state, asked, latestUs, effort));
  }
}

/**
 * Runs a validated query to its end without changing the state. Errors: TenantNotFound, TableNotFound, ColumnNotFound,
 * TypeMismatch, InvalidCommand, QueryTooExpensive, PositionUnavailable, StateTransitionFailed. `latestUs` is an upper
 * bound on the current time. A query in the log omits it, so that every replica uses the op's timestamp.
 */
export function query(state: QueryState, asked: Query, latestUs: number = state.timestamp): Answered {
  if (!rulesIn(state.version).hasRichQueries) return version1Query(state, asked, latestUs);
  return queryWith(new Effort(state.version !== undefined), state, asked, latestUs);
}

/** Runs a query with the executor of protocol version 2 and later. Its cost is left in `effort`, even if it fails. */
export function queryWith(effort: Effort, state: QueryState, asked: Query, latestUs = state.timestamp): Answered {
  const answered = finish(steps(state, asked, latestUs, effort), effort);
  state.compared?.(effort.bytesRead);
  return answered;
}

/**
 * Runs a query on the present state, whatever its `at`. Its cursor may come from a page that was read with that `at`.
 */
export const presentSteps = (effort: Effort, state: QueryState, asked: Query): Steps<Answered> =>
  steps(state, asked, null, effort);

/** Runs a query on the rows of an earlier position. */
export const pastSteps = (effort: Effort, state: QueryState, asked: Query, position: number): Steps<Answered> =>
  steps(state, { ...asked, at: { position } }, state.timestamp, effort);

export const queryPresent = (effort: Effort, state: QueryState, asked: Query): Answered =>
  finish(presentSteps(effort, state, asked), effort);

/**
 * The columns of a query's result, before `select` is applied. Columns from reference paths and expressions are
 * included only if `state` is given.
 */
export function answerColumns(own: QueryTable, asked: Query, state?: Tables): readonly Column[] {
  const joined = state && joinedTable(state, own, asked);
  const table = joined?.ok ? joined.value : own;
  if (!isGrouped(asked)) return table.columns;
  const split = splitAggregates(asked.aggregates);
  const resolved = resolveGroups(table, split.computed ? { ...asked, aggregates: split.folded } : asked);
  if (!resolved.ok) return [];
  const shown = state && joinedTable(state, resolved.value.groups, split);
  return shown?.ok ? shown.value.columns : resolved.value.grouping.columns;
}

// Aggregates over all matching rows that need not read them all: a count is the table's size or a count of keys, and a
// minimum or maximum is at one end of an index.

interface Computed {
  readonly cell: Cell;
  readonly route: Route;
}

/**
 * Computes one aggregate without reading all rows. It returns null if it reaches a limit, and the caller then falls
 * back to reading them.
 */
type Shortcut = () => Steps<Computed | null>;

/** Keeps one column's value in the row that sorts first by it. */
class Extreme implements Sink {
  readonly places: readonly number[];
  readonly isSatisfied: (() => boolean) | null;
  cell: Cell = null;
  private best: ReturnType<Cells['comparable']> = null;
  private readonly fold: Fold;

  constructor(fold: Fold, isOrdered: boolean) {
    this.fold = fold;
    this.places = [fold.place];
    this.isSatisfied = isOrdered ? () => this.cell !== null : null;
  }

  take({ cells }: Offer): void {
    const { kind, place } = this.fold;
    if (this.best !== null && cells.compare(place, this.best) * (kind === 'min' ? 1 : -1) >= 0) return;
    this.best = cells.comparable(place);
    this.cell = readCell(cells.memory, cells.offsets[place] as number);
  }
}

/** Extends the predicate to require that the aggregate's column is not null. */
function withValue({ table }: Source, predicate: Predicate, { place }: Fold): Predicate {
  if (place < 0 || !(table.columns[place] as Column).nullable) return predicate;
  return { kind: 'and', parts: [predicate, testOf(place, 'ne', nullPart, null)] };
}

function countShortcut(source: Source, predicate: Predicate): Shortcut | undefined {
  const { table, effort } = source;
  const route = plan(source, { predicate, order: [] }).find(({ legs }) => legs.every((leg) => !leg.filter));
  if (route === undefined) return undefined;
  return function* () {
    if (route.score === 0) return { cell: table.rows.size, route };
    const keys = new Scan(table, route, null, effort);
    yield* advanceScan(keys, effort);
    effort.examined += keys.examined;
    return keys.isDone && !keys.isOverLimit ? { cell: keys.examined, route } : null;
  };
}

function extremeShortcut(source: Source, predicate: Predicate, fold: Fold): Shortcut | undefined {
  const order = [{ place: fold.place, descending: fold.kind === 'max' }];
  const wanted: Wanted = { predicate, order };
  if (!plan(source, wanted).some(({ orderedColumns }) => orderedColumns > 0)) return undefined;
  return function* () {
    const sinkFor = ({ orderedColumns }: Route): Extreme => new Extreme(fold, orderedColumns > 0);
    const found = yield* searchRelated(source, { predicate, order, askedOrder: order, sortWork: 0, sinkFor });
    return found.ok ? { cell: found.value.sink.cell, route: found.value.route } : null;
  };
}

/** The aggregates' values and the last route used, or null unless every aggregate has a shortcut. */
function* aggregateDirectly(
  source: Source,
  predicate: Predicate,
  { by, folds }: Grouping,
): Steps<{ readonly cells: readonly Cell[]; readonly route: Route } | null> {
  const shortcuts: Shortcut[] = [];
  for (const fold of by.length === 0 && source.joins === undefined ? folds : []) {
    const own = withValue(source, predicate, fold);
    const isExtreme = fold.kind === 'min' || fold.kind === 'max';
    const shortcut =
      fold.kind === 'count' ? countShortcut(source, own) : isExtreme ? extremeShortcut(source, own, fold) : undefined;
    if (shortcut === undefined || source.effort.examined > source.effort.rowsMax) return null;
    shortcuts.push(shortcut);
    if (source.effort.isDue) yield;
  }
  const cells: Cell[] = [];
  let route: Route | undefined;
  for (const shortcut of shortcuts) {
    // For a query in the log, all shortcuts together share one limit on rows.
    const computed = source.effort.examined > source.effort.rowsMax ? null : yield* shortcut();
    if (computed === null) return null;
    cells.push(computed.cell);
    route = computed.route;
    if (source.effort.isDue) yield;
  }
  return route === undefined ? null : { cells, route };
}

/**
 * Whether all rows of a system table count as examined, because the table is rebuilt for each query. `$revocations`
 * is not built that way, but a query in the log must still count it as released versions did.
 */
function countsAsBuilt(name: string, { isInLog }: Effort): boolean {
  return name === '$revocations' ? isInLog : !['$moves', '$releases', '$signOuts', '$issuedIds'].includes(name);
}

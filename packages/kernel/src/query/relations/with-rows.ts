import { assert, err, ok, type Result } from '@kimberlite/base';
import type { Column, KernelError, Row, StoredRow, Value, With } from '@kimberlite/language';
import { queryReplyBytesMax } from '@kimberlite/language';
import { afterPrefix } from '@kimberlite/language/packed';
import { showCell } from '@kimberlite/language/values';
import { compileWhere } from '../../conditions/compile-where.ts';
import type { Predicate } from '../../conditions/predicate.ts';
import { unknownRelation } from '../../rejections/reject-path.ts';
import {
  type QueryBound,
  queryTooLarge,
  relatedRowsTooLarge,
  relatedRowsTooMany,
  relationIsColumn,
} from '../../rejections/reject-query.ts';
import { cellAt } from '../../rows/columns.ts';
import {
  childPrefix,
  findRelation,
  keyPartsOf,
  parentKeyOf,
  type Relation,
  relationNames,
} from '../../schema/relations.ts';
import type { QueryTable } from '../../state/state.ts';
import { type Effort, lookupWork, queryMemoryBytesMax, type Steps } from '../plan/effort.ts';
import { Bounds, type KeyRange } from '../plan/key-ranges.ts';
import type { Prepared } from '../plan/prepare-query.ts';
import type { Access, Route } from '../plan/routes.ts';
import { Scan } from '../scan/scan.ts';
import { advanceScan, fetchRow, plan, search, type Source } from '../scan/search.ts';
import { Selection } from '../scan/selection.ts';
import { type PreparedRows, prepareRows } from './prepare-rows.ts';
import type { RelatedTables } from './related-tables.ts';

// Adds the related rows of `with` to a finished page, one row at a time. Where the page ends depends only on the sizes
// of the rows, so a query gives the same result in the log as outside it.

/** Bytes that a related row, or the member that holds it, counts for beyond its names and values. */
const nestingBytes = 8;
/** The limit for a list of related rows that has none of its own. That many rows can never fit in a page. */
const unlimited = queryReplyBytesMax / nestingBytes;

/**
 * How to find one row's related rows: a key prefix if an index or the primary key leads to them, or else a predicate.
 * Null if the row's reference is null.
 */
type Link = string | Predicate | null;

/** One relation of a `with`, prepared for all rows. */
class Level {
  readonly name: string;
  readonly relation: Relation;
  readonly nested: readonly Level[];
  readonly source: Source;
  private readonly prepared: Prepared;
  private readonly from: QueryTable;
  /**
   * The columns on which the tables are joined: `linked` has their indexes in the related table, and `linking` in
   * `from`.
   */
  private readonly linked: readonly number[];
  private readonly linking: readonly number[];
  /**
   * The values of the join columns for each lookup so far, by key prefix. They are collected only if the caller has set
   * `Effort.followed`.
   */
  private readonly links: Map<string, Row> | undefined;
  /**
   * The scan that is reused for each row's related rows. Undefined if the reference's index is unavailable, as it can
   * be in a query with `at`.
   */
  private readonly planned: { route: LinkRoute; selection: Selection; scan: Scan } | undefined;

  constructor(name: string, from: QueryTable, relation: Relation, rows: PreparedRows, nested: readonly Level[]) {
    const { source } = rows;
    const { table, effort, joins } = source;
    this.name = name;
    this.from = from;
    this.relation = relation;
    this.nested = nested;
    this.source = source;
    this.prepared = { ...rows.prepared, limit: rows.prepared.query.limit ?? unlimited };
    this.linked = relation.isMany ? relation.reference.places : table.keyPlaces;
    this.linking = relation.isMany ? from.keyPlaces : relation.reference.places;
    if (effort.followed !== undefined) {
      this.links = new Map();
      effort.followed.push({ query: rows.prepared.query, links: this.links });
    }
    const route = linkRoute(source, this.prepared, this.linked);
    if (route === undefined) return;
    const selection = new Selection(this.prepared, route.orderedColumns, effort);
    this.planned = { route, selection, scan: new Scan(table, route, joins?.around(selection) ?? selection, effort) };
  }

  linkOf(row: StoredRow): Link {
    const { from, links } = this;
    const { isMany, table, reference } = this.relation;
    const prefix = isMany ? childPrefix(table, reference, keyPartsOf(from, row)) : parentKeyOf(from, reference, row);
    if (prefix !== null && links?.has(prefix) === false) links.set(prefix, this.valuesOf(row));
    if (prefix === null || this.planned !== undefined) return prefix;
    // The values can serve as a `where` of equalities. Keys hold no JSON, so none can be mistaken for operators.
    const predicate = compileWhere(table, this.valuesOf(row));
    assert(predicate.ok, "a reference's columns have the types of the parent's key");
    return predicate.value;
  }

  /**
   * Selects the related rows that a link leads to. They are incomplete if a limit for queries in the log is exceeded,
   * or the page is too large.
   */
  *select(link: string | Predicate): Steps<Result<Selection, KernelError>> {
    const { source, prepared, planned } = this;
    const { effort } = source;
    let selection: Selection;
    if (planned !== undefined && typeof link === 'string') {
      const { route, scan } = planned;
      selection = planned.selection;
      selection.restart();
      scan.restart(rangeBehind(route, link)).advance(Number.POSITIVE_INFINITY);
      if (!scan.isDone) yield* advanceScan(scan, effort);
      // Check the memory limit before sorting, which may release memory and hide the excess.
      if (effort.isOverMemory) return err(queryTooLarge(source.table, queryMemoryBytesMax));
      // Count at least one row, because finding no related rows takes a search too.
      effort.examined += Math.max(scan.examined, 1);
      effort.bytesRead += scan.bytesRead;
    } else {
      const found = yield* search(source, {
        predicate: { kind: 'and', parts: [link as Predicate, prepared.predicate] },
        order: prepared.totalOrder,
        askedOrder: prepared.order,
        sortWork: 0,
        sinkFor: ({ orderedColumns }) => new Selection(prepared, orderedColumns, effort),
      });
      if (!found.ok) return found;
      selection = found.value.sink;
    }
    if (selection.needsSorting) yield* selection.finish(this.fetch);
    return ok(selection);
  }

  /** The values that a row's related rows have in the columns of the link. */
  private valuesOf(row: StoredRow): Row {
    const values: Record<string, Value> = {};
    for (let i = 0; i < this.linked.length; i++) {
      const { name, type } = this.relation.table.columns[this.linked[i] as number] as Column;
      values[name] = showCell(type, cellAt(this.from, row, this.linking[i] as number));
    }
    return values;
  }

  private readonly fetch = (key: string): StoredRow => fetchRow(this.source, key);
}

function prepareLevels(related: RelatedTables, from: QueryTable, wanted: With): Result<readonly Level[], KernelError> {
  const levels: Level[] = [];
  for (const [name, member] of Object.entries(wanted)) {
    const found = findRelation(related.state, from, name);
    if (!found.ok) return found;
    if (from.places.has(name)) return err(relationIsColumn(from, name));
    if (found.value === undefined) return err(unknownRelation(from, name, relationNames(related.state, from)));
    const own = related.source(found.value.table);
    const asked = { tenantId: from.tenantId, table: own.table.name, ...(member !== true && member) };
    const rows = prepareRows(related, own, asked);
    if (!rows.ok) return rows;
    const nested = prepareLevels(related, own.table, asked.with ?? {});
    if (!nested.ok) return nested;
    levels.push(new Level(name, from, found.value, rows.value, nested.value));
  }
  return ok(levels);
}

/** The chain of nested `with` relations that was being read when the page became too large. */
type Overflow = Level[];

/**
 * The dotted path to the innermost to-many relation in `levels`, such as `orders.lines`. The error advises limiting
 * that relation.
 */
function listPath(levels: Overflow): string {
  const end = levels.findLastIndex(({ relation }) => relation.isMany) + 1 || levels.length;
  return levels
    .slice(0, end)
    .map(({ name }) => name)
    .join('.');
}

/** The `with` of one query. */
export class WithRows {
  private readonly table: QueryTable;
  private readonly levels: readonly Level[];
  private readonly effort: Effort;
  /** Bytes of the page so far. */
  private bytes = 0;
  /**
   * Limits on `effort.examined` and `effort.bytesRead` for a query in the log. All relations of the `with` together get
   * the same allowance as the main query.
   */
  private examinedMax = 0;
  private bytesReadMax = 0;

  private constructor(table: QueryTable, levels: readonly Level[], effort: Effort) {
    this.table = table;
    this.levels = levels;
    this.effort = effort;
  }

  static prepare(related: RelatedTables, table: QueryTable, wanted: With): Result<WithRows, KernelError> {
    const levels = prepareLevels(related, table, wanted);
    return levels.ok ? ok(new WithRows(table, levels.value, related.effort)) : levels;
  }

  /** Adds their related rows to the rows of a finished selection, and removes those that then no longer fit. */
  *addTo(selection: Selection): Steps<KernelError | undefined> {
    const { table, effort } = this;
    const { page, keys } = selection;
    this.examinedMax = effort.examined + effort.rowsMax;
    this.bytesReadMax = effort.bytesRead + effort.bytesMax;
    for (let i = 0; i < keys.length; i++) {
      this.bytes += (page.ends[i] as number) - (page.ends[i - 1] ?? 0);
      const stopped = yield* this.extend(table, keys[i] as string, page.rows[i] as Row, this.levels);
      if (stopped === undefined) continue;
      if (!Array.isArray(stopped)) return stopped;
      if (i === 0) return relatedRowsTooLarge(table, listPath(stopped), queryReplyBytesMax);
      page.rows.length = i;
      keys.length = i;
      selection.hasMore = true;
    }
    return undefined;
  }

  private *extend(
    table: QueryTable,
    key: string,
    shown: Record<string, unknown>,
    levels: readonly Level[],
  ): Steps<KernelError | Overflow | undefined> {
    const { effort } = this;
    const row = table.rows.get(key);
    assert(row !== undefined, 'a selected row is in its table');
    // Read all links now, because the row is valid only until the next pause.
    const links = levels.map((level) => level.linkOf(row));
    effort.work += lookupWork + 4 * levels.length;
    for (let i = 0; i < levels.length; i++) {
      const level = levels[i] as Level;
      const link = links[i] as Link;
      const selected = link === null ? undefined : yield* level.select(link);
      if (selected?.ok === false) return selected.error;
      const problem = this.limitProblem();
      if (problem !== undefined) return problem;
      const { rows = [], bytes = 0 } = selected?.value.page ?? {};
      this.bytes += level.name.length + bytes + nestingBytes * (rows.length + 1);
      if (this.bytes > queryReplyBytesMax) return [level];
      shown[level.name] = level.relation.isMany ? rows : (rows[0] ?? null);
      if (effort.isDue) yield;
      if (selected === undefined || level.nested.length === 0) continue;
      for (const [at, nestedKey] of selected.value.keys.entries()) {
        const stopped = yield* this.extend(level.source.table, nestedKey, rows[at] as Row, level.nested);
        if (stopped !== undefined) return Array.isArray(stopped) ? [level, ...stopped] : stopped;
      }
    }
    return undefined;
  }

  private limitProblem(): KernelError | undefined {
    const { table, effort } = this;
    if (effort.examined <= this.examinedMax && effort.bytesRead <= this.bytesReadMax) return undefined;
    const bound: QueryBound =
      effort.examined > this.examinedMax
        ? { bound: 'rowsExaminedMax', limit: effort.rowsMax }
        : { bound: 'charactersExaminedMax', limit: effort.bytesMax };
    return relatedRowsTooMany(table, bound);
  }
}

// All related rows of one row have the same values in the join columns. So a scan of an index that starts with those
// columns is planned once, for the rest of its key, and each row only supplies the key prefix.

/** A route with one leg, whose range is set for each row. */
interface LinkRoute extends Route {
  /** What follows the prefix in the keys of all matching rows. */
  readonly rest: KeyRange;
  /** Whether the prefix is the whole key of the only row. */
  readonly isByKey: boolean;
  /** How good the route is compared with those of other indexes. The highest rank wins. */
  readonly rank: number;
}

function routeBehind(source: Source, prepared: Prepared, linked: readonly number[], access: Access): LinkRoute {
  const { predicate, query } = prepared;
  const isFree = (place: number): boolean => !linked.includes(place);
  const total = prepared.totalOrder;
  const order = total.filter(({ place }) => isFree(place));
  const accesses = [{ ...access, places: access.places.filter(isFree) }];
  const { orderedColumns, descending } = plan({ ...source, accesses }, { predicate, order })[0] as Route;
  const { ranges, score, isExact } = new Bounds(predicate).narrow(access.places.slice(linked.length));
  // Scan one range that spans all the condition's ranges. A row has few related rows, so that costs less than seeking
  // to each range.
  const rest = { low: ranges[0]?.low ?? '', high: ranges.length === 0 ? '' : ranges.at(-1)?.high };
  const unordered = order[orderedColumns];
  // If the query has a limit, a route in the wanted order ranks above one that a range narrows, but below one that an
  // equality narrows.
  const orderRank = (unordered === undefined ? 3 : Math.min(orderedColumns, 1)) / (query.limit === undefined ? 4 : 1);
  return {
    legs: [{ access, ranges: [], filter: isExact && ranges.length === 1 ? null : predicate }],
    score,
    orderedColumns: unordered === undefined ? total.length : orderedColumns && total.indexOf(unordered),
    descending,
    rest,
    isByKey: access.kind === 'primary-key' && access.places.length === linked.length,
    rank: 2 * score + orderRank,
  };
}

/** The best route among the rows with given values at the places `linked`. Undefined if no map starts with them. */
function linkRoute(source: Source, prepared: Prepared, linked: readonly number[]): LinkRoute | undefined {
  let best: LinkRoute | undefined;
  for (const access of source.accesses) {
    if (!linked.every((place, i) => access.places[i] === place)) continue;
    const route = routeBehind(source, prepared, linked, access);
    if (best === undefined || route.rank > best.rank) best = route;
  }
  return best;
}

function rangeBehind({ rest: { low, high }, isByKey }: LinkRoute, prefix: string): KeyRange {
  if (isByKey) return { low: prefix, high: `${prefix}\u0000`, isOneKey: true };
  return { low: prefix + low, high: high === undefined ? afterPrefix(prefix) : prefix + high };
}

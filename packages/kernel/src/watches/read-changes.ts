import type { Result } from '@kimberlite/base';
import {
  type Cell,
  type Change,
  type ChangeFilter,
  type ChangePlace,
  changesExaminedMax,
  type ChangesRead,
  changesReadBytesMax,
  type Column,
  type KernelError,
  type Row,
  type StoredRow,
  type Where,
} from '@kimberlite/language';
import { messagesTable } from '@kimberlite/language/mutations';
import { namedKey, tenantKey } from '@kimberlite/language/packed';
import { digestOf } from '@kimberlite/language/queries';
import { convertCell, type ExpectedTypes, showRow } from '@kimberlite/language/values';
import { compileWhere, type Readable } from '../conditions/compile-where.ts';
import { Matcher } from '../conditions/matcher.ts';
import { anyRow, placesIn, type Predicate } from '../conditions/predicate.ts';
import type { ChangeView } from '../history/change-chunk.ts';
import { changesOf } from '../history/change-log.ts';
import { anyTable, type Channel, channelOf, trimmedThrough } from '../history/trimmed-channels.ts';
import { sliceMissesMax } from '../query/plan/effort.ts';
import { cellAt, type Layout } from '../rows/columns.ts';
import { type ColumnsHash, columnsHash } from '../rows/entry-hash.ts';
import { typesProblem } from '../schema/expected-types.ts';
import { resumeAfterLost } from '../state/lost-positions.ts';
import { layoutOf } from '../state/make-table.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { segmentReads } from '../storage/segments/page-cache.ts';

const hashesOfReferences = new WeakMap<TableState['references'], number>();

function referencesHash(references: TableState['references']): number {
  const hash = hashesOfReferences.get(references) ?? digestOf(references.map((reference) => ({ ...reference })));
  hashesOfReferences.set(references, hash);
  return hash;
}

type Gone = Extract<ChangesRead, { readonly type: 'gone' }>;

/** Consecutive changes of a tenant, and the place after them. */
export interface ChangeSlice {
  readonly type: 'slice';
  readonly changes: readonly ChangeView[];
  readonly next: ChangePlace;
}

/**
 * Where a watch of `channel` (a table, topic or inbox; null for all) continues. That is `from`, or the start of
 * retained history if none of the changes trimmed since concerned the channel. Returns `gone` if the watch may have
 * missed changes.
 */
function resumeAt(
  state: KernelState,
  tenantId: number,
  channel: Channel | null,
  from: ChangePlace,
): ChangePlace | Gone {
  // This replica has not reached that position yet.
  if (from.through >= state.position) return from;
  const tenant = state.tenants.get(tenantKey(tenantId));
  if (tenant === undefined) return { type: 'gone', oldest: null };
  const log = state.changes.get(tenantKey(tenantId));
  const floor = log?.floor ?? tenant.created;
  const trimmed = log?.trimmed ?? null;
  const lostThrough = trimmed === null || channel === null ? floor : trimmedThrough(trimmed, channel);
  const isFromBeginning = from.through === 0 && lostThrough === tenant.created;
  if (from.through < lostThrough && !isFromBeginning) return { type: 'gone', oldest: floor };
  const resume = resumeAfterLost(state, tenantId, log, from.through);
  if (resume !== null) return { type: 'gone', oldest: resume };
  return from.through < floor && floor > tenant.created ? { through: floor, taken: 0 } : from;
}

/** Reads a tenant's next changes of every kind, with bounded work. */
export function sliceChanges(state: KernelState, tenantId: number, from: ChangePlace): ChangeSlice | Gone {
  const changes: ChangeView[] = [];
  if (from.through >= state.position) return { type: 'slice', changes, next: from };
  let place = resumeAt(state, tenantId, null, from);
  if ('type' in place) return place;
  const log = state.changes.get(tenantKey(tenantId));
  let bytes = 0;
  // Skip one change fewer than the reader has taken. Its last change is read again only to learn that change's
  // position.
  let skipped = Math.max(0, from.taken - 1);
  let last = 0;
  let readsEnd = Number.POSITIVE_INFINITY;
  for (const change of log === undefined ? [] : changesOf(log, from.through, skipped)) {
    if (skipped < from.taken) {
      skipped += 1;
      last = change.position;
      continue;
    }
    if (change.position !== last && last !== 0) place = { through: last, taken: 0 };
    if (changes.length >= changesExaminedMax || bytes >= changesReadBytesMax || segmentReads.count >= readsEnd) {
      return { type: 'slice', changes, next: place };
    }
    last = change.position;
    place = { through: last - 1, taken: place.taken + 1 };
    bytes += (change.before?.countedBytes(1) ?? 0) + (change.after?.countedBytes(1) ?? 0);
    bytes += columnsBytes(change, changes.at(-1));
    // Start counting cache misses only after the first change. Every slice may have to load data to find its start, and
    // would otherwise end too early to make much progress.
    if (changes.length === 0) readsEnd = segmentReads.count + sliceMissesMax;
    changes.push(change);
  }
  return { type: 'slice', changes, next: { through: state.position, taken: 0 } };
}

/** For each change, the columns that its table has now. A change of a dropped table keeps its own. */
export function currentColumns(
  { tables }: KernelState,
  changes: readonly ChangeView[],
): readonly (readonly Column[])[] {
  const byName = new Map<string, TableState | undefined>();
  return changes.map(({ tenantId, table: name, position, columns }) => {
    if (!byName.has(name)) byName.set(name, tables.get(namedKey(tenantId, name)));
    const table = byName.get(name);
    return table !== undefined && table.created < position ? table.columns : columns;
  });
}

type Matchers = WeakMap<readonly Column[], ChangeMatcher | null>;

/** One filter's view of a tenant's changes. */
export class ChangeReading {
  readonly tenantId: number;
  /** The table whose changes it wants, or null for all. Messages are changes of an internal table. */
  readonly table: string | null;
  /** The work of one call of `wants`, in the units of `Working`. It is known after the first call. */
  testWork = 1;
  private readonly where: Where | undefined;
  private readonly types: ExpectedTypes | undefined;
  private readonly channel: Channel;
  /**
   * Caches a matcher for each list of columns, or null if `where` is invalid for it. The map is weak, because each
   * AlterTable makes a new list, which may take a megabyte.
   */
  private matchers: Matchers | undefined;
  /**
   * Like `matchers`, for changes from before the table got its current columns. `hash` identifies those current
   * columns.
   */
  private older: { readonly hash: ColumnsHash; readonly matchers: Matchers } | undefined;

  constructor({ tenantId, table, where, topic, inbox, types }: ChangeFilter) {
    this.types = types;
    this.tenantId = tenantId;
    this.table = (topic ?? inbox) === undefined ? table : messagesTable;
    if (topic !== undefined) [this.where, this.channel] = [{ topic }, channelOf('topic', topic)];
    else if (inbox !== undefined) [this.where, this.channel] = [{ inbox }, channelOf('inbox', inbox)];
    else [this.where, this.channel] = [where, table === null ? anyTable : channelOf('table', table)];
  }

  /** Reads the next batch, with bounded work. `ChangeRouter` does the same for many readings at once. */
  next(state: KernelState, from: ChangePlace): ChangesRead {
    const place = this.resume(state, from);
    const slice = 'type' in place ? place : sliceChanges(state, this.tenantId, place);
    if (slice.type === 'gone') return slice;
    const current = currentColumns(state, slice.changes);
    const changes = slice.changes.filter((change, i) => this.wants(change, current[i])).map(showChange);
    // Report an invalid filter only after all matching changes have been delivered, and only if the reader is at this
    // replica's position. A replica that lags behind the reader has an older schema, against which a valid filter could
    // fail.
    const message = changes.length === 0 && slice.next.through === state.position ? this.misfit(state) : null;
    return message === null ? { type: 'changes', changes, next: slice.next } : { type: 'unfit', message };
  }

  /** The place at which reading continues after `from`, unless changes for this filter may be lost. */
  resume(state: KernelState, from: ChangePlace): ChangePlace | Gone {
    return resumeAt(state, this.tenantId, this.channel, from);
  }

  /** Whether the change passes this filter. `current` is the columns that its table has now, from `currentColumns`. */
  wants(change: ChangeView, current: readonly Column[] = change.columns): boolean {
    const { table, where } = this;
    if (table === null ? change.table === messagesTable : change.table !== table) return false;
    if (where === undefined || change.change === 'drop') return true;
    const matcher = this.matcherFor(change.columns, current);
    if (matcher === null) return false;
    const { before, after } = change;
    return (before !== null && matcher.matches(before)) || (after !== null && matcher.matches(after));
  }

  compile({ columns, places }: Pick<Readable, 'columns' | 'places'>): Result<Predicate, KernelError> {
    return compileWhere({ tenantId: this.tenantId, name: this.table ?? '', columns, places }, this.where ?? {});
  }

  /** Builds the test for changes with these columns, of a table that now has the columns `current`. */
  newMatcher(columns: readonly Column[], current: readonly Column[]): ChangeMatcher | null {
    return changeMatcher(layoutOf(columns), layoutOf(current), (layout) => {
      const compiled = this.compile(layout);
      return compiled.ok ? compiled.value : null;
    });
  }

  /**
   * A number that changes with the watched table's columns, references and projections. It is 0 if there is no such
   * table.
   */
  schemaVersion(state: KernelState): number {
    const table = this.tableIn(state);
    if (table === undefined) return 0;
    let version = columnsHash(table.columns).a;
    if (table.references.length > 0) version = (version + referencesHash(table.references)) % 2 ** 32;
    for (const key of table.projections)
      version = (31 * version + (state.projections.get(key)?.created ?? 0)) % 2 ** 32;
    return version;
  }

  /** Why `where` is invalid for the table as it is now, or null. */
  misfit(state: KernelState): string | null {
    const table = this.tableIn(state);
    const compiled = table && this.compile(table);
    const problem =
      compiled?.ok === false ? compiled.error : this.types && typesProblem(state, this.tenantId, this.types);
    if (problem === undefined) return null;
    return `its where filter is no longer valid for the table and must be changed: ${problem.message}`;
  }

  private tableIn({ tables }: KernelState): TableState | undefined {
    const { tenantId, table } = this;
    return table === null || table === messagesTable ? undefined : tables.get(namedKey(tenantId, table));
  }

  private olderMatchers(current: readonly Column[]): Matchers {
    const hash = columnsHash(current);
    if (this.older?.hash !== hash) this.older = { hash, matchers: new WeakMap() };
    return this.older.matchers;
  }

  private matcherFor(columns: readonly Column[], current: readonly Column[]): ChangeMatcher | null {
    const matchers: Matchers = columns === current ? (this.matchers ??= new WeakMap()) : this.olderMatchers(current);
    const known = matchers.get(columns);
    if (known !== undefined) return known;
    const matcher = this.newMatcher(columns, current);
    matchers.set(columns, matcher);
    this.testWork = 1 + (matcher?.extraWork ?? 0);
    return matcher;
  }
}

export function showChange(view: ChangeView): Change {
  const { position, timestamp, session, table, change, columns, before, after } = view;
  const show = (row: StoredRow | null): Row | null => row && showRow(columns, row);
  return { position, timestamp, session, table, change, before: show(before), after: show(after), columns };
}

/**
 * Bytes that a change is sent with besides its rows: its columns if they differ from the previous change's, and the
 * defaults of columns that are newer than its row. Those may be far longer than the row.
 */
function columnsBytes({ before, columns }: ChangeView, last: ChangeView | undefined): number {
  const isOlder = before !== null && before.cellCount < columns.length;
  return isOlder || last?.columns !== columns ? columnsHash(columns).bytes : 0;
}

// A change has the columns that its table had at the time, and a filter may be written for later ones. A column keeps
// its place for the life of its table, so the place identifies it through renames.

/** Tests the rows of changes that have the same columns. */
interface ChangeMatcher {
  /**
   * A condition that every matching row satisfies in its stored form, before any conversion. `FilterIndex` uses it to
   * find candidate filters.
   */
  readonly predicate: Predicate;
  /** The work per row beyond that of a simple condition. */
  readonly extraWork: number;
  matches(row: StoredRow): boolean;
}

/** Work to decode, convert and pack one cell. */
const convertWork = 2;

/** The cell that an earlier row would have now. It is null if the new type cannot hold the value. */
function cellNow(earlier: Layout, now: Layout, row: StoredRow, place: number): Cell {
  const column = earlier.columns[place];
  if (column === undefined) return now.defaults[place] ?? null;
  return convertCell(column.type, (now.columns[place] as Column).type, cellAt(earlier, row, place)) ?? null;
}

/**
 * Builds a filter's test for rows that were stored with the columns `earlier`, in a table that now has the columns
 * `now`. If the filter compiles against `earlier`, it keeps that meaning, even if other columns have since taken its
 * names. If it does not, it is compiled against `now`, and cells are converted where needed. Both tests are tried if
 * they read the same columns and one of those has changed its type. Returns null if the filter compiles against
 * neither.
 */
function changeMatcher<L extends Layout>(
  earlier: L,
  now: L,
  compile: (layout: L) => Predicate | null,
): ChangeMatcher | null {
  const keepsTypes = (predicate: Predicate): boolean =>
    placesIn(predicate).every((place) => earlier.columns[place]?.type === now.columns[place]?.type);
  const own = compile(earlier);
  const stored = own && new Matcher(own, earlier);
  const current = earlier === now || (own !== null && keepsTypes(own)) ? null : compile(now);
  if (current === null) return stored;
  if (own !== null && placesIn(own).join() !== placesIn(current).join()) return stored;
  if (keepsTypes(current)) return new Matcher(current, earlier);
  const places = new Set(placesIn(current));
  const converted = new Matcher(current, now);
  return {
    predicate: anyRow,
    extraWork: (stored?.extraWork ?? 0) + converted.extraWork + convertWork * places.size,
    matches: (row) => {
      if (stored?.matches(row)) return true;
      const cells: Cell[] = [];
      for (const place of places) cells[place] = cellNow(earlier, now, row, place);
      return converted.matches({ version: row.version, cells });
    },
  };
}

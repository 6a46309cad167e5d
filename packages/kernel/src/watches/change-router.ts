import type { Column, StoredRow, Working } from '@kimberlite/language';
import { isSameHash } from '@kimberlite/language/packed';
import { Cells } from '../conditions/cells.ts';
import type { Comparable } from '../conditions/comparable.ts';
import type { Predicate } from '../conditions/predicate.ts';
import type { ChangeView } from '../history/change-chunk.ts';
import type { Layout } from '../rows/columns.ts';
import { columnsHash } from '../rows/entry-hash.ts';
import { layoutOf } from '../state/make-table.ts';
import type { ChangeReading } from './read-changes.ts';

/** A set of conditions `column = value`, by column index. A row must satisfy all of them. */
type Equalities = ReadonlyMap<number, Comparable>;

/** The most columns of one filter that `FilterIndex` combines into a lookup key. */
const keyColumnsMax = 4;
/** Text is indexed by its length and both its ends, so that a key stays small. */
const textEndLength = 48;

const anyRow: readonly Equalities[] = [new Map()];

/**
 * Derives sets of equalities such that every matching row satisfies at least one set. For example, `a in [1, 2]` gives
 * `{ a: 1 }` and `{ a: 2 }`.
 */
function alternativesOf(predicate: Predicate): readonly Equalities[] {
  switch (predicate.kind) {
    case 'test':
      return predicate.operator === 'eq' ? [new Map([[predicate.place, predicate.value]])] : anyRow;
    case 'in':
      return predicate.values.map((value) => new Map([[predicate.place, value]]));
    case 'or': {
      const all = predicate.parts.flatMap(alternativesOf);
      return all.some(({ size }) => size === 0) ? anyRow : all;
    }
    case 'and':
      return predicate.parts.map(alternativesOf).reduce(combine, anyRow);
    default:
      return anyRow;
  }
}

/**
 * The alternatives for `a` and `b` both holding. There are never more than in both lists together, so that the index
 * stays proportional to the condition.
 */
function combine(a: readonly Equalities[], b: readonly Equalities[]): readonly Equalities[] {
  // If both sides have several alternatives, keep only the longer list instead of forming every pair. The longer is
  // usually more selective, with ids rather than flags or states.
  if (a.length > 1 && b.length > 1) return a.length > b.length ? a : b;
  return a.flatMap((left) => b.map((right) => new Map([...left, ...right].slice(0, keyColumnsMax))));
}

function keyPart(value: Comparable): string {
  if (typeof value !== 'string') return `${value},`;
  const isLong = value.length > 2 * textEndLength;
  return `${value.length}:${isLong ? value.slice(0, textEndLength) + value.slice(-textEndLength) : value}`;
}

/** The filters that require equal values in the same columns. */
interface Lookup<Filter> {
  readonly name: string;
  readonly places: readonly number[];
  readonly cells: Cells;
  readonly byKey: Map<string, Set<Filter>>;
}

/**
 * Finds the filters that a row of one table layout may match, by the values that they require. A filter that requires
 * no value, such as a range, is a candidate for every row.
 */
class FilterIndex<Filter> {
  private readonly layout: Layout;
  private readonly lookups = new Map<string, Lookup<Filter>>();
  private readonly entries = new Map<Filter, readonly (readonly [Lookup<Filter>, key: string])[]>();

  constructor(layout: Layout) {
    this.layout = layout;
  }

  /** The number of lookups per row. */
  get cost(): number {
    return this.lookups.size;
  }

  /** Returns the number of keys that it added. */
  add(filter: Filter, predicate: Predicate): number {
    const entries = alternativesOf(predicate).map((equalities) => {
      const places = [...equalities.keys()].sort((a, b) => a - b);
      const lookup = this.lookupOf(places);
      const key = places.map((place) => keyPart(equalities.get(place) ?? null)).join('');
      lookup.byKey.set(key, (lookup.byKey.get(key) ?? new Set<Filter>()).add(filter));
      return [lookup, key] as const;
    });
    this.entries.set(filter, entries);
    return entries.length;
  }

  delete(filter: Filter): void {
    for (const [{ name, byKey }, key] of this.entries.get(filter) ?? []) {
      const filters = byKey.get(key);
      filters?.delete(filter);
      if (filters?.size === 0) byKey.delete(key);
      if (byKey.size === 0) this.lookups.delete(name);
    }
    this.entries.delete(filter);
  }

  /** Appends the sets of filters that the row may match. A filter can be in several. */
  findCandidates(row: StoredRow, found: ReadonlySet<Filter>[]): void {
    for (const { places, cells, byKey } of this.lookups.values()) {
      let key = '';
      cells.load(row);
      for (const place of places) key += keyPart(cells.comparable(place));
      const filters = byKey.get(key);
      if (filters !== undefined && !found.includes(filters)) found.push(filters);
    }
  }

  private lookupOf(places: readonly number[]): Lookup<Filter> {
    const name = places.join();
    const lookup = this.lookups.get(name) ?? { name, places, cells: new Cells(this.layout, places), byKey: new Map() };
    this.lookups.set(name, lookup);
    return lookup;
  }
}

/** Work after which routing pauses. */
const pauseWork = 512;
/** Work to compile one condition, apart from its keys. */
const compileWork = 8;

const areSame = (a: readonly Column[], b: readonly Column[] | null): boolean =>
  b !== null && isSameHash(columnsHash(a), columnsHash(b));

/** The watch filters (`ChangeReading`) on one table, indexed by the values that they require. */
class TableReadings {
  readonly all = new Set<ChangeReading>();
  /** The columns for which `index` is built: those of the changes, and the table's current ones. */
  private columns: readonly Column[] | null = null;
  private current: readonly Column[] | null = null;
  private index: FilterIndex<ChangeReading> | null = null;
  /**
   * The readers that are not in `index` yet. They are indexed at the next change, so a table without writes costs
   * nothing.
   */
  private unindexed = new Set<ChangeReading>();

  add(reading: ChangeReading): void {
    this.all.add(reading);
    this.unindexed.add(reading);
  }

  delete(reading: ChangeReading): void {
    this.all.delete(reading);
    if (!this.unindexed.delete(reading)) this.index?.delete(reading);
  }

  isIndexedFor(columns: readonly Column[], current: readonly Column[]): boolean {
    return this.unindexed.size === 0 && this.columns === columns && this.current === current;
  }

  *indexFor(columns: readonly Column[], current: readonly Column[]): Working<void> {
    if (this.index === null || !areSame(columns, this.columns) || !areSame(current, this.current)) {
      this.index = new FilterIndex(layoutOf(columns));
      this.unindexed = new Set(this.all);
    }
    this.columns = columns;
    this.current = current;
    for (const reading of this.unindexed) {
      this.unindexed.delete(reading);
      const matcher = reading.newMatcher(columns, current);
      yield compileWork + (matcher === null ? 0 : this.index.add(reading, matcher.predicate));
    }
  }

  /** Appends the sets of readings that may want the change, and returns the work. */
  findCandidates({ before, after }: ChangeView, found: ReadonlySet<ChangeReading>[]): number {
    if (before === null && after === null) found.push(this.all);
    if (before !== null) this.index?.findCandidates(before, found);
    if (after !== null) this.index?.findCandidates(after, found);
    return this.index?.cost ?? 0;
  }
}

/**
 * Distributes a tenant's changes to its watch filters, called readings. The work for a change depends on how many
 * filters it may match, not on how many exist.
 */
export class ChangeRouter {
  private readonly ofAllTables = new Set<ChangeReading>();
  private readonly byTable = new Map<string, TableReadings>();

  add(reading: ChangeReading): void {
    const { table } = reading;
    if (table === null) return void this.ofAllTables.add(reading);
    const readings = this.byTable.get(table) ?? new TableReadings();
    this.byTable.set(table, readings);
    readings.add(reading);
  }

  delete(reading: ChangeReading): void {
    const { table } = reading;
    if (table === null) return void this.ofAllTables.delete(reading);
    const readings = this.byTable.get(table);
    readings?.delete(reading);
    if (readings?.all.size === 0) this.byTable.delete(table);
  }

  /**
   * Returns the ascending indexes of the changes that each reading wants. A reading that is added during a pause may
   * get only some of them. `currents` is the result of `currentColumns` for the changes.
   */
  *route(
    changes: readonly ChangeView[],
    currents: readonly (readonly Column[])[] = [],
  ): Working<ReadonlyMap<ChangeReading, readonly number[]>> {
    const wanted = new Map<ChangeReading, number[]>();
    let work = 0;
    for (const [i, change] of changes.entries()) {
      const candidates: ReadonlySet<ChangeReading>[] = [this.ofAllTables];
      const readings = this.byTable.get(change.table);
      const current = currents[i] ?? change.columns;
      if (readings?.isIndexedFor(change.columns, current) === false) yield* readings.indexFor(change.columns, current);
      work += 1 + (readings?.findCandidates(change, candidates) ?? 0);
      for (const set of candidates) {
        for (const reading of set) {
          const own = wanted.get(reading);
          if (own?.at(-1) !== i && reading.wants(change, current)) {
            if (own === undefined) wanted.set(reading, [i]);
            else own.push(i);
          }
          work += reading.testWork;
          if (work < pauseWork) continue;
          yield work;
          work = 0;
        }
      }
      if (work < pauseWork) continue;
      yield work;
      work = 0;
    }
    yield work;
    return wanted;
  }
}

import type { StoredRow } from '@kimberlite/language';
import { Cells } from '../conditions/cells.ts';
import type { Comparable } from '../conditions/comparable.ts';
import type { Predicate } from '../conditions/predicate.ts';
import type { Layout } from '../rows/columns.ts';

/** Values by place. A row satisfies it if it has all of them. */
type Equalities = ReadonlyMap<number, Comparable>;

/** The most columns in one key. */
const keyColumnsMax = 4;
/** Text is indexed by its length and both its ends, so that a key stays small. */
const textEndLength = 48;

const anyRow: readonly Equalities[] = [new Map()];

/** Alternatives of which every matching row satisfies at least one. */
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

/** Never produces more alternatives than the two have together, so the index stays in proportion to the condition. */
function combine(a: readonly Equalities[], b: readonly Equalities[]): readonly Equalities[] {
  // Of two lists, the longer is usually one of ids, and the shorter one of flags or states.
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
 * Finds the filters that a row of one table layout may match, by the values that they require. A filter that requires no
 * value, such as a range, is a candidate for every row.
 */
export class FilterIndex<Filter> {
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

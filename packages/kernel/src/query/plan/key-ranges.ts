import { keyBytesMax } from '@kimberlite/language';
import { afterPrefix } from '@kimberlite/language/packed';
import { above, below, equal } from '@kimberlite/language/queries';
import { conjunctsOf, type Compound, type Predicate } from '../../conditions/predicate.ts';

// Derives from a condition the ranges of an index, or of the primary key, that hold every matching row.

/** Keys from `low` on and, unless it is undefined, below `high`. */
export interface KeyRange {
  readonly low: string;
  readonly high: string | undefined;
  /** Set if it is known to hold no other key than `low`. */
  readonly isOneKey?: true;
}

/** Key parts of one column from `low` up to, but not including, `high`. */
interface Interval {
  readonly low: string;
  readonly high: string;
  /** It holds only the value whose key part is `low`. */
  readonly isPoint: boolean;
}

/** The values that a column can have in a matching row, ascending and disjoint. */
type Values = readonly Interval[];

/** Above every byte string. */
const top = '\u0100';
const span = (low: string, high: string): Interval[] => (low < high ? [{ low, high, isPoint: false }] : []);
const anything: Values = span('', top);
const endOf = (part: string): string => afterPrefix(part) ?? top;
const point = (part: string): Interval => ({ low: part, high: endOf(part), isPoint: true });

/**
 * Cuts an operand just beyond the longest possible key. The rest cannot affect the result, and could add a megabyte to
 * every range.
 */
const clip = (operand: string): string => operand.slice(0, keyBytesMax + 1);

/**
 * The most key ranges to form by combining the listed values of an index's columns. If another column would exceed it,
 * that column and later ones do not narrow the scan.
 */
const rangesMax = 1_024;
/**
 * A list of more than `rangesMax` values may still be combined with a single value of another column, if that value has
 * at most this many bytes. Every range repeats the value.
 */
const repeatedBytesMax = 256;

const isSingle = ([only, other]: Values): boolean =>
  only !== undefined && other === undefined && only.low.length + only.high.length <= 2 * repeatedBytesMax;

function complement(intervals: readonly Interval[]): Interval[] {
  const gaps = intervals.flatMap(({ low }, i) => span(intervals[i - 1]?.high ?? '', low));
  return [...gaps, ...span(intervals.at(-1)?.high ?? '', top)];
}

function intersection(a: Values, b: Values): Values {
  if (a === anything || b === anything) return a === anything ? b : a;
  const shared: Interval[] = [];
  for (let i = 0, j = 0; i < a.length && j < b.length;) {
    const x = a[i] as Interval;
    const y = b[j] as Interval;
    const low = x.low > y.low ? x.low : y.low;
    const high = x.high < y.high ? x.high : y.high;
    if (low < high) shared.push({ low, high, isPoint: x.isPoint || y.isPoint });
    if (x.high === high) i++;
    else j++;
  }
  return shared;
}

function union(intervals: readonly Interval[]): Interval[] {
  const merged: Interval[] = [];
  for (const next of [...intervals].sort((a, b) => (a.low < b.low ? -1 : a.low > b.low ? 1 : 0))) {
    const last = merged.at(-1);
    if (last === undefined || next.low >= last.high) merged.push(next);
    else if (next.high > last.high) merged[merged.length - 1] = { low: last.low, high: next.high, isPoint: false };
  }
  return merged;
}

function intervalsOf(accepts: number, operand: string): Interval[] {
  if (accepts === 0) return span(operand, endOf(operand));
  // An empty operand is null in a column that is never null: it lies below every value.
  if (accepts === equal) return operand === '' ? [] : [point(operand)];
  const end = operand === '' ? '' : endOf(operand);
  const lower = accepts & below ? span('', accepts & equal ? end : operand) : [];
  return accepts & above ? [...lower, ...span(accepts & equal ? operand : end, top)] : lower;
}

/**
 * Caches, for each predicate and column place, the values that follow from long `in` lists. Planning asks for them many
 * times.
 */
const longValues = new WeakMap<Predicate, Map<number, Values>>();

function remembered(predicate: Predicate, place: number, values: Values, inputs: number): Values {
  if (inputs > rangesMax) longValues.set(predicate, (longValues.get(predicate) ?? new Map()).set(place, values));
  return values;
}

/**
 * Whether the predicate consists only of comparisons on the column at `place`, so that every row within the derived
 * intervals matches.
 */
function isDecidedBy(predicate: Predicate, place: number): boolean {
  if (predicate.kind === 'test' || predicate.kind === 'in') return predicate.place === place;
  return 'parts' in predicate && predicate.parts.every((part) => isDecidedBy(part, place));
}

function compoundValues(compound: Compound, place: number): Values {
  if (compound.kind === 'not' && !isDecidedBy(compound, place)) return anything;
  let shared = anything;
  let inputs = 0;
  const lists: Values[] = [];
  for (const part of compound.parts) {
    const values = valuesOf(part, place);
    inputs += values.length;
    // In an `and`, intersect short lists at once and leave long ones for the end, so that each long list is traversed
    // only once.
    if (compound.kind === 'and' && values.length <= rangesMax) shared = intersection(shared, values);
    else lists.push(values);
  }
  if (compound.kind === 'and') return remembered(compound, place, lists.reduce(intersection, shared), inputs);
  return remembered(compound, place, (compound.kind === 'or' ? union : complement)(lists.flat()), inputs);
}

function valuesOf(predicate: Predicate, place: number): Values {
  const { kind } = predicate;
  if (kind === 'test')
    return predicate.place === place ? intervalsOf(predicate.accepts, clip(predicate.operand)) : anything;
  if (kind === 'decoded' || kind === 'related' || kind === 'computed') return anything;
  if (kind === 'in' && predicate.place !== place) return anything;
  const known = longValues.get(predicate)?.get(place);
  if (known !== undefined) return known;
  if (kind !== 'in') return compoundValues(predicate, place);
  const values = union(predicate.operands.map((operand) => point(clip(operand))));
  return remembered(predicate, place, values, values.length);
}

const rangeOf = ({ low, high }: Interval): KeyRange => ({ low, high: high === top ? undefined : high });

/** The ranges, and all keys that start with one of the prefixes. The result is ascending and disjoint. */
export const withPrefixes = (ranges: readonly KeyRange[], prefixes: readonly string[]): readonly KeyRange[] =>
  union([...ranges.flatMap(({ low, high = top }) => span(low, high)), ...prefixes.map(point)]).map(rangeOf);

export interface Narrowing {
  /** Ascending and disjoint. */
  readonly ranges: readonly KeyRange[];
  /**
   * How well the condition narrows the scan: 2 for each leading column with listed values, plus 1 for a range on the
   * next column. 0 means a full scan.
   */
  readonly score: number;
  /** Every row in the ranges matches. */
  readonly isExact: boolean;
}

const allKeys: Values = [{ low: '', high: top, isPoint: true }];

/** What a condition implies about each column. It is derived once for all the indexes that have the column. */
export class Bounds {
  readonly conjuncts: readonly Predicate[];
  private readonly predicate: Predicate;
  private readonly byPlace: (Values | undefined)[] = [];

  constructor(predicate: Predicate) {
    this.predicate = predicate;
    this.conjuncts = conjunctsOf(predicate);
  }

  /** The key part that a column has in every matching row, if there is one. */
  constantAt(place: number): string | undefined {
    const values = this.valuesAt(place);
    return values.length === 1 && values[0]?.isPoint ? values[0].low : undefined;
  }

  /** The ranges of a map whose keys consist of the columns at `places`. */
  narrow(places: readonly number[]): Narrowing {
    let intervals = allKeys;
    let score = 0;
    let used = 0;
    for (const place of places) {
      const own = this.valuesAt(place);
      if (own.length * intervals.length > rangesMax && !isSingle(own) && !isSingle(intervals)) break;
      used += 1;
      if (own[0]?.low === '' && own[0].high === top) break;
      const longer: Interval[] = [];
      for (const prefix of intervals) {
        for (const { low, high, isPoint } of own)
          longer.push({ low: prefix.low + low, high: high === top ? prefix.high : prefix.low + high, isPoint });
      }
      intervals = longer;
      const isListed = own.every(({ isPoint }) => isPoint);
      score += isListed ? 2 : 1;
      if (!isListed) break;
    }
    const isExact = this.conjuncts.every((part) => places.some((place, i) => i < used && isDecidedBy(part, place)));
    return { ranges: intervals.map(rangeOf), score, isExact };
  }

  private valuesAt(place: number): Values {
    return (this.byPlace[place] ??= valuesOf(this.predicate, place));
  }
}

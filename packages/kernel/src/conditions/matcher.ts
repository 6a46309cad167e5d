import { unreachable } from '@kimberlite/base';
import type { Column, JsonValue, StoredRow } from '@kimberlite/language';
import { cellEnd, type Packed, readCell, tags } from '@kimberlite/language/packed';
import { equal, operators, resultOf } from '@kimberlite/language/queries';
import { columnRules, foldCase, type Folding, showCell } from '@kimberlite/language/values';
import type { Layout } from '../rows/columns.ts';
import { Cells } from './cells.ts';
import type { Comparable } from './comparable.ts';
import { type DecodedTest, passesDecoded } from './decoded-test.ts';
import { valueAtPath } from './json-path.ts';
import { type ProbedTest, type OneOf, placesIn, type Predicate, type Probe, type Test } from './predicate.ts';

const unchanged = (text: string): string => text;

/** Decoding a value and testing it take about as long as comparing this many bytes. */
const decodeBytes = 64;

/** Comparisons that take as long as a search in a set, or in the cache of a related test. */
const hashedComparisons = 4;

export function comparisonsIn(predicate: Predicate): number {
  if (predicate.kind === 'related' || predicate.kind === 'computed') return hashedComparisons;
  if (predicate.kind === 'in') {
    const { length } = predicate.values;
    return predicate.isSorted ? 32 - Math.clz32(length) : length;
  }
  if (predicate.kind === 'decoded') {
    const { sets, operands, composites, steps } = predicate;
    return 8 + (sets === null ? operands.length + composites.length : hashedComparisons) + steps.length;
  }
  return predicate.kind === 'test' ? 1 : predicate.parts.reduce((sum, part) => sum + comparisonsIn(part), 0);
}

/** Evaluates a condition on rows. */
export class Matcher {
  readonly cells: Cells;
  /**
   * The additional work to charge per row for a costly condition. The basic charge for scanning a row covers only a few
   * tests on its first columns.
   */
  readonly extraWork: number;
  readonly predicate: Predicate;
  private readonly columns: readonly Column[];
  /** The current row's decoded cells by place, and its last folded text. Many conditions may share them. */
  private decoded: (JsonValue | undefined)[] | null = null;
  private unfolded = '';
  private folded = '';
  private folding: Folding = 'full';
  private probes: Map<ProbedTest, Probe> | null = null;

  /**
   * `otherPlaces` lists further columns that the caller will read from `cells`, besides those that the predicate tests.
   */
  constructor(predicate: Predicate, table: Layout, otherPlaces: readonly number[] = []) {
    this.predicate = predicate;
    this.columns = table.columns;
    const places: number[] = [];
    for (const place of placesIn(predicate)) if (!places.includes(place)) places.push(place);
    for (const place of otherPlaces) if (!places.includes(place)) places.push(place);
    this.cells = new Cells(table, places);
    this.extraWork = (comparisonsIn(predicate) + (this.cells.offsets.length >> 1)) >> 2;
  }

  matches(row: StoredRow): boolean {
    this.cells.load(row);
    return this.matchesLoaded();
  }

  /** Whether the row in `cells` matches. */
  matchesLoaded(): boolean {
    this.decoded = null;
    return this.holds(this.predicate);
  }

  /** Evaluates a predicate. The recursion is safe, because validation has bounded its depth. */
  private holds(predicate: Predicate): boolean {
    switch (predicate.kind) {
      case 'test':
        return this.passes(predicate);
      case 'and':
        for (const part of predicate.parts) {
          if (!(part.kind === 'test' ? this.passes(part) : this.holds(part))) return false;
        }
        return true;
      case 'or':
        for (const part of predicate.parts)
          if (part.kind === 'test' ? this.passes(part) : this.holds(part)) return true;
        return false;
      case 'not':
        return !this.holds(predicate.parts[0] as Predicate);
      case 'in':
        if (predicate.isSorted) return this.isListed(predicate);
        for (const value of predicate.values) if (this.cells.compare(predicate.place, value) === 0) return true;
        return false;
      case 'decoded':
        return this.passesDecoded(predicate);
      case 'related':
      case 'computed':
        return this.probeFor(predicate).holds(this.cells);
      default:
        return unreachable(predicate);
    }
  }

  private isListed({ place, values }: OneOf): boolean {
    for (let low = 0, high = values.length; low < high;) {
      const middle = (low + high) >> 1;
      const order = this.cells.compare(place, values[middle] as Comparable);
      if (order === 0) return true;
      if (order > 0) low = middle + 1;
      else high = middle;
    }
    return false;
  }

  private probeFor(test: ProbedTest): Probe {
    this.probes ??= new Map();
    const known = this.probes.get(test);
    if (known !== undefined) return known;
    const probe = test.probe();
    this.probes.set(test, probe);
    return probe;
  }

  private passes({ accepts, place, value }: Test): boolean {
    if (accepts === 0) return this.cells.startsWith(place, value as string);
    if (accepts === equal && typeof value === 'string') return this.cells.equals(place, value);
    return (accepts & resultOf(this.cells.compare(place, value))) !== 0;
  }

  private passesDecoded(test: DecodedTest): boolean {
    const { place, steps, ignoreCase, folding } = test;
    const { cells } = this;
    const at = cells.offsets[place] as number;
    cells.bytesRead += decodeBytes + cellEnd(cells.data, at) - at;
    const part = test.operands[0];
    if (test.rules === operators.contains && typeof part === 'string' && this.columns[place]?.type === 'text') {
      const isFound = asciiContains(cells.memory, at, part, ignoreCase);
      if (isFound !== null) return isFound;
    }
    this.decoded ??= [];
    this.decoded[place] ??= this.decode(place, at);
    const value = valueAtPath(this.decoded[place], steps);
    const fold = ignoreCase ? (text: string): string => this.fold(text, folding) : unchanged;
    return passesDecoded(test, value, fold);
  }

  /** Decodes the packed cell at `at` for a `DecodedTest`. A bytes cell becomes a string with one character per byte. */
  private decode(place: number, at: number): JsonValue {
    const { type } = this.columns[place] as Column;
    return (
      columnRules[type].cell === 'bytes'
        ? this.cells.comparable(place)
        : showCell(type, readCell(this.cells.memory, at))
    ) as JsonValue;
  }

  private fold(text: string, folding: Folding): string {
    if (text !== this.unfolded || folding !== this.folding) {
      this.folded = foldCase(text, folding);
      this.folding = folding;
      this.unfolded = text;
    }
    return this.folded;
  }
}

/** The longest text that is searched in packed form. For longer text, decoding it and searching natively is faster. */
const textBytesMax = 96;

const lower = (byte: number): number => (byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte);

/**
 * Whether the cell at `at` contains `part`, without decoding it. Null unless the cell is a short ASCII text.
 * With `ignoreCase`, `part` must already be folded.
 */
function asciiContains({ bytes, data }: Packed, at: number, part: string, ignoreCase: boolean): boolean | null {
  if (bytes[at] !== tags.text) return null;
  const from = at + 5;
  const to = from + data.getInt32(at + 1);
  if (to - from > textBytesMax) return null;
  for (let i = from; i < to; i++) if ((bytes[i] as number) > 0x7f) return null;
  for (let start = from; start + part.length <= to; start++) {
    let same = 0;
    for (; same < part.length; same++) {
      const byte = bytes[start + same] as number;
      if ((ignoreCase ? lower(byte) : byte) !== part.charCodeAt(same)) break;
    }
    if (same === part.length) return true;
  }
  return false;
}

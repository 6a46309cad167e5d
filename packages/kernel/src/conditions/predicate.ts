import { type Operator, operators } from '@kimberlite/language/queries';
import type { Cells } from './cells.ts';
import type { Comparable } from './comparable.ts';
import type { DecodedTest } from './decoded-test.ts';

// A `where` as it is compiled against a table.

/** One column, one operator. */
export interface Test {
  readonly kind: 'test';
  readonly place: number;
  readonly operator: Operator;
  /** The comparison results that the operator accepts. 0 means that it tests for a prefix instead. */
  readonly accepts: number;
  /**
   * The compared value, encoded as in a key, or for json its canonical text. It is empty if a non-nullable column is
   * compared with null.
   */
  readonly operand: string;
  readonly value: Comparable;
}

export interface OneOf {
  readonly kind: 'in';
  readonly place: number;
  /** The listed values, encoded as in a key, ascending and distinct. */
  readonly operands: readonly string[];
  readonly values: readonly Comparable[];
  /** Whether the values ascend, so that the matcher can bisect them. */
  readonly isSorted?: boolean;
}

/**
 * A condition on related rows or computed columns, which the query evaluates itself. It reads the stored cells at
 * `places`.
 */
export interface ProbedTest<Kind = 'related' | 'computed'> {
  readonly kind: Kind;
  /** The first column of the relation, or -1. */
  readonly place: number;
  readonly places: readonly number[];
  probe(): Probe;
}

export interface Compound {
  readonly kind: 'and' | 'or' | 'not';
  readonly parts: readonly Predicate[];
}

export type Leaf = Test | OneOf | DecodedTest | ProbedTest<'related'> | ProbedTest<'computed'>;
export type Predicate = Leaf | Compound;

export const anyRow: Predicate = { kind: 'and', parts: [] };

export const not = (part: Predicate): Predicate => ({ kind: 'not', parts: [part] });

export function testOf(place: number, operator: Operator, operand: string, value: Comparable): Test {
  return { kind: 'test', place, operator, accepts: operators[operator].accepts ?? 0, operand, value };
}

/** The tests of a predicate, in order. */
export function leavesOf(predicate: Predicate, found: Leaf[] = []): readonly Leaf[] {
  if ('place' in predicate) found.push(predicate);
  else for (const part of predicate.parts) leavesOf(part, found);
  return found;
}

/** The conditions that must all hold. */
export function conjunctsOf(predicate: Predicate, found: Predicate[] = []): readonly Predicate[] {
  if (predicate.kind !== 'and') found.push(predicate);
  else for (const part of predicate.parts) conjunctsOf(part, found);
  return found;
}

/** Replaces each test and each `not` that is reached through `and` and `or`. */
export const mapTerms = (predicate: Predicate, replace: (term: Predicate) => Predicate): Predicate =>
  predicate.kind === 'and' || predicate.kind === 'or'
    ? { kind: predicate.kind, parts: predicate.parts.map((part) => mapTerms(part, replace)) }
    : replace(predicate);

/** The places that a predicate reads, possibly repeated. */
export function placesIn(predicate: Predicate): readonly number[] {
  const places: number[] = [];
  for (const leaf of leavesOf(predicate)) {
    if (leaf.kind === 'related' || leaf.kind === 'computed') places.push(...leaf.places);
    else places.push(leaf.place);
  }
  return places;
}

export const decodesCells = (predicate: Predicate): boolean =>
  leavesOf(predicate).some(({ kind }) => kind === 'decoded');

/**
 * Evaluates a `ProbedTest` on the rows of one scan. If `holds` leaves `Effort.isWaiting` set, it has not finished
 * reading related rows, and the caller must ignore the result and ask again.
 */
export interface Probe {
  holds(cells: Cells): boolean;
}

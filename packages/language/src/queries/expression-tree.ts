import { computedColumnsMax } from '../limits/limits.ts';
import type { Aggregates, Computed, Query } from './query-types.ts';
import { VisitLimit } from './where-tree.ts';
import { isRecord } from '../values/canonical-json.ts';
import { constantType, isOperator, type OperatorName, signatures, type TermType } from './signatures.ts';

// Reads expressions as they were written. They need not be valid. The SDK loads this file too.

export interface WrittenOperation {
  readonly operator: OperatorName;
  readonly operands: readonly unknown[];
  readonly setting: unknown;
}

/** Splits an expression into its operator and operands. Undefined if it is a column name, a constant or a count. */
export const operationOf = (expression: unknown): WrittenOperation | undefined =>
  operationIn(expression, Number.POSITIVE_INFINITY);

/**
 * Like `operationOf`, but an operator of a later protocol version is an unknown name, as it is for the release of
 * `version`.
 */
export function operationIn(expression: unknown, version: number): WrittenOperation | undefined {
  if (!isRecord(expression)) return undefined;
  const operator = Object.keys(expression).find((name) => isOperator(name, version));
  if (operator === undefined) return undefined;
  const given = expression[operator];
  const items: readonly unknown[] = operator === 'not' ? [given] : Array.isArray(given) ? given : [];
  if (signatures[operator].setting === undefined) return { operator, operands: items, setting: undefined };
  return { operator, operands: items.slice(0, -1), setting: items.at(-1) };
}

/** The names, constants and counts in a record of expressions. */
export function termsIn(expressions: unknown, limit = new VisitLimit()): readonly unknown[] {
  const terms: unknown[] = [];
  const visit = (items: readonly unknown[], depth: number): void => {
    for (const item of items) {
      if (!limit.admits(depth)) return;
      const operation = operationOf(item);
      if (operation === undefined) terms.push(item);
      else visit(operation.operands, depth + 1);
    }
  };
  if (isRecord(expressions)) visit(Object.values(expressions), 0);
  return terms;
}

/** Separates a query's aggregates of rows from the columns that it computes from each group. */
export function splitAggregates(all: Query['aggregates'] = {}): { folded: Aggregates; computed?: Computed } {
  const entries = Object.entries(all);
  const computed = entries.filter(([, each]) => operationOf(each) !== undefined);
  if (computed.length === 0) return { folded: all as Aggregates };
  return {
    folded: Object.fromEntries(entries.filter((entry) => !computed.includes(entry))) as Aggregates,
    computed: Object.fromEntries(computed) as Computed,
  };
}

/**
 * Infers the types of computed columns, for a caller such as the SDK that has no access to the stored schema.
 * `typeOfTerm` supplies the type of a column, a path, or a constant that only the caller recognises. A column whose
 * type is unknown is left out.
 */
export function computedTypes(
  computed: unknown,
  typeOfTerm: (term: unknown) => string | undefined,
): ReadonlyMap<string, Exclude<TermType, 'null'>> {
  const given = new Map(isRecord(computed) ? Object.entries(computed) : []);
  const known = new Map<string, TermType | undefined>();
  const limit = new VisitLimit();
  const ofName = (name: string): TermType | undefined => {
    if (!given.has(name)) return typeOfTerm(name) as TermType | undefined;
    // Enter the name as unknown first, so that a cycle of computed columns ends.
    if (!known.has(name)) known.set(name, undefined).set(name, typeOf(given.get(name), 0));
    return known.get(name);
  };
  const ofConstant = (value: unknown): TermType | undefined =>
    typeof value === 'object' && value !== null ? (typeOfTerm(value) as TermType | undefined) : constantType(value);
  const typeOf = (expression: unknown, depth: number): TermType | undefined => {
    if (!limit.admits(depth)) return undefined;
    if (typeof expression === 'string') return ofName(expression);
    if (!isRecord(expression)) return ofConstant(expression);
    const operation = operationOf(expression);
    if (operation === undefined) return 'count' in expression ? 'int' : ofConstant(expression['value']);
    const { operator, operands, setting } = operation;
    // A comparison is always bool. Skip its operands' types, because a text constant may stand for any type there.
    if (signatures[operator] === signatures.eq) return 'bool';
    const types = operands.map((operand) => typeOf(operand, depth + 1));
    return types.every((type) => type !== undefined) ? signatures[operator].result(types, setting) : undefined;
  };
  const types = new Map<string, Exclude<TermType, 'null'>>();
  for (const name of given.size > computedColumnsMax ? [] : given.keys()) {
    const type = ofName(name);
    if (type !== undefined && type !== 'null') types.set(name, type);
  }
  return types;
}

import { unreachable } from '@kimberlite/base';
import type { Cell, DatePart, JsonValue, LocalTime, Value } from '@kimberlite/language';
import type { TermType, WrittenOperation } from '@kimberlite/language/queries';
import { commonType, isCondition, operators, resultOf } from '@kimberlite/language/queries';
import { canonicalJson, isDecimalNotation, parseDecimal, toCell } from '@kimberlite/language/values';
import { comparableOf, compareValues } from '../../conditions/comparable.ts';
import { type Arithmetic, calculation, compareNumbers, type Numeric, round, toDecimal, toFixed } from './arithmetic.ts';
import { datePart } from './calendar.ts';
import { bytesPerWork } from './effort.ts';

// Turns each operator into a function of the current row. Values are cells, except that JSON is parsed.

/** The row for which an expression is evaluated. */
export interface Evaluation {
  input(index: number): Value;
  count(index: number): number;
  column(index: number): Value;
  /** Counts work. It ends the query if that exceeds a limit. */
  spend(work: number): void;
  /** Ends the query. */
  overflow(type: TermType): never;
}

export type Evaluate = (row: Evaluation) => Value;

/** A compiled expression. */
export interface Term {
  readonly type: TermType;
  readonly evaluate: Evaluate;
  /** Its value, if it was written as a constant. */
  readonly constant?: Value;
}

/** Work of one operation that parses or prints numbers. */
const decimalWork = 12;
/** The further work of an operation on an int beyond 2^53. */
const largeIntWork = 2;
/** Longer text is not treated as a number, which bounds the work of parsing. */
const numberLengthMax = 256;

const lengthWork = (value: Value): number =>
  typeof value === 'string' || value instanceof Uint8Array ? Math.floor(value.length / bytesPerWork) : 0;

/** The extra work for a very large or very small float, which has hundreds of digits as a decimal. */
const digitsWork = (value: Value): number =>
  typeof value === 'number' && value !== 0 && (Math.abs(value) > 1e20 || Math.abs(value) < 1e-20) ? 8 * decimalWork : 0;

const isNumber = (type: TermType): boolean => type === 'int' || type === 'float' || type === 'decimal';

/** Null if the type cannot hold the value. Only a float or a decimal is rounded to its precision. */
export function castValue(value: Value, to: TermType): Value {
  if (typeof value === 'object' || to === 'null') return null;
  if (to === 'text') return String(value);
  if (to === 'bool') return value === 'true' || value === 'false' ? value === 'true' : (toCell(to, value) ?? null);
  if (typeof value === 'boolean') return null;
  if (typeof value === 'string' && value.length > numberLengthMax) return null;
  if (to === 'float') return isDecimalNotation(String(value)) ? (toCell(to, Number(value)) ?? null) : null;
  if (to === 'decimal' && typeof value !== 'string') return toDecimal(value) ?? null;
  return toCell(to, to === 'int' ? (parseDecimal(String(value)) ?? '') : value) ?? null;
}

function unary(operand: Evaluate, apply: (value: NonNullable<Value>, row: Evaluation) => Value): Evaluate {
  return (row) => {
    const value = operand(row);
    if (value === null) return null;
    row.spend(decimalWork + digitsWork(value));
    return apply(value, row);
  };
}

/** Reads a JSON value as a type, or as null if it is of another kind. Other terms stay as they are. */
function unwrapped({ type: from, evaluate }: Term, type: TermType): Evaluate {
  if (from !== 'json' || type === 'json' || type === 'null') return evaluate;
  return (row) => {
    const value = evaluate(row);
    row.spend(lengthWork(value));
    return value === null ? null : (toCell(isNumber(type) ? 'float' : type, value) ?? null);
  };
}

/** Converts a term to `type`, the common result type of an operator that returns one of several operands. */
function widened(term: Term, type: TermType): Evaluate {
  const read = unwrapped(term, type);
  if (term.type === type || !isNumber(type)) return read;
  return unary(read, (value, row) => castValue(value, type) ?? row.overflow(type));
}

function arithmetic(operator: Arithmetic, terms: readonly Term[], type: TermType): Evaluate {
  const calculate = calculation(operator, type);
  const divides = operator === 'divide' || operator === 'quotient' || operator === 'remainder';
  const work = divides ? 2 * decimalWork : decimalWork;
  return terms
    .map((term) => unwrapped(term, type))
    .reduce((left, right) => (row) => {
      const a = left(row);
      const b = a === null ? null : right(row);
      if (b === null || (divides && (b === 0 || b === '0'))) return null;
      if (type === 'decimal') row.spend(work + digitsWork(a) + digitsWork(b));
      else if (typeof a === 'bigint' || typeof b === 'bigint') row.spend(largeIntWork);
      return calculate(a as Numeric, b as Numeric) ?? row.overflow(type);
    });
}

/** Ranks a UTF-16 unit in code point order: surrogates sort after all other units. */
const rankOf = (unit: number): number => (unit >= 0xd800 && unit < 0xe000 ? unit + 0x1_0000 : unit);

/** Compares text by code points, which is the order of keys. Encoding it as keys would take many times longer. */
function compareTexts(a: string, b: string): number {
  const shared = Math.min(a.length, b.length);
  let i = 0;
  while (i < shared && a.charCodeAt(i) === b.charCodeAt(i)) i++;
  return i < shared ? rankOf(a.charCodeAt(i)) - rankOf(b.charCodeAt(i)) : a.length - b.length;
}

function compareCells(a: Value, b: Value): number {
  if (typeof a === 'string') return compareTexts(a, b as string);
  return compareValues(comparableOf('bytes', a as Cell), comparableOf('bytes', b as Cell));
}

/** NaN if the values differ and have no order. */
function compareJson(a: Value, b: Value, row: Evaluation): number {
  if (typeof a !== typeof b) return Number.NaN;
  if (typeof a !== 'object') return compareCells(a, b);
  const [x, y] = [canonicalJson(a as JsonValue), canonicalJson(b as JsonValue)];
  row.spend(decimalWork + 4 * (lengthWork(x) + lengthWork(y)));
  return x === y ? 0 : Number.NaN;
}

function comparison(operator: 'eq' | 'ne' | 'lt' | 'lte' | 'gt' | 'gte', first: Term, second: Term): Evaluate {
  const { kind, accepts = 0 } = operators[operator];
  if (kind === 'equality' && (first.constant === null || second.constant === null))
    return (row) => (first.evaluate(row) === second.evaluate(row)) === (operator === 'eq');
  const type = commonType([first.type, second.type]) ?? 'null';
  const [left, right] = [unwrapped(first, type), unwrapped(second, type)];
  const compare = type === 'json' ? compareJson : compareCells;
  return (row) => {
    const a = left(row);
    const b = a === null ? null : right(row);
    if (b === null) return null;
    row.spend(type === 'decimal' ? decimalWork + digitsWork(a) + digitsWork(b) : lengthWork(a) + lengthWork(b));
    const order = type === 'decimal' ? compareNumbers(a as Numeric, b as Numeric) : compare(a, b, row);
    return Number.isNaN(order) ? operator === 'ne' : (accepts & resultOf(order)) !== 0;
  };
}

/** SQL's three-valued `and` or `or`. One operand with the value `decisive` settles it. */
function logic(terms: readonly Term[], decisive: boolean): Evaluate {
  const operands = terms.map((term) => unwrapped(term, 'bool'));
  return (row) => {
    let result: Value = !decisive;
    for (const operand of operands) {
      const value = operand(row);
      if (value === decisive) return decisive;
      if (value === null) result = null;
    }
    return result;
  };
}

function concat(terms: readonly Term[]): Evaluate {
  return (row) => {
    let text = '';
    for (const { evaluate } of terms) {
      const part = castValue(evaluate(row), 'text');
      if (part === null) return null;
      row.spend(lengthWork(part));
      text += part as string;
    }
    return text;
  };
}

function choice(terms: readonly Term[], type: TermType): Evaluate {
  const parts = terms.map((term, i) => (isCondition(i, terms.length) ? term.evaluate : widened(term, type)));
  const last = parts.length - 1;
  return (row) => {
    let i = 0;
    while (i < last && (parts[i] as Evaluate)(row) !== true) i += 2;
    return (parts[Math.min(i + 1, last)] as Evaluate)(row);
  };
}

/**
 * Builds the function that evaluates an operation. The caller has checked the operands' types, and `type` is the
 * result's type.
 */
export function evaluatorOf(
  { operator, setting }: WrittenOperation,
  terms: readonly Term[],
  type: TermType,
  zone: LocalTime,
): Evaluate {
  const [first, second] = terms as [Term, Term];
  switch (operator) {
    case 'add':
    case 'subtract':
    case 'multiply':
    case 'divide':
    case 'quotient':
    case 'remainder':
      return arithmetic(operator, terms, type);
    case 'round':
      return unary(
        unwrapped(first, type),
        (x, row) => round(x as Numeric, setting as number, type) ?? row.overflow(type),
      );
    case 'toFixed':
      return unary(unwrapped(first, 'float'), (x) => toFixed(x as Numeric, setting as number));
    case 'concat':
      return concat(terms);
    case 'coalesce':
      return terms.map((term) => widened(term, type)).reduce((left, right) => (row) => left(row) ?? right(row));
    case 'if':
      return choice(terms, type);
    case 'eq':
    case 'ne':
    case 'lt':
    case 'lte':
    case 'gt':
    case 'gte':
      return comparison(operator, first, second);
    case 'and':
    case 'or':
      return logic(terms, operator === 'or');
    case 'not':
      return unary(unwrapped(first, 'bool'), (value) => !value);
    case 'cast':
      return unary(first.evaluate, (value) => castValue(value, type));
    case 'datePart':
      return unary(unwrapped(first, 'timestamp'), (time) => datePart(time as number, setting as DatePart, zone));
    default:
      return unreachable(operator);
  }
}

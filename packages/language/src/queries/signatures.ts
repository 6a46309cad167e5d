import type { ColumnType } from '../values/value.ts';
import type { DatePart, Operands } from './expression-types.ts';

// The operands and result types of the operators in expressions. The SDK loads this file too.

export type OperatorName = keyof Operands<unknown>;

/** The type of an expression. `null` is the type of the constant null, which can stand in for any other. */
export type TermType = ColumnType | 'null';

export interface Signature {
  /** The first protocol version that accepts the operator. */
  readonly since: number;
  /** The least and greatest number of operands, without the setting. */
  readonly arity: readonly [number, number];
  /**
   * Set if the operator's last argument is a literal instead of an expression, like the decimal places of `round`. It
   * gives the allowed words, or the range of whole numbers.
   */
  readonly setting?: { readonly words: readonly string[] } | { readonly min: number; readonly max: number };
  /** Completes "takes …" in errors. */
  readonly takes: string;
  /** The operator's result type for these operand types, or undefined if it does not accept them. */
  readonly result: (types: readonly TermType[], setting: unknown) => TermType | undefined;
}

const allAmong = (types: readonly TermType[], ...allowed: readonly TermType[]): boolean =>
  types.every((type) => type === 'null' || allowed.includes(type));

/**
 * The result type of arithmetic, or undefined if an operand is not numeric. Any decimal operand makes it a decimal, so
 * that a price times 1.1 is exact. A JSON operand counts as a float.
 */
function numberType(types: readonly TermType[]): TermType | undefined {
  if (!allAmong(types, 'int', 'float', 'decimal', 'json')) return undefined;
  return types.includes('decimal') ? 'decimal' : allAmong(types, 'int') ? 'int' : 'float';
}

/**
 * The type to which operands are converted for a comparison or a choice such as `coalesce`, or undefined if there is
 * none. A JSON operand takes the type of the other operands.
 */
export function commonType(types: readonly TermType[]): TermType | undefined {
  const first = types.find((type) => type !== 'null' && type !== 'json');
  if (first === undefined) return types.includes('json') ? 'json' : 'null';
  if (numberType([first]) !== undefined) return numberType(types);
  return allAmong(types, first, 'json') ? first : allAmong(types, 'text', 'uuid', 'json') ? 'text' : undefined;
}

/** Whether an operand of `if` is a condition. */
export const isCondition = (index: number, count: number): boolean => index % 2 === 0 && index < count - 1;

function choiceType(types: readonly TermType[]): TermType | undefined {
  const conditions = types.filter((_, i) => isCondition(i, types.length));
  const results = types.filter((_, i) => !isCondition(i, types.length));
  return allAmong(conditions, 'bool', 'json') ? commonType(results) : undefined;
}

const sumType = (types: readonly TermType[]): TermType | undefined =>
  types[0] === 'timestamp' && allAmong(types.slice(1), 'int') ? 'timestamp' : numberType(types);

/** Whether any value of one type converts to the other. */
function canCast(from: TermType, to: TermType): boolean {
  if (from === to || allAmong([from], 'json', 'text')) return true;
  if (to === 'text') return from !== 'bytes' && from !== 'timestamp';
  return allAmong([from, to], 'int', 'float', 'decimal') || allAmong([from, to], 'int', 'timestamp');
}

const many = Number.POSITIVE_INFINITY;
const placesMax = 38;
const dateParts: readonly DatePart[] = ['year', 'month', 'day', 'weekday', 'hour', 'minute'];

const division: Signature = { since: 4, arity: [2, 2], takes: 'two numbers', result: numberType };
const comparison: Signature = {
  since: 4,
  arity: [2, 2],
  takes: 'two values of one type',
  result: (types) => commonType(types) && 'bool',
};
const logic: Signature = {
  since: 4,
  arity: [1, many],
  takes: 'one or more bools',
  result: (types) => (allAmong(types, 'bool', 'json') ? 'bool' : undefined),
};

/** Rejections list the operators in this order, so a new one goes last. */
export const signatures: Readonly<Record<OperatorName, Signature>> = {
  add: { since: 4, arity: [2, many], takes: 'two or more numbers, or a timestamp and microseconds', result: sumType },
  subtract: {
    since: 4,
    arity: [2, 2],
    takes: 'two numbers, two timestamps, or a timestamp and microseconds',
    result: (types) => (types.every((type) => type === 'timestamp') ? 'int' : sumType(types)),
  },
  multiply: { since: 4, arity: [2, many], takes: 'two or more numbers', result: numberType },
  divide: { since: 4, arity: [2, 2], takes: 'two numbers', result: (types) => numberType([...types, 'float']) },
  quotient: division,
  remainder: division,
  round: {
    since: 4,
    arity: [1, 1],
    setting: { min: -placesMax, max: placesMax },
    takes: 'a number and its decimal places',
    result: numberType,
  },
  toFixed: {
    since: 4,
    arity: [1, 1],
    setting: { min: 0, max: placesMax },
    takes: 'a number and its decimal places',
    result: (types) => numberType(types) && 'text',
  },
  concat: {
    since: 4,
    arity: [1, many],
    takes: 'texts, numbers, bools or UUIDs',
    result: (types) => (types.every((type) => canCast(type, 'text')) ? 'text' : undefined),
  },
  coalesce: { since: 4, arity: [2, many], takes: 'two or more values of one type', result: commonType },
  if: {
    since: 4,
    arity: [3, many],
    takes: 'pairs of a bool and a result, then a default of the same type',
    result: choiceType,
  },
  eq: comparison,
  ne: comparison,
  lt: comparison,
  lte: comparison,
  gt: comparison,
  gte: comparison,
  and: logic,
  or: logic,
  not: { since: 4, arity: [1, 1], takes: 'a bool', result: (types) => logic.result(types, undefined) },
  cast: {
    since: 4,
    arity: [1, 1],
    setting: { words: ['int', 'float', 'decimal', 'text', 'bool', 'timestamp', 'uuid'] },
    takes: 'a value and a type that it converts to',
    result: ([from = 'null'], to) => (canCast(from, to as TermType) ? (to as TermType) : undefined),
  },
  datePart: {
    since: 4,
    arity: [1, 1],
    setting: { words: dateParts },
    takes: 'a timestamp and the name of a part',
    result: (types) => (allAmong(types, 'timestamp', 'json') ? 'int' : undefined),
  },
};

/** Whether a name is that of an operator which protocol `version` accepts. */
export const isOperator = (name: string, version: number): name is OperatorName =>
  Object.hasOwn(signatures, name) && version >= signatures[name as OperatorName].since;

export function constantType(value: unknown): TermType {
  if (typeof value === 'number') return Number.isSafeInteger(value) ? 'int' : 'float';
  if (typeof value === 'bigint') return 'int';
  return typeof value === 'string' ? 'text' : typeof value === 'boolean' ? 'bool' : 'null';
}

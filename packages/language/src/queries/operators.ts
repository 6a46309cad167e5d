import { isRecord } from '../values/canonical-json.ts';
import { mapList, mapRecord } from '../values/map-members.ts';
import type { Condition } from './query-types.ts';

// The operators of a condition. Validation, the planner, the matchers, SQL's null rules and the SDK all follow these
// records.

export type Operator = Exclude<keyof Condition, 'ignoreCase'>;

/** The results of comparing a value with an operand, as bits. */
export const below = 1;
export const equal = 2;
export const above = 4;

/**
 * Maps a comparator's result to `below`, `equal` or `above`. NaN, which stands for values without an order, gives 0.
 */
export const resultOf = (order: number): number => (order === 0 ? equal : order < 0 ? below : order > 0 ? above : 0);

export interface OperatorRules {
  /** The first protocol version that accepts it. */
  readonly since: number;
  /** `equality` applies to every column, `order` to all but json, and `substring` to text and bytes. */
  readonly kind: 'equality' | 'order' | 'substring';
  /**
   * The comparison results that satisfy the operator, as bits: `below | equal` for `lte`. A `substring` operator has
   * `finds` instead.
   */
  readonly accepts?: number;
  /** Tests text, which is already folded for `ignoreCase`, or bytes as a string. */
  readonly finds?: (value: string, operand: string) => boolean;
  /** The operator takes a list of operands, and passes if it passes for any of them. */
  readonly isList?: true;
  /** It passes exactly the keys that start with its operand, so an index can serve it. */
  readonly isKeyPrefix?: true;
  /** It also passes a JSON list that has the operand as an item. */
  readonly findsItems?: true;
  /** The number of conditions that it counts as, if more than one. */
  readonly weight?: number;
  /** The maximum length of its operand, in characters or bytes. */
  readonly lengthMax?: number;
}

/** Rejections list the operators in this order, so a new one goes last. */
export const operators: Readonly<Record<Operator, OperatorRules>> = {
  eq: { since: 1, kind: 'equality', accepts: equal },
  ne: { since: 1, kind: 'equality', accepts: below | above },
  lt: { since: 1, kind: 'order', accepts: below },
  lte: { since: 1, kind: 'order', accepts: below | equal },
  gt: { since: 1, kind: 'order', accepts: above },
  gte: { since: 1, kind: 'order', accepts: equal | above },
  in: { since: 1, kind: 'equality', accepts: equal, isList: true },
  prefix: { since: 1, kind: 'substring', finds: (value, operand) => value.startsWith(operand), isKeyPrefix: true },
  // `contains` weighs more because it reads the whole value. Its operand is limited because a long one can take
  // quadratic time.
  contains: {
    since: 2,
    kind: 'substring',
    finds: (value, operand) => value.includes(operand),
    findsItems: true,
    weight: 4,
    lengthMax: 256,
  },
};

const byName: ReadonlyMap<string, OperatorRules> = new Map(Object.entries(operators));

/** Undefined for `ignoreCase` and for an unknown name. */
export const operatorRules = (name: string): OperatorRules | undefined => byName.get(name);

/** A column's condition as an object. A bare value stands for `eq`. */
export const operatorsOf = (given: unknown): Readonly<Record<string, unknown>> =>
  isRecord(given) ? given : { eq: given };

/** Converts each operand of a column's condition, which may be malformed. */
export function mapOperands(given: unknown, convert: (operand: unknown, operator: string) => unknown): unknown {
  if (!isRecord(given)) return convert(given, 'eq');
  return mapRecord(given, (operand, name) => {
    if (name === 'ignoreCase') return operand;
    const isList = Array.isArray(operand) && operatorRules(name)?.isList;
    return isList ? mapList(operand, (item) => convert(item, name)) : convert(operand, name);
  });
}

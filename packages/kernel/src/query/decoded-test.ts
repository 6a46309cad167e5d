import type { Folding } from '../values/case-folding.ts';
import { canonicalJson } from '../values/canonical-json.ts';
import { utf8Key } from '../values/key.ts';
import type { JsonValue } from '../values/value.ts';
import { compareValues } from './comparable.ts';
import type { Step } from './json-path.ts';

export type Scalar = null | boolean | number | string;

/** A condition that key order cannot decide: `contains`, `ignoreCase`, or any on a JSON path. */
export interface DecodedTest {
  readonly kind: 'decoded';
  readonly place: number;
  readonly steps: readonly Step[];
  readonly operator: 'eq' | 'lt' | 'lte' | 'gt' | 'gte' | 'prefix' | 'contains';
  /** The test passes if it does for any operand. Text is folded for `ignoreCase`, and is a byte string for an ordering. */
  readonly operands: readonly Scalar[];
  /** The operands that are lists or objects, as canonical text. They are compared exactly, and have no order. */
  readonly composites: readonly string[];
  /** Both again, for a long list. */
  readonly sets: { readonly operands: ReadonlySet<Scalar>; readonly composites: ReadonlySet<string> } | null;
  readonly ignoreCase: boolean;
  readonly folding: Folding;
}

type Fold = (text: string) => string;

/** Prepares the operands once, so that a row costs no more than the size of its own value. */
export function operandsOf(
  operator: DecodedTest['operator'],
  values: readonly JsonValue[],
  isLong: boolean,
): Pick<DecodedTest, 'operands' | 'composites' | 'sets'> {
  const isOrdering = operator !== 'eq' && operator !== 'prefix' && operator !== 'contains';
  const operands = values
    .filter(isScalar)
    .map((value) => (isOrdering && typeof value === 'string' ? utf8Key(value) : value));
  const composites = values.filter((value) => !isScalar(value)).map((value) => canonicalJson(value));
  return {
    operands,
    composites,
    sets: isLong ? { operands: new Set(operands), composites: new Set(composites) } : null,
  };
}

const isScalar = (value: JsonValue): value is Scalar => value === null || typeof value !== 'object';

function isEqual({ operands, composites, sets }: DecodedTest, value: JsonValue, fold: Fold): boolean {
  if (isScalar(value)) {
    const folded = typeof value === 'string' ? fold(value) : value;
    return sets?.operands.has(folded) ?? operands.includes(folded);
  }
  if (composites.length === 0) return false;
  const text = canonicalJson(value);
  return sets?.composites.has(text) ?? composites.includes(text);
}

/** NaN if the values have different types, or no order. Null is the lowest. */
function order({ operands: [operand] }: DecodedTest, value: JsonValue): number {
  if (value === null || operand === null) return Number(value !== null) - Number(operand !== null);
  if (typeof value !== typeof operand) return Number.NaN;
  if (typeof value === 'string') return compareValues(utf8Key(value), operand as string);
  return compareValues(Number(value), Number(operand));
}

/** `fold` is applied to the value's text. */
export function passesDecoded(test: DecodedTest, value: JsonValue, fold: Fold): boolean {
  const [text] = test.operands;
  switch (test.operator) {
    case 'eq':
      return isEqual(test, value, fold);
    case 'lt':
      return order(test, value) < 0;
    case 'lte':
      return order(test, value) <= 0;
    case 'gt':
      return order(test, value) > 0;
    case 'gte':
      return order(test, value) >= 0;
    case 'prefix':
      return typeof value === 'string' && typeof text === 'string' && fold(value).startsWith(text);
    case 'contains':
      if (Array.isArray(value)) return value.some((item) => isEqual(test, item, fold));
      return typeof value === 'string' && typeof text === 'string' && fold(value).includes(text);
  }
}

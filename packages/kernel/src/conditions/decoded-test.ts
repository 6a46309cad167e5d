import type { JsonValue } from '@kimberlite/language';
import { utf8Key } from '@kimberlite/language/packed';
import { type OperatorRules, resultOf } from '@kimberlite/language/queries';
import { canonicalJson, type Folding } from '@kimberlite/language/values';
import { compareValues } from './comparable.ts';
import type { Step } from './json-path.ts';

export type Scalar = null | boolean | number | string;

/** A condition that key order cannot decide: `contains`, `ignoreCase`, or any on a JSON path. */
export interface DecodedTest {
  readonly kind: 'decoded';
  readonly place: number;
  readonly steps: readonly Step[];
  /**
   * The operator's rules. A test of kind `equality` always passes equal values; for an operator such as `ne`, the
   * compiler wraps the test in `not`.
   */
  readonly rules: OperatorRules;
  /**
   * The scalar values to compare with; one match is enough. Text is case-folded for `ignoreCase`, and is held as UTF-8
   * bytes for an ordering operator such as `lt`.
   */
  readonly operands: readonly Scalar[];
  /** The operands that are lists or objects, as canonical text. They are compared exactly, and have no order. */
  readonly composites: readonly string[];
  /** The operands as sets, for searching a long list. */
  readonly sets: { readonly operands: ReadonlySet<Scalar>; readonly composites: ReadonlySet<string> } | null;
  readonly ignoreCase: boolean;
  readonly folding: Folding;
}

type Fold = (text: string) => string;

/** Prepares the operands once, so that a row costs no more than the size of its own value. */
export function operandsOf(
  { kind }: OperatorRules,
  values: readonly JsonValue[],
  isLong: boolean,
): Pick<DecodedTest, 'operands' | 'composites' | 'sets'> {
  const operands = values
    .filter(isScalar)
    .map((value) => (kind === 'order' && typeof value === 'string' ? utf8Key(value) : value));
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

/** Whether a decoded value passes the test. `fold` normalizes the case of the value's text for `ignoreCase`. */
export function passesDecoded(test: DecodedTest, value: JsonValue, fold: Fold): boolean {
  const { kind, accepts = 0, finds, findsItems } = test.rules;
  if (kind === 'equality') return isEqual(test, value, fold);
  if (finds === undefined) return (accepts & resultOf(order(test, value))) !== 0;
  if (findsItems && Array.isArray(value)) return value.some((item) => isEqual(test, item, fold));
  const [text] = test.operands;
  return typeof value === 'string' && typeof text === 'string' && finds(fold(value), text);
}

import { canonicalJson } from '../values/canonical-json.ts';
import { utf8Key } from '../values/key.ts';
import type { JsonValue } from '../values/value.ts';
import { compareValues } from './comparable.ts';
import type { Step } from './json-path.ts';

/** A condition that key order cannot decide: `contains`, `ignoreCase`, or any on a JSON path. */
export interface DecodedTest {
  readonly kind: 'decoded';
  readonly place: number;
  readonly steps: readonly Step[];
  readonly operator: 'eq' | 'lt' | 'lte' | 'gt' | 'gte' | 'prefix' | 'contains';
  /** The test passes if it does for any of them. With `ignoreCase`, their text is folded. */
  readonly operands: readonly JsonValue[];
  readonly ignoreCase: boolean;
}

// Replicas may run different Node.js releases, and newer Unicode versions add letters. The case pairs in these ranges
// (Latin, Greek, Cyrillic and Armenian) are fixed by Unicode's stability policy.
const casedLetters = /[A-Z\u00c0-\u0556\u1e00-\u1fff]+/g;
const beyondAscii = /[\u0080-\uffff]/;

/** Equal for texts that differ only in case. */
export function foldCase(text: string): string {
  if (!beyondAscii.test(text)) return text.toLowerCase();
  return text
    .replace(casedLetters, (letters) => letters.toLowerCase())
    .replaceAll('ς', 'σ')
    .replaceAll('ß', 'ss');
}

/** Lists and objects are compared exactly, whatever `fold` does. */
function isEqual(value: JsonValue, operand: JsonValue, fold: (text: string) => string): boolean {
  if (typeof value === 'string') return fold(value) === operand;
  if (typeof value !== 'object' || typeof operand !== 'object') return value === operand;
  return (value === null) === (operand === null) && canonicalJson(value) === canonicalJson(operand);
}

/** NaN if the values have different types, or no order. Null is the lowest. */
function order(value: JsonValue, operand: JsonValue): number {
  if (value === null || operand === null) return Number(value !== null) - Number(operand !== null);
  if (typeof value !== typeof operand || typeof value === 'object') return Number.NaN;
  if (typeof value === 'string') return compareValues(utf8Key(value), utf8Key(operand as string));
  return compareValues(Number(value), Number(operand));
}

/** Whether a value passes for one operand. `fold` is applied to the value's text. */
export function passesDecoded(
  operator: DecodedTest['operator'],
  value: JsonValue,
  operand: JsonValue,
  fold: (text: string) => string,
): boolean {
  switch (operator) {
    case 'eq':
      return isEqual(value, operand, fold);
    case 'lt':
      return order(value, operand) < 0;
    case 'lte':
      return order(value, operand) <= 0;
    case 'gt':
      return order(value, operand) > 0;
    case 'gte':
      return order(value, operand) >= 0;
    case 'prefix':
      return typeof value === 'string' && typeof operand === 'string' && fold(value).startsWith(operand);
    case 'contains':
      if (Array.isArray(value)) return value.some((item) => isEqual(item, operand, fold));
      return typeof value === 'string' && typeof operand === 'string' && fold(value).includes(operand);
  }
}

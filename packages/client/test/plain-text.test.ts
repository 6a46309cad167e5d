import fc from 'fast-check';
import { expect, test } from 'vitest';
import { plainText } from '../src/functions/json-call.ts';
import { encodeValue } from '../src/functions/values.ts';

test('a result becomes the same JSON whether or not all of it is parsed', () => {
  const text = fc
    .oneof(fc.string(), fc.constantFrom('$', '"$', '{', '{"$":"date","v":1}'))
    .filter((each) => each !== '__proto__');
  const values = [text, fc.double(), fc.bigInt(), fc.date(), fc.uint8Array(), fc.constantFrom(null, undefined)];
  // A set is always parsed.
  const check = (value) =>
    void expect(`[${plainText(encodeValue(value))}]`).toBe(plainText(encodeValue(new Set([value]))));
  fc.assert(fc.property(fc.anything({ key: text, values, withMap: true }), check), { numRuns: 300 });
});

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { decodeByWalk, decodeValue, encodeValue } from '../src/functions/values.ts';

function outcome(decode: typeof decodeValue, text: string): unknown {
  try {
    return decode(text);
  } catch (error) {
    return String(error);
  }
}

it('a walk decodes every text as a reviver does, including malformed tags', () => {
  const key = fc.constantFrom('$', 'v', 'us', 'a', '0', '__proto__');
  const kind = fc.constantFrom('undefined', 'date', 'number', 'bytes', 'bigint', 'set', 'map', 'object', '12', 7, null);
  const texts = fc.oneof(
    fc.anything({ key, withDate: true, withBigInt: true, withMap: true, withSet: true }).map(encodeValue),
    fc.anything({ key, values: [kind] }).map((value) => JSON.stringify(value)),
  );
  fc.assert(
    fc.property(texts, (text) => {
      expect(outcome(decodeByWalk, text)).toStrictEqual(outcome(decodeValue, text));
    }),
    { numRuns: 1000 },
  );
});

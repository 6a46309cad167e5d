import fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeValue, encodeValue } from '../src/functions/values.ts';

const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { depthSize: 'small' },
    fc.constantFrom(null, true, Number.NaN, -Infinity, '"$":', '\ud800'),
    fc.integer(),
    fc.string(),
    fc.bigInt(),
    fc.date({ noInvalidDate: true }),
    fc.uint8Array(),
    fc.array(fc.option(tie('value'), { nil: undefined })).map((items) => [...items]),
    fc.array(tie('value'), { maxLength: 3 }).map((items) => new Set(items)),
    fc.array(fc.tuple(fc.string(), tie('value')), { maxLength: 3 }).map((entries) => new Map(entries)),
    fc.array(fc.tuple(fc.constantFrom('$', 'v', 'a', '__proto__', 'toJSON'), tie('value'))).map(Object.fromEntries),
  ),
}));

test('a value arrives as it was sent', () => {
  fc.assert(
    fc.property(value, (sent) => void expect(decodeValue(encodeValue(sent))).toEqual(sent)),
    { numRuns: 500 },
  );
});

test('the text that timers store stays readable', () => {
  const text = '[{"$":"date","v":5},{"$":"bigint","v":"7"},{"$":"bytes","v":"AQ=="},{"$":"object","v":[["$",1]]}]';
  expect(decodeValue(text)).toEqual([new Date(5), 7n, Uint8Array.of(1), { $: 1 }]);
});

test('any tagged text gives a value or an error, and changes no prototype', () => {
  const kind = fc.constantFrom('date', 'bigint', 'bytes', 'number', 'map', 'set', 'object', 'undefined', 'other');
  fc.assert(
    fc.property(kind, fc.oneof(fc.jsonValue(), fc.constant([['__proto__', { polluted: 1 }]])), (name, content) => {
      let decoded: unknown;
      try {
        decoded = decodeValue(JSON.stringify({ $: name, v: content }));
      } catch (error) {
        expect(error).toHaveProperty('message');
      }
      expect([decoded?.polluted, {}.polluted]).toEqual([undefined, undefined]);
    }),
  );
});

test('a value that cannot be sent is refused', () => {
  const cycle = [];
  cycle.push(cycle);
  for (const bad of [cycle, () => {}, [Symbol()], { url: new URL('file:///') }])
    expect(() => encodeValue(bad)).toThrow(TypeError);
});

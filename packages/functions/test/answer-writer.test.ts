import { ok } from '@kimberlite/base';
import { encodeValue, toDate } from '@kimberlite/client/internal';
import { encodeQueryAnswer } from '@kimberlite/wire';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { writeAnswer } from '../src/runtime/runner/answer-writer.ts';
import { queryResultBytesMax } from '../src/runtime/sandbox/limits.ts';

const moment = { position: 1, timestamp: 2 };
const general = (value, at = moment) => encodeQueryAnswer(ok({ rows: [{ json: encodeValue(value) }], ...at }));
const shown = (bytes) => Buffer.from(bytes).toString('latin1');

const rare = fc.constantFrom(...'"\\\n\0\x1f\x7f !#é¢܀€😀\uFFFD\uFEFF', '\ud800', '\udc00');
const plain = fc.oneof(fc.nat(16), fc.nat(300)).map((length) => 'x'.repeat(length));
const texts = fc.oneof(
  plain,
  fc.tuple(plain, rare, plain).map((parts) => parts.join('')),
);
const nearPowers = fc
  .tuple(fc.integer({ min: -9, max: 9 }), fc.nat(21), fc.nat(2))
  .map(([n, e, d]) => n * 10 ** e + d - 1);
const values = fc.anything({
  key: fc.oneof(texts, fc.string(), fc.constantFrom('$', 'toJSON', '7', '__proto__')),
  values: [
    texts,
    nearPowers,
    fc.double(),
    fc.maxSafeInteger(),
    fc.maxSafeInteger().map(toDate),
    fc.uint8Array(),
    fc.constantFrom(null, undefined, true, false, -0, 1n, new Date(0), new Date(Number.NaN), Array(2)),
  ],
  withMap: true,
  withSet: true,
  withNullPrototype: true,
});

test('an answer has the bytes of the general encoding, also after later ones', () => {
  const naturals = fc.constantFrom(0, 127, 128, 255, 256, 65_535, 65_536, 2 ** 32 - 1, 2 ** 32, 1.8e15);
  const cases = fc.sample(fc.tuple(values, fc.record({ position: naturals, timestamp: naturals })), {
    seed: 1,
    numRuns: 3_000,
  });
  cases.push([cases.slice(0, 500), moment], ['€'.repeat(70_000), moment]);
  cases.push([Object.defineProperty({}, 'toJSON', { value: () => 1 }), moment]);
  const answers = cases.map(([value, at]) => writeAnswer(value, at));
  for (const [i, [value, at]] of cases.entries()) expect(shown(answers[i])).toBe(shown(general(value, at)));
});

test('the limits and errors are those of the general encoding', () => {
  const nested = (depth) => (depth === 0 ? 1 : [nested(depth - 1)]);
  expect(writeAnswer(nested(64), moment)).toEqual(general(nested(64)));
  expect(() => writeAnswer(nested(65), moment)).toThrow('nested more than 64 levels');
  expect(() => writeAnswer({ a: [() => 1] }, moment)).toThrow('it contains a function');
  expect(() => writeAnswer([/a/], moment)).toThrow('an instance of RegExp');
  for (const value of [new Set([1]).values(), Object.create({})])
    expect(() => writeAnswer({ value }, moment)).toThrow('use plain objects');
  expect(writeAnswer('x'.repeat(queryResultBytesMax - 2), moment)).not.toBeNull();
  expect(writeAnswer('x'.repeat(queryResultBytesMax - 1), moment)).toBeNull();
});

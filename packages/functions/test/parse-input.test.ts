import { encodeValue, toDate } from '@kimberlite/client/internal';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { parseInput } from '../src/runtime/input/parse-input.ts';

const text = '1970-01-01T01:00:05.000123999+01:00';
const parsed = (schema, input) => encodeValue(parseInput(schema, encodeValue(input)).value);
const endless = () => z.object({ at: z.coerce.date(), next: z.lazy(endless).optional() });

test.each([
  ['a date', z.date(), (at) => at],
  ['a coerced date', z.coerce.date(), (at) => at],
  ['checks and a default', z.coerce.date().min(new Date(0)).default(new Date(0)), (at) => at],
  ['a union in a pipe', z.unknown().pipe(z.union([z.null(), z.coerce.date()])), (at) => at],
  [
    'collections',
    z.record(z.string(), z.tuple([z.coerce.date().array()])).transform(({ a }) => a[0][0]),
    (at) => ({ a: [[at]] }),
  ],
  ['a recursive schema', endless().transform(({ next }) => next.at), (at) => ({ at, next: { at } })],
])('microseconds pass through %s', (_, schema, wrap) => {
  expect(parsed(schema, wrap(new Date(5_000)))).toBe('{"$":"date","v":5000}');
  for (const at of [toDate(5_000_123), text]) expect(parsed(schema, wrap(at))).toBe('{"$":"date","v":5000,"us":123}');
});

test('a transform that rounds a time drops its microseconds', () => {
  const rounded = z.coerce.date().transform((at) => new Date(Math.floor(at.getTime() / 1000) * 1000));
  expect(parsed(rounded, text)).toBe('{"$":"date","v":5000}');
});

test.each(['"2030-02-30"', '"2030-04-31T10:00Z"', '{"$":"date","v":1,"us":1000}', '{"$":"date","v":1,"us":0.5}'])(
  '%s is not a date',
  (input) => expect(parseInput(z.date(), input).ok).toBe(false),
);

import { encodeValue } from '@kimberlite/client/internal';
import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import { z as zod3 } from 'zod/v3';
import { action, defineFunctions, mutation, query } from '../src/index.ts';
import { parseInput } from '../src/runtime/input/parse-input.ts';

const parse = (schema, input, define = mutation) =>
  parseInput(defineFunctions({ it: define(schema, () => {}) }).it.input, input === undefined ? '' : encodeValue(input));
const many = (length, item) => Array.from({ length }, (_, at) => item(at));
const wide = (member) => Object.fromEntries(many(20, (at) => [`m${at}`, member]));
const line = v.object(wide(v.string()));

describe.each([
  ['valibot', v.object({ names: v.optional(v.array(v.pipe(v.string(), v.trim()))), at: v.optional(v.date()) })],
  ['ArkType', type({ 'names?': 'string.trim[]', 'at?': 'Date' })],
])('%s', (_, schema) => {
  test('gives every kind of handler its output', () => {
    for (const define of [mutation, query, action, query.use(() => {})])
      expect(parse(schema, { names: [' a '] }, define).value).toEqual({ names: ['a'] });
    expect(parse(schema, undefined).value).toEqual({});
  });

  test('names the field that is wrong', () => {
    expect(parse(schema, { names: ['a', 1] }).error.fields).toEqual([
      { path: 'names.1', code: 'custom', message: expect.stringContaining('string') },
    ]);
  });

  test('takes a time as ISO 8601 text', () => {
    expect(parse(schema, { at: '1970-01-01T00:00:05Z' }).value.at).toEqual(new Date(5_000));
  });

  test('takes a long input', () => {
    expect(parse(schema, { names: many(10_000, (at) => ` ${at}`) }).value.names).toEqual(many(10_000, String));
  });
});

test('a megabyte of valid objects passes', () => {
  expect(
    parse(
      v.array(v.object({})),
      many(340_000, () => ({})),
    ).value,
  ).toHaveLength(340_000);
});

test('zod 3 takes a long input whose times are text', () => {
  const times = many(10_000, () => '1970-01-01T00:00:05Z');
  expect(parse(zod3.array(zod3.date()), times).value.at(-1)).toEqual(new Date(5_000));
});

test('the handler receives plain values', () => {
  const { list, set } = parse(v.any(), { list: many(1_000, String), set: new Set(many(1_000, String)) }).value;
  expect(Object.values(Object.getOwnPropertyDescriptors(list)).every(({ writable }) => writable)).toBe(true);
  expect([...set.add('more')]).toHaveLength(1_001);
});

test.each([
  ['a list', v.array(line), (items) => items],
  ['a list for ArkType', type(wide('string')).array(), (items) => items],
  [
    'short lists in a record',
    v.record(v.string(), v.array(line)),
    (items) => ({ ...many(1_000, () => items.slice(0, 50)) }),
  ],
  ['a list for zod 3', zod3.array(zod3.object(wide(zod3.string()))), (items) => items],
  ['a union for zod 3', zod3.null().or(zod3.array(zod3.object(wide(zod3.custom(Boolean, 'no'))))), (items) => items],
  ['a set', v.set(line), (items) => new Set(items)],
])('a million issues in %s end the validation early', (_, schema, wrap) => {
  expect(parse(schema, wrap(many(50_000, () => ({})))).error.message).toContain('too much memory');
});

test('an asynchronous validator is an error', () => {
  expect(() => parse(v.objectAsync({}), {})).toThrow('use a synchronous schema');
});

import { expect, it } from 'vitest';
import { z } from '../src/index.ts';
import { parseInput } from '../src/runtime/input/parse-input.ts';

const many = (value: unknown, length = 30_000): unknown[] => Array.from({ length }, () => value);

it.for([
  ['a list', (item) => z.array(item).min(1), many({})],
  ['nested lists', (item) => z.array(z.array(item)), many(many({}, 100), 300)],
  ['a list of unions', (item) => z.array(z.union([z.array(item), z.null()])), many(many({}, 100), 300)],
  ['a record', (item) => z.record(z.string(), item), { ...many({}) }],
])('keeps a bounded number of issues for %s', ([, schemaOf, input]) => {
  let issues = 0;
  const schema = schemaOf(z.object({ sku: z.string({ error: () => `issue ${++issues}` }) }));
  for (let i = 0; i < 2; i++) expect(parseInput(schema, JSON.stringify(input)).error.fields.length).toBeGreaterThan(0);
  expect(issues).toBeLessThan(11_000);
});

it('accepts an input that is valid despite many issues', () => {
  const text = JSON.stringify(many(1, 12_000));
  expect(parseInput(z.array(z.bigint()), text).value).toEqual(many(1n, 12_000));
  expect(parseInput(z.union([z.array(z.string()), z.array(z.int())]), text).value).toEqual(many(1, 12_000));
  expect(parseInput(z.array(z.array(z.int()).catch([])), text).value).toEqual(many([], 12_000));
});

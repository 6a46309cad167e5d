import { seedRandom } from '@kimberlite/base';
import { encodeValue } from '@kimberlite/client/internal';
import { defineTable, z } from '@kimberlite/functions';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { InputGenerator } from '../src/front-end/generate-input.ts';

const stock = defineTable('stock', { columns: { sku: 'text', count: 'int' }, primaryKey: ['sku'] });

function sample(schema): unknown[] {
  const sources = { random: seedRandom(1), users: ['ann'], rowsOf: () => [{ sku: 'green-tea', count: 77_777 }] };
  const generator = new InputGenerator(fc, [stock], sources);
  return Array.from({ length: 100 }, () => generator.value(schema));
}

const tree = z.object({ children: z.array(z.lazy(() => tree)) });

test.each(
  Object.entries({
    void: z.void(),
    email: z.email(),
    uuid: z.uuid(),
    datetime: z.iso.datetime(),
    url: z.string().url(),
    pattern: z.string().regex(/^[A-Z]{3}-\d{4}$/),
    prefix: z.string().startsWith('sku-'),
    length: z.string().length(12),
    range: z.int().min(100_000).max(100_005),
    fraction: z.number().gt(0).lt(1),
    negative: z.number().negative(),
    multiple: z.int().positive().multipleOf(25),
    bigint: z.bigint().min(5n),
    date: z.date(),
    bytes: z.instanceof(Uint8Array),
    list: z.array(z.enum(['a', 'b'])).min(4),
    union: z.discriminatedUnion('kind', [
      z.object({ kind: z.literal(1) }),
      z.object({ kind: z.literal(2), n: z.int() }),
    ]),
    record: z.record(z.string(), z.tuple([z.boolean(), z.null()])),
    transformed: z.string().transform((text) => text.length),
    wrapped: z.strictObject({ a: z.string().optional(), b: z.int().nullable(), c: z.int().default(1) }),
    recursive: tree,
    json: z.json(),
  }),
)('many inputs for the schema "%s" are valid and can be sent', (_, schema) => {
  const valid = sample(schema).filter((value) => schema.safeParse(value).success);
  expect(valid.map(encodeValue).length).toBeGreaterThan(15);
});

test('a field takes stored values of its column or of a key, and others', () => {
  const inputs = sample(z.object({ count: z.int(), product: z.string() }));
  expect(inputs).toContainEqual({ count: 77_777, product: 'green-tea' });
  expect(inputs.some(({ count }) => count !== 77_777)).toBe(true);
  expect(inputs.some(({ product }) => product !== 'green-tea')).toBe(true);
});

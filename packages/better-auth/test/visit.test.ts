import fc from 'fast-check';
import { expect, test } from 'vitest';
import { MemoryCounts, sharedCounts } from '../src/counts.ts';
import { countValues, namesOf } from '../src/visit.ts';

const sizeOf = (value): number =>
  typeof value === 'object' && value !== null
    ? 1 + (Object.values(value).reduce((sum, each) => sum + sizeOf(each), 0) || 1)
    : 1;

test('the values of any JSON are counted without parsing it', () => {
  const isCounted = (text) => countValues(Buffer.from(text), 'json') === sizeOf(JSON.parse(text));
  fc.assert(fc.property(fc.json(), isCounted), { seed: 1, numRuns: 1000 });
});

test('reading the names of any body succeeds', () => {
  const bodies = fc.oneof(fc.uint8Array(), fc.json().map(Buffer.from));
  fc.assert(
    fc.property(bodies, fc.constantFrom('json', 'form'), (body, format) => void namesOf(body, format)),
    { seed: 1 },
  );
});

test('a failure that the table refuses still counts on this node', async () => {
  const adapter = { findOne: async () => null, incrementOne: () => Promise.reject(new Error('over quota')) };
  const counts = sharedCounts(adapter, new MemoryCounts(), () => {});
  await counts.add('ada', 1, 600_000);
  expect(await counts.read('ada')).toMatchObject({ count: 1 });
});

import { expect, it } from 'vitest';
import type { Recorded } from '../src/load.ts';
import { writesAsRestored } from '../src/scenarios/lost-quorum.ts';
import { judge } from '../src/verdict.ts';

const insert = (id: number, returnedAt: number): Recorded => ({
  client: 0,
  kind: 'insert',
  key: String(id),
  value: id,
  invokedAt: id,
  returnedAt,
  outcome: 'ok',
  position: id,
});

it.each([
  ['the reported writes', [1], 'pass'],
  ['also the write that was in flight', [1, 3], 'pass'],
  ['less than reported', [], 'fail'],
  ['more than reported', [1, 2], 'fail'],
])('a restored cluster with %s', (_, ids, verdict) => {
  const history = writesAsRestored([insert(1, 1.5), insert(2, 2.5), insert(3, 20)], 10, 1);
  const rows = new Map(ids.map((id) => [String(id), { value: id, version: id }]));
  expect(judge({ history, final: { rows, registers: new Map() }, hashes: [], troubles: [] }).verdict).toBe(verdict);
});

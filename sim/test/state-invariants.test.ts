import { applyBatch, initialState, type KernelState, OrderedMap } from '@kimberlite/kernel';
import { expect, test } from 'vitest';
import { acceptable, committed, seeding } from '../../packages/kernel/test/arbitrary.ts';
import { assertState } from '../src/checkers/state-invariants.ts';

const insert = { type: 'Insert', tenantId: 1, table: 'a', row: { id: 1, must: 1 }, ttlMs: 1000 };
const { state } = applyBatch(initialState(), committed(initialState(), acceptable([...seeding, insert])));

test.each<[string, Partial<KernelState>]>([
  ['a tenant counts the rows of its tables', { tables: OrderedMap.empty() }],
  ['the bytes of a state include its tenants', { usedBytes: 0 }],
  ['no table outlives its tenant', { tenants: OrderedMap.empty() }],
  ['each table with expiring rows is queued once', { timers: OrderedMap.empty() }],
  ['the bytes of history are those of the change logs', { changeBytes: 0 }],
])('a state fails unless %s', (message, mistake) => {
  assertState(state);
  expect(() => assertState({ ...state, ...mistake })).toThrow(message);
});

import { concatBytes, protocolVersion } from '@kimberlite/base';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { chunksOf } from '../src/history/change-log.ts';
import {
  applyCommitted,
  ChangeReading,
  changeChunkBytes,
  encode,
  initialState,
  type KernelState,
  type LoggedCommand,
  parseCommand,
  prefetchSteps,
  query,
  validateQuery,
} from '../src/index.ts';
import { acceptable, commands, committed, seeding } from './arbitrary.ts';
import { audit, hasher, StoredReplica } from './catalog/stored-replica.ts';

// The invariants of the README that an assertion could check only by copying the state.

const entriesOf = (list: readonly LoggedCommand[]) =>
  committed(initialState(), list).map((entry) => ({ ...entry, version: protocolVersion }));

const stateAfter = (list: readonly LoggedCommand[]): KernelState =>
  entriesOf(list).reduce((state, entry) => applyCommitted(state, entry).state, initialState());

const contentOf = (state: KernelState): string => hasher(concatBytes(encode(state)));

const insert = (firstId: number, count: number, name = 'a') => ({
  type: 'InsertMany',
  tenantId: 1,
  table: 'a',
  rows: Array.from({ length: count }, (_, i) => ({ id: firstId + i, must: firstId + i, name })),
});

test('a rejected command changes nothing but the position and the time', () => {
  let rejections = 0;
  fc.assert(
    fc.property(commands(40), (list) => {
      let state = initialState();
      for (const entry of entriesOf(list)) {
        const applied = applyCommitted(state, entry);
        // A rejection with an idempotency key is remembered.
        if (!applied.ok && !('idempotencyId' in entry.command && entry.command.idempotencyId !== undefined)) {
          const { position, op, timestamp } = state;
          expect(contentOf({ ...applied.state, position, op, timestamp })).toBe(contentOf(state));
          rejections++;
        }
        state = applied.state;
      }
    }),
    { numRuns: 30, seed: 1 },
  );
  expect(rejections).toBeGreaterThan(50);
});

test('the changes of one command stay in one chunk, however large they are', () => {
  const name = 'x'.repeat(500);
  const count = Math.ceil((2 * changeChunkBytes) / name.length);
  const state = stateAfter(acceptable([...seeding, insert(1, count, name), insert(count + 1, count, name)]));
  const ends = [...chunksOf(state.changes.ascend().value)].map(({ lastPosition }) => lastPosition);
  expect(ends).toEqual([state.position - 1, state.position]);
});

test('queries, watches, audits and prefetches leave the state as it is', () => {
  const replica = new StoredReplica(stateAfter(acceptable([...seeding, insert(1, 300)])));
  const before = contentOf(replica.state);
  replica.restart();
  const { state } = replica;
  const table = { tenantId: 1, table: 'a' };

  const writes = acceptable([insert(301, 5), { type: 'Delete', ...table, key: { id: 1 } }]).map((each) =>
    parseCommand(each),
  );
  const steps = [...prefetchSteps(state, writes, { version: protocolVersion, timestamp: () => state.timestamp })];
  for (const step of steps) steps.push(...step.run(state));
  expect(steps.length).toBeGreaterThanOrEqual(6);

  const asked = validateQuery({ ...table, where: { name: 'a' } });
  expect(asked.ok && query(state, asked.value)).toMatchObject({ value: { rows: { length: 300 } } });
  expect(new ChangeReading(table).next(state, { through: state.position - 1, taken: 0 }).type).toBe('changes');
  expect(audit(state)).toEqual({ type: 'whole' });
  expect(contentOf(state)).toBe(before);
});

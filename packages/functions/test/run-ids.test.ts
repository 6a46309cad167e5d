import { findAction, idempotencyAgeMaxUs } from '@kimberlite/kernel';
import { systemClient } from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import { action, defineTable, mutation, z } from '../src/index.ts';
import { CallKeys, runCaller } from '../src/runtime/index.ts';
import { call, Primary } from './primary.ts';

const cards = defineTable('cards', { columns: { id: 'int' }, primaryKey: ['id'] });

const functions = {
  charge: action(z.any(), () => {}),
  set: mutation(z.any(), ({ tx }, [timer, timing, name]) => void tx.schedule(timer, timing, name)),
  renew: mutation(z.any(), ({ tx, now }) => {
    if (tx.table(cards).get({ id: 1 }) === null) throw new Error('no card');
    for (let i = 0; i < 2; i++) z.uuid().parse(tx.start('charge', now).runId);
  }),
  later: mutation(z.any(), ({ tx, now }) => void tx.schedule(`at ${+now}`, { afterMs: 500 }, 'renew')),
  byQuery: mutation(z.any(), ({ tx }) => {
    for (const { id } of tx.table(cards).query().rows) tx.start('charge', id);
  }),
  byKeys: mutation(z.any(), ({ tx }) => {
    for (const id of [1, 2, 3]) if (tx.table(cards).get({ id })) tx.start('charge', id);
  }),
};

const addCard = (id) => ({ type: 'Insert', tenantId: 1, table: 'cards', row: { id } });
const removeCard = { type: 'Delete', tenantId: 1, table: 'cards', key: { id: 1 } };
const set = (timing, name = 'renew', timer = 'a') => call('set', [timer, timing, name]);
const start = { type: 'StartAction', tenantId: 1, name: 'charge', input: '' };
const idsOf = (node) => node.rows('$actions').map(({ runId }) => runId);

/** A cluster, and a copy that continues from the same state at another time and position. */
function withCopy(...commands) {
  const nodes = [0, 1].map(() => new Primary(functions, [cards]));
  for (const node of nodes) node.send([...[1, 2, 3].map(addCard), ...commands]);
  nodes[1].timestamp += 123_456;
  nodes[1].send([{ type: 'Checkpoint' }]);
  return nodes;
}

function afterSeconds(node, seconds) {
  for (let i = 0; i < seconds; i++) node.commit(node.dueAfter(1_000));
  return idsOf(node);
}

test.each([
  ['two timers', [set({ afterMs: 1 }), set({ afterMs: 1 }, 'renew', 'b')], 4],
  ['an interval', [set({ everyMs: 1_000 })], 6],
  ['a cron schedule', [set({ cron: '* * * * * *' })], 6],
  ['chains of timers', [set({ everyMs: 1_000 }, 'later')], 4],
  ['fixed writes', [{ type: 'Schedule', tenantId: 1, timer: 'a', everyMs: 1_000, commands: [start, start] }], 6],
])('the actions of %s have distinct ids, which a copy repeats', (_, commands, count) => {
  const [original, copy] = withCopy(...commands).map((node) => afterSeconds(node, 3));
  expect([original.length, copy]).toEqual([count, original]);
});

test.each(['byQuery', 'byKeys'])('each row keeps its id if %s finds other rows', (name) => {
  const [original, copy] = withCopy(set({ afterMs: 1 }, name));
  copy.send([removeCard]);
  for (const node of [original, copy]) afterSeconds(node, 1);
  const charges = (node) =>
    node
      .rows('$actions')
      .map(({ input, runId }) => `${input} ${runId}`)
      .sort();
  expect(charges(copy)).toEqual(charges(original).slice(1));
});

test('a retried timer gives the ids of its due time', () => {
  const [original, copy] = withCopy(set({ afterMs: 1 }));
  copy.send([removeCard]);
  expect(afterSeconds(copy, 1)).toEqual([]);
  copy.send([addCard(1), { type: 'RetryTimer', tenantId: 1, timer: 'a' }]);
  expect(afterSeconds(copy, 1)).toEqual(afterSeconds(original, 1));
});

test('setting a timer again is the same work while it is pending, and new work once it has run', () => {
  const command = set({ at: '2030-01-01T00:00:01Z' });
  const [original, copy] = withCopy(command);
  copy.send([command]);
  expect(afterSeconds(copy, 1)).toEqual(afterSeconds(original, 1));
  copy.send([command]);
  expect(afterSeconds(copy, 1)).toHaveLength(4);
});

test.each([
  [undefined, 3],
  ['first', 3],
  ['weekly', 5],
])('an action whose mutation has the key %s leads to %i ids in both clusters together', (given, count) => {
  const job = { tenantId: 1, runId: 'first', mayRepeat: true, caller: { id: 'timer', role: 'timer', issuer: null } };
  const ids = withCopy({ ...start, runId: job.runId }).flatMap((node) => {
    const lease = {
      runId: job.runId,
      version: findAction(node.state, 1, job.runId).version,
      event: { type: 'lease', holder: 'h' },
    };
    node.commit([{ client: systemClient, body: node.kernel.actions.encode(new Map([[1, [lease]]])), checksum: '' }]);
    node.send(
      [call('renew', undefined, { idempotencyId: new CallKeys(job).take('renew', '', given) })],
      runCaller({ job }),
    );
    return idsOf(node);
  });
  expect(new Set(ids).size).toBe(count);
});

test.each([
  ['reminder:2', 4],
  ['01b8dac5-b400-7000-8000-000000000001', 2],
])('a run with the id %s that calls again after its keys are forgotten leaves %i actions', (runId, count) => {
  const job = { tenantId: 1, runId, mayRepeat: true, caller: { id: 'timer', role: 'timer', issuer: null } };
  const [node] = withCopy({ ...start, runId });
  for (let run = 0; run < 2; run++) {
    const lease = { runId, version: findAction(node.state, 1, runId).version, event: { type: 'lease', holder: 'h' } };
    node.commit([{ client: systemClient, body: node.kernel.actions.encode(new Map([[1, [lease]]])), checksum: '' }]);
    const idempotencyId = new CallKeys(job).take('renew', '', undefined);
    node.send([call('renew', undefined, { idempotencyId })], runCaller({ job }));
    node.timestamp += idempotencyAgeMaxUs + 1;
  }
  expect(idsOf(node).filter((id) => id !== runId)).toHaveLength(count);
});

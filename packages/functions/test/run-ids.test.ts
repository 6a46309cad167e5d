import { derivedRunId, idempotencyAgeMaxUs } from '@kimberlite/kernel';
import { expect, test } from 'vitest';
import { action, defineTable, mutation, z } from '../src/index.ts';
import { CallKeys, runCaller } from '../src/runtime/index.ts';
import { call, Primary } from './primary.ts';

const cards = defineTable('cards', { columns: { id: 'int' }, primaryKey: ['id'] });
const lists = defineTable('lists', { columns: { id: 'int', due: 'json' }, primaryKey: ['id'] });

const functions = {
  mail: action(z.any(), () => {}),
  charge: action(z.any(), () => {}),
  set: mutation(z.any(), ({ tx }, [timer, timing, name]) => void tx.schedule(timer, timing, name)),
  renew: mutation(z.any(), ({ tx, now }) => {
    if (tx.table(cards).get({ id: 1 }) === null) throw new Error('no card');
    for (const name of ['charge', 'mail']) z.uuid().parse(tx.start(name, now).runId);
  }),
  later: mutation(z.any(), ({ tx, now }) => void tx.schedule(`at ${+now}`, { afterMs: 500 }, 'renew')),
  byQuery: mutation(z.any(), ({ tx }) => {
    for (const { id } of tx.table(cards).query().rows) tx.start('charge', id);
  }),
  byList: mutation(z.any(), ({ tx }) => {
    for (const id of tx.table(lists).get({ id: 1 }).due) tx.start('charge', id);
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
const charges = (node) =>
  node
    .rows('$actions')
    .map(({ input, runId }) => `${input} ${runId}`)
    .sort();

/** A cluster, and a copy that continues from the same state at another time and position. */
function withCopy(...commands) {
  const nodes = [0, 1].map(() => new Primary(functions, [cards, lists]));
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
  [
    ['a', 'b', 'c'],
    ['b', 'c'],
  ],
  ['abc', 'ac'],
])("each customer keeps its id if one row's list changes from %j to %j", (before, after) => {
  const list = (due) => ({ type: 'Upsert', tenantId: 1, table: 'lists', row: { id: 1, due } });
  const [original, copy] = withCopy(list(before), set({ afterMs: 1 }, 'byList'));
  copy.send([list(after)]);
  for (const node of [original, copy]) afterSeconds(node, 1);
  expect(charges(copy).filter((each) => charges(original).includes(each))).toHaveLength(2);
});

/** Calls `renew` as a node does for a run. */
function callFrom(node, run, given) {
  const job = { tenantId: 1, mayRepeat: true, caller: { id: 'timer', role: 'timer', issuer: null }, ...run };
  const idempotencyId = new CallKeys(job).take('renew', '', given);
  const forget = node.runner.startedCalls?.add(job, 'renew', idempotencyId);
  node.send([call('renew', undefined, { idempotencyId })], runCaller({ job }));
  forget?.();
  return idsOf(node);
}

test.each([
  ['one start', 'first', [1, 1], undefined, 2],
  ['one start with its id as the key', 'first', [1, 1], 'first', 2],
  ['one start with another key', 'first', [1, 1], 'weekly', 4],
  ['two starts with a derived id', derivedRunId('a'.repeat(32), 0), [1, 2], undefined, 2],
  ['two starts with a name', 'renew:42', [1, 2], undefined, 4],
  ['two starts with a uuid', '01b8dac5-b400-8000-8000-000000000001', [1, 2], undefined, 4],
  ['an awaited action', 'first', [], undefined, 4],
])('two runs share the ids of their actions only for the same work: %s', (_, runId, starts, given, count) => {
  const [original, copy] = withCopy();
  const run = (node, i) => callFrom(node, { runId, startedAt: starts[i] }, given);
  expect(new Set([...run(original, 0), ...run(copy, 1)]).size).toBe(count);
  original.timestamp += idempotencyAgeMaxUs + 1;
  original.send([{ type: 'Checkpoint' }]);
  expect(run(original, 1)).toHaveLength(count);
});

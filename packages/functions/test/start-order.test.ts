import { expect, test } from 'vitest';
import { action, mutation, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

const range = (length: number, from = 0) => Array.from({ length }, (_, i) => from + i);

const functions = {
  send: action(z.any(), () => {}),
  other: action(z.any(), () => {}),
  set: mutation(z.any(), ({ tx }, batch) => void tx.schedule(`t${batch.from}`, { afterMs: 1 }, 'flush', batch)),
  flush: mutation(z.any(), ({ tx }, { from, options }) => {
    for (const part of range(40, from)) for (const name of ['send', 'other']) tx.start(name, part, options);
  }),
};

/** The inputs of the ready runs of `send`, in the order in which the dispatcher takes them. */
function queue(node) {
  const inputs = new Map(node.rows('$actions').map(({ runId, input }) => [runId, Number(input)]));
  return [...node.kernel.actions.readyRuns(node.state, 1, 'send')].map((runId) => inputs.get(runId));
}

function fire(node, options, ...froms) {
  node.send(froms.map((from) => call('set', { from, options })));
  node.commit(node.dueAfter(1));
}

test.each([
  ['at once', {}],
  ['after a delay', { afterMs: 50 }],
  ['at one time', { at: new Date('2030-01-01T00:00:00.050Z') }],
])('actions that timers start %s are queued in the order of their starts', (_, options) => {
  const node = new Primary(functions, []);
  fire(node, options, 0, 40);
  fire(node, options, 80);
  for (let ops = 0; ops < 5; ops++) node.commit(node.dueAfter(60));
  expect(queue(node)).toEqual(range(120));
});

test("a client's starts in the next microsecond come after those of a timer", () => {
  const node = new Primary(functions, []);
  fire(node, {}, 0);
  node.timestamp += 1;
  node.send([call('flush', { from: 40 })]);
  expect(queue(node)).toEqual(range(80));
});

test("a client's own starts keep their due time", () => {
  const node = new Primary(functions, []);
  node.send([call('flush', { from: 0 }), call('flush', { from: 40, options: { afterMs: 5 } })]);
  expect(new Set(node.rows('$actions').map(({ dueAt, startedAt }) => dueAt - startedAt))).toEqual(new Set([0, 5_000]));
});

test.each([0, 999, 1_000])('an action may be due %i microseconds before the last safe integer', (before) => {
  const node = new Primary(functions, []);
  const at = Number.MAX_SAFE_INTEGER - before;
  node.send([{ type: 'StartAction', tenantId: 1, name: 'send', input: '1', at }]);
  expect(node.rows('$actions').map(({ dueAt }) => dueAt)).toEqual([at]);
});

test('protocol version 6 gives the same ids and one due time, and its actions stay ahead of later ones', () => {
  const [older, newer] = [6, 7].map((version) => Object.assign(new Primary(functions, []), { version }));
  for (const node of [older, newer]) fire(node, {}, 0);
  const column = (node, name) => node.rows('$actions').map((row) => row[name]);
  expect([column(older, 'runId'), new Set(column(older, 'dueAt')).size]).toEqual([column(newer, 'runId'), 1]);
  const before = queue(older);
  older.version = 7;
  fire(older, {}, 40);
  expect(queue(older)).toEqual([...before, ...range(40, 40)]);
});

import { encodeValue } from '@kimberlite/client/internal';
import { decodeQueryAnswer, encodeQueryCall } from '@kimberlite/wire';
import { expect, test, vi } from 'vitest';
import { alone } from '../../vsr/test/replica-alone.ts';
import { defineFunctions, query, z } from '../src/index.ts';
import { Primary } from './primary.ts';

/** A replica whose query function takes as long as its input says, and returns its caller. */
function replica(entryMs = 0) {
  const spent = { ms: 0, entries: 0 };
  const sandbox = { nowMs: () => spent.ms, run: (work) => (spent.entries++, (spent.ms += entryMs), work(), 'done') };
  const functions = defineFunctions({ take: query(z.number(), ({ caller }, ms) => ((spent.ms += ms), caller.id)) });
  const { machine, state, runs } = new Primary(functions, [], sandbox);
  const node = alone({ ...machine, initial: () => state });
  spent.entries = 0;
  const step = (event) => {
    node.send(event);
    return node.replies.splice(0).map(({ body }) => JSON.parse(decodeQueryAnswer(body).value.value.rows[0].json));
  };
  return {
    node,
    spent,
    runs,
    ask: (...queries) => step({ type: 'client-queries', queries: queries.flat() }),
    next: () => step({ type: 'timer', timer: 'answer' }),
  };
}

let numbers = 0;
/** Each has a client of its own, unless `more` names one. */
const queriesOf = (subject, count, ms, more = {}) =>
  Array.from({ length: count }, () => ({
    query: ++numbers,
    client: String(numbers).padStart(32, '0'),
    caller: { subject, issuer: null, role: 'call', tenantId: 1, tables: null },
    session: 0,
    after: 0,
    level: { type: 'linearizable' },
    body: encodeQueryCall({ tenantId: 1, name: 'take', input: encodeValue(ms) }),
    ...more,
  }));

const oneClient = { client: 'a'.repeat(32) };

test.each([
  ['one client', oneClient],
  ['a client each', {}],
  ['local reads', { level: { type: 'local' } }],
])('the queries of a step share one entry: %s', (_, more) => {
  const { ask, spent, runs } = replica();
  const subjects = Array.from({ length: 64 }, (_, i) => `user ${i}`);
  expect(ask(subjects.flatMap((subject) => queriesOf(subject, 1, 1 / 16, more)))).toEqual(subjects);
  expect([spent.entries, runs.length]).toEqual([1, 64]);
});

test('an entry ends with the budget of its step, which answers every query that has run', () => {
  const { ask, next, spent, runs, node } = replica();
  expect([ask(queriesOf('a', 12, 1)), next(), next()].map(({ length }) => length)).toEqual([5, 5, 2]);
  expect([spent.entries, runs.length, node.replica.armed.has('answer')]).toEqual([3, 12, false]);
});

test('each caller pays for its own handler, and for an equal part of the entry', () => {
  const { ask, node } = replica(3);
  const charge = vi.spyOn(node.replica.shares, 'charge');
  ask(queriesOf('a', 1, 0), queriesOf('b', 1, 2), queriesOf('c', 1, 10), queriesOf('d', 1, 1));
  const paidMs = (subject) => charge.mock.calls.reduce((sum, [, key, ms]) => sum + (key.endsWith(subject) ? ms : 0), 0);
  expect(['a', 'b', 'c', 'd'].map(paidMs).map(Math.round)).toEqual([1, 3, 11, 0]);
});

test.each([
  ['one client', oneClient],
  ['a client each', {}],
])('a caller with a thousand queries delays another by one turn: %s', (_, more) => {
  const { ask, next } = replica();
  expect(ask(queriesOf('busy', 1000, 5, more), queriesOf('other', 1, 5))).toEqual(['busy']);
  expect([next(), next()]).toEqual([['busy'], ['other']]);
  expect(ask(queriesOf('busy', 10, 5, more), queriesOf('other', 1, 5))).toEqual(['other']);
});

test("a caller's clients take turns, and a cancelled query leaves nothing behind", () => {
  const { ask, next, node } = replica();
  ask(queriesOf('a', 100, 5, oneClient), queriesOf('a', 1, 5));
  next();
  next();
  node.send({ type: 'queries-cancelled', ...oneClient });
  const { count, waiting, turns } = node.replica.reading.answering;
  expect([count, waiting.size, turns.size]).toEqual([0, 0, 0]);
});

import { expect, test } from 'vitest';
import { cloneReplica } from '../src/index.ts';
import { queryRunMsMax } from '../src/protocol/timing.ts';
import { refuseAnswers } from '../src/reads/answers.ts';
import { byteMachine, bytesOf, textOf } from './byte-machine.ts';
import { alone, register, request } from './replica-alone.ts';

const mebibyte = 1_048_576;
const clientOf = (letter: string) => letter.repeat(32) as never;

/** A replica whose queries say how many slices they need, and how much memory each slice adds. */
function replicaWithLongQueries() {
  const slices: number[] = [];
  const node = alone({
    ...byteMachine,
    startQuery(state, body, present) {
      const { id, group, needed, growth } = JSON.parse(textOf(body));
      let done = 0;
      return {
        group,
        get memoryBytes() {
          return done * growth;
        },
        advance() {
          slices.push(id);
          present?.examined(1_000);
          return ++done < needed ? null : byteMachine.query(state, bytesOf(''));
        },
        timedOut: (limitMs) => bytesOf(`over ${limitMs}`),
      };
    },
  });
  const ask = (id: number, { client = 'a', group = 1, needed = 1_000_000, growth = 0 } = {}) => {
    const body = bytesOf(JSON.stringify({ id, group, needed, growth }));
    const query = { client: clientOf(client), session: 0, query: id, after: 0, level: { type: 'linearizable' }, body };
    node.send({ type: 'client-queries', queries: [query as never] });
  };
  const steps = (count: number): number[] => {
    slices.length = 0;
    for (let i = 0; i < count && node.replica.armed.has('answer'); i++) node.send({ type: 'timer', timer: 'answer' });
    return [...slices];
  };
  const answers = () =>
    node.replies.flatMap((reply) => (reply.type === 'answer' ? [[reply.query, textOf(reply.body)]] : []));
  return { node, ask, steps, answers };
}

test('a long query takes a few slices per step, is answered once, and sees no later write', () => {
  const { node, ask, steps, answers } = replicaWithLongQueries();
  const session = register(node, 'c');
  ask(1, { needed: 20 });
  expect(steps(1)).toHaveLength(2);
  node.send({ type: 'client-requests', requests: [request('c', session, 1)] });
  expect(node.replies.at(-1)).toMatchObject({ type: 'outcome' });
  ask(1, { needed: 20 });
  ask(2, { needed: 1 });
  expect(steps(100)).toHaveLength(17);
  expect(answers()).toEqual([
    [2, expect.stringMatching(/^1 /)],
    [1, '0 '],
  ]);
});

test('groups get equal shares however many queries they have, and eight of a caller advance at a time', () => {
  const { ask, steps } = replicaWithLongQueries();
  for (let id = 1; id <= 20; id++) ask(id);
  ask(50, { client: 'b' });
  ask(99, { client: 'd', group: 2 });
  steps(2_000);
  const slices = steps(20);
  expect(slices.filter((id) => id === 99)).toHaveLength(20);
  expect(slices.filter((id) => id === 50)).toHaveLength(10);
  expect(new Set(slices)).toEqual(new Set([1, 2, 3, 4, 5, 6, 7, 8, 50, 99]));
});

test('a query of a few slices does not wait for the large ones of its group', () => {
  const { ask, steps, answers } = replicaWithLongQueries();
  for (let id = 1; id <= 10; id++) ask(id);
  steps(10 * 64);
  ask(11, { needed: 10 });
  steps(20);
  expect(answers()).toHaveLength(1);
});

test('queries that wait behind others are all answered', () => {
  const { ask, steps, answers } = replicaWithLongQueries();
  for (let id = 1; id <= 30; id++) ask(id, { needed: id % 2 === 0 ? 5 : 100 });
  steps(10_000);
  expect(answers()).toHaveLength(30);
});

test('when memory is short, only the largest query and the small ones advance', () => {
  const { ask, steps, answers } = replicaWithLongQueries();
  ask(1, { growth: 50 * mebibyte, needed: 5 });
  ask(2, { growth: 90 * mebibyte, needed: 4, group: 2 });
  ask(3, { needed: 4 });
  const slices = steps(100);
  expect(slices.indexOf(1)).toBeGreaterThan(slices.lastIndexOf(2));
  expect(slices.indexOf(3)).toBeLessThan(slices.lastIndexOf(2));
  expect(answers()).toHaveLength(3);
});

test('a query ends at the time limit', () => {
  const { node, ask, steps, answers } = replicaWithLongQueries();
  ask(1);
  node.later(queryRunMsMax);
  expect(steps(5)).toEqual([]);
  expect(answers()).toEqual([[1, `over ${queryRunMsMax}`]]);
});

test('cancelling stops the named queries of that client, or all of them', () => {
  const { node, ask, steps, answers } = replicaWithLongQueries();
  for (const id of [1, 2]) ask(id);
  ask(3, { client: 'b' });
  node.send({ type: 'queries-cancelled', client: clientOf('a'), queries: [1, 3] });
  expect(new Set(steps(2))).toEqual(new Set([2, 3]));
  for (const client of ['a', 'b']) node.send({ type: 'queries-cancelled', client: clientOf(client) });
  expect(steps(2)).toEqual([]);
  expect([answers(), node.replica.armed.has('answer')]).toEqual([[], false]);
});

test('cancelling a query that waits looks at few others, and spares one that reuses its number later', () => {
  const { node } = replicaWithLongQueries();
  let looks = 0;
  const clientAt = (i: number) => String(i).padStart(32, '0') as never;
  const ask = (i: number) => {
    const query = { session: 0, query: 1, after: 0, level: { type: 'at-least', position: 1e9 }, body: bytesOf('') };
    Object.defineProperty(query, 'client', { get: () => (looks++, clientAt(i)) });
    node.send({ type: 'client-queries', queries: [query as never] });
  };
  const count = 500;
  for (let i = 0; i < 2 * count; i++) ask(i % count);
  for (let i = 0; i < count; i++) {
    node.send({ type: 'queries-cancelled', client: clientAt(i), ...(i % 2 === 0 && { queries: [1] }) });
    ask(i);
  }
  expect(looks).toBeLessThan(50 * count);
  expect([...node.replica.reading.positionQueries.keys()]).toEqual(
    Array.from({ length: count }, (_, i) => 2 * count + i),
  );
});

test('running queries are refused when the state may have diverged, and a clone of the replica restarts them', () => {
  const { node, ask, steps } = replicaWithLongQueries();
  ask(1);
  expect(cloneReplica(node.replica).reading.answering).toMatchObject({ count: 1, running: { size: 0 } });
  refuseAnswers(node.replica, 'quarantined');
  expect(node.replica.out).toMatchObject([{ reply: { type: 'query-refused', query: 1 } }]);
  expect(steps(2)).toEqual([]);
});

test("a query waits for its caller's rest without keeping the replica busy, and other callers do not", () => {
  const node = alone({
    ...byteMachine,
    startQuery(_, body, { handlers }) {
      const run = () => (handlers.ran(1, Number(textOf(body))), body);
      return handlers.mustWait(1) ? { group: 1, memoryBytes: 0, runsHandler: true, advance: run } : run();
    },
  });
  const ask = (client, query, tookMs) => {
    const asked = { client: clientOf(client), session: 0, query, after: 0, level: { type: 'local' } };
    node.send({ type: 'client-queries', queries: [{ ...asked, body: bytesOf(String(tookMs)) } as never] });
  };
  const answeredAfter = (ms) => {
    node.later(ms);
    for (const timer of ['rest', 'answer'] as const) node.send({ type: 'timer', timer });
    return node.replies.map(({ query }) => query);
  };
  ask('a', 1, 90);
  ask('a', 2, 90);
  ask('b', 3, 1);
  expect(answeredAfter(90)).toEqual([1]);
  expect(['answer', 'rest'].map((timer) => node.replica.armed.has(timer))).toEqual([false, true]);
  expect(answeredAfter(25)).toEqual([1, 3]);
  expect(answeredAfter(70)).toEqual([1, 3, 2]);
});

test("handlers that have waited start in the order of their tenants' use, not in turns", () => {
  const node = alone({
    ...byteMachine,
    startQuery: (_, body, { caller, examined }) => ({
      group: caller.tenantId,
      memoryBytes: 0,
      runsHandler: true,
      reset: () => {},
      advance: () => (examined(caller.tenantId === 1 ? 180_000 : 10), body),
    }),
  });
  const queries = Array.from({ length: 30 }, (_, query) => {
    const caller = { tenantId: query < 10 ? 1 : 2, subject: String(query), issuer: null };
    return { client: clientOf('a'), caller, session: 0, query, after: 0, level: { type: 'local' }, body: bytesOf('') };
  });
  node.send({ type: 'client-queries', queries: queries as never });
  for (let step = 0; step < 2; step++) node.send({ type: 'timer', timer: 'answer' });
  expect(node.replies.filter(({ query }) => query >= 10)).toHaveLength(20);
});

test('a tenant with one connection is not outnumbered by a tenant with many', () => {
  const node = alone({ ...byteMachine, startQuery: (_, body, present) => (present.examined(10_000), body) });
  const queries = Array.from({ length: 220 }, (_, query) => {
    const [tenantId, client] = query < 200 ? [1, String(query).padStart(32, '0')] : [2, clientOf('b')];
    const caller = { tenantId, subject: client, issuer: null };
    return { client, caller, session: 0, query, after: 0, level: { type: 'local' }, body: bytesOf('') };
  });
  node.send({ type: 'client-queries', queries: queries as never });
  for (let step = 0; step < 45; step++) node.send({ type: 'timer', timer: 'answer' });
  expect(node.replies.filter(({ query }) => query >= 200)).toHaveLength(20);
});

test('handlers that have waited get as much of a step as first slices', () => {
  const startQuery = (_, body, { examined }) => ({
    group: 1,
    memoryBytes: 0,
    runsHandler: true,
    advance: () => (examined(2_500), body),
  });
  const node = alone({ ...byteMachine, startQuery });
  const asked = { client: clientOf('a'), session: 0, after: 0, level: { type: 'local' }, body: bytesOf('') };
  node.send({ type: 'client-queries', queries: Array.from({ length: 8 }, (_, query) => ({ ...asked, query })) });
  node.send({ type: 'timer', timer: 'answer' });
  expect(node.replies).toHaveLength(4);
});

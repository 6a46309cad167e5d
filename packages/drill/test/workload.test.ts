import { describe, expect, test } from 'vitest';
import { FollowedQuery } from '../src/application/child/followed-query.ts';
import { routeName } from '../src/application/child/outcomes.ts';
import { randomFor } from '../src/application/child/random.ts';
import { lineOf, shapeProblem } from '../src/application/child/shape.ts';
import { kept, Ledger } from '../src/application/ledger.ts';

const newLedger = () => new Ledger({ users: 1, stepPlace: 'drill.ts:1', invariants: [] });

describe('a live query', () => {
  function follow() {
    const ledger = newLedger();
    const world = { now: 0, fresh: (): unknown => 'a' };
    let [snapshot, notify] = [{}, () => {}];
    const live = { getSnapshot: () => snapshot, subscribe: (listener) => (notify = listener) };
    const query = new FollowedQuery(
      { now: () => world.now, record: (event) => ledger.add(event) },
      { user: 0, name: 'q', live, callFresh: async () => world.fresh() },
    );
    const push = (value: unknown, position: number): void => {
      snapshot = { status: 'ready', value, position };
      notify();
    };
    push('a', 5);
    return { ledger, world, query, push };
  }

  test('stands still while a fresh call differs', async () => {
    const { ledger, world, query, push } = follow();
    await query.compare();
    Object.assign(world, { now: 9000, fresh: () => 'b' });
    await query.compare();
    world.now = 9700;
    push('b', 6);
    // This result overtakes the fresh call.
    const comparing = query.compare();
    push('c', 7);
    await comparing;
    world.now = 20_000;
    push('d', 8);
    expect(ledger.summary()).toMatchObject({
      problems: [],
      live: [{ longestStandstill: { startedAt: 9000, endedAt: 9700 } }],
    });
  });

  test('stands still while a fresh call waits for a failover', async () => {
    const { ledger, world, query, push } = follow();
    world.now = 1000;
    const comparing = query.compare();
    world.now = 1600;
    push('b', 6);
    await comparing;
    expect(ledger.summary().live).toMatchObject([{ longestStandstill: { startedAt: 1000, endedAt: 1600 } }]);
  });

  test('stands still through an outage in which fresh calls fail', async () => {
    const { ledger, world, query } = follow();
    world.fresh = () => Promise.reject({ code: 'ConnectFailed' });
    for (world.now = 1000; world.now < 12_000; world.now += 1000) await query.compare();
    world.fresh = () => 'a';
    await query.compare();
    expect(ledger.summary().live).toMatchObject([{ longestStandstill: { startedAt: 1000, endedAt: 12_000 } }]);
  });

  test('fails for going back, and for ending out of date', async () => {
    const { ledger, world, query, push } = follow();
    push([{ n: 1 }], 4);
    world.fresh = () => [{ n: 2 }];
    await query.checkEnd(0);
    expect(ledger.summary().problems).toEqual([
      'the live query q() of user 0 went back from position 5 to 4',
      "the live query q() of user 0 did not end up current: its value.0.n is 1, but a fresh call's is 2",
    ]);
  });

  test('is not compared if it reads the clock', async () => {
    const { ledger, world, query } = follow();
    world.fresh = () => world.now++;
    await query.checkEnd(0);
    expect(ledger.summary()).toMatchObject({ problems: [], live: [{ wasCompared: false }] });
    expect(ledger.summary().warnings.join()).toContain('q was not compared');
  });
});

test('the record counts every call, and keeps a bounded number', () => {
  const ledger = newLedger();
  for (let n = 0; n < 20_000; n++)
    ledger.add({
      type: 'call',
      call: {
        kind: 'route',
        name: `GET /${n}`,
        outcome: 'unknown',
        code: `E${n}`,
        result: '',
        startedAt: n,
        endedAt: n,
      },
    });
  ledger.add({ type: 'invariant', result: { name: 'a', violation: { at: 20_000, position: 1, message: '' } } });
  const { totals, failedCalls, invariants, problems } = ledger.summary();
  expect(totals.reduce((sum, { outcomes }) => sum + outcomes.unknown, 0)).toBe(20_000);
  expect(totals).toHaveLength(kept.routes + 1);
  expect(Object.keys(totals.at(-1).failures)).toHaveLength(kept.codes + 1);
  expect(failedCalls).toHaveLength(kept.failedCalls);
  expect(invariants[0].callsBefore).toHaveLength(kept.recentCalls);
  expect(problems.slice(1)).toEqual(['no call of other routes has succeeded: E200']);
});

test('a function that worked, and then only throws, fails the drill', () => {
  const ledger = newLedger();
  const problemsAfter = (count: number, outcome: string, code?: string): readonly string[] => {
    const call = { kind: 'function', name: 'book', outcome, code, result: 'no rooms', startedAt: 0, endedAt: 1 };
    for (let n = 0; n < count; n++) ledger.add({ type: 'call', call });
    return ledger.summary().problems;
  };
  problemsAfter(1, 'ok');
  // A fault causes these two.
  expect(problemsAfter(20, 'unknown', 'FunctionFailed')).toEqual([]);
  expect(problemsAfter(20, 'not-applied', 'Timeout')).toEqual([]);
  expect(problemsAfter(9, 'not-applied', 'FunctionFailed')).toEqual([]);
  expect(problemsAfter(1, 'not-applied', 'FunctionFailed')).toEqual([
    'book has stopped working: its last 10 calls ended with FunctionFailed no rooms',
  ]);
  expect(problemsAfter(1, 'ok')).toEqual([]);
});

test('so does a route that then only answers 500', () => {
  const ledger = newLedger();
  const problemsAfter = (outcome: string, code?: string): readonly string[] => {
    const call = { kind: 'route', name: 'GET /rooms', outcome, code, result: '', startedAt: 0, endedAt: 1 };
    for (let n = 0; n < 10; n++) ledger.add({ type: 'call', call });
    return ledger.summary().problems;
  };
  problemsAfter('ok');
  expect(problemsAfter('unknown', '503')).toEqual([]);
  expect(problemsAfter('unknown', '500')).toEqual(['GET /rooms has stopped working: its last 10 calls ended with 500']);
});

const step = (): void => {};

test.each([
  [undefined, 'default export is undefined'],
  [Promise.resolve(), 'default export is Promise'],
  [{ step }, 'invariants must be'],
  [{ step, invariants: new Map([['a', step]]) }, 'invariants must be'],
  [{ step, invariants: {}, finalInvariant: {} }, 'unknown key "finalInvariant"'],
  [{ step, invariants: {}, users: 0 }, 'users must be'],
  [{ step, invariants: { a: true } }, '"a" must be a function'],
  [{ step, invariants: { step }, finalInvariants: { step } }, 'two invariants'],
])('refuses the workload %j', (workload, problem) => {
  expect(shapeProblem(workload)?.problem).toContain(problem);
});

test("finds a key's line, whatever its characters", () => {
  const source = "const a = { step: 1 };\nexport default {\n  async step() {},\n  'sum(€) >= [0': f,\n};";
  expect(['step', 'sum(€) >= [0', 'absent\\'].map((key) => lineOf(source, key))).toEqual([3, 4, 2]);
});

test('random values follow from the seed and the user', () => {
  const draw = (seed: number, user: number): number => randomFor(seed, user).int(0, 1e9);
  expect(draw(1, 0)).toBe(draw(1, 0));
  expect(new Set([draw(1, 0), draw(0, 1), draw(1, 1)]).size).toBe(3);
});

test('routes that differ in an id share a name', () => {
  expect(routeName('GET', '/v1/orders/17/9f0c-aa.pdf')).toBe('GET /v1/orders/:id/:id.pdf');
});

test('the call that broke an invariant is kept, however many calls ended before the check', () => {
  const ledger = newLedger();
  for (let n = 1; n < 3 * kept.recentCalls; n++) {
    const call = { kind: 'function', name: 'book', outcome: 'ok', position: n, startedAt: n, endedAt: n };
    ledger.add({ type: 'call', call });
  }
  const violation = { at: 20_000, position: 14_000, message: '' };
  ledger.add({ type: 'invariant', result: { name: 'a', heldAt: 100, violation } });
  expect(ledger.summary().invariants[0].callsBefore[0].position).toBe(100);
});

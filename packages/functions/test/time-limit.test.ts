import { encodeValue } from '@kimberlite/client/internal';
import { encodeQueryCall } from '@kimberlite/wire';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { defineFunctions, defineTable, mutation, query, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

const items = defineTable('items', { columns: { id: 'int', kind: 'int', tags: 'json' }, primaryKey: ['id'] });
const count = (tx, where) => tx.table(items).query({ where, aggregates: { n: 'count' } }).rows[0].n;

describe('a query function with costly queries', () => {
  let runs = 0;
  const counted = (handler) => query(z.any(), (context) => (runs++, handler(context)));
  const app = defineFunctions({
    two: counted(({ tx }) => [count(tx, { kind: 1 }), count(tx, { kind: { lt: 5 } })]),
    catching: counted(({ tx }) => {
      try {
        return count(tx, { kind: 1 });
      } catch {
        return 'caught';
      }
    }),
    changing: counted(({ tx }) => {
      const [first] = tx.table(items).query({ limit: 1 }).rows;
      first.tags.push(count(tx, { kind: 1 }) + first.tags.push('mine'));
      return first.tags;
    }),
    clock: counted(({ tx }) => {
      const limit = Date.now() + new Date().getTime() + Math.floor(Math.random() * 1e9);
      return count(tx, { kind: { lt: limit, gt: 0 } });
    }),
    temporal: counted(({ tx }) => {
      const limit = Reflect.get(globalThis, 'Temporal').Now.instant().epochMilliseconds;
      return count(tx, { kind: { lt: limit, gt: 0 } });
    }),
    values: counted(({ tx }) => [count(tx, { kind: { lt: 2n } }), new Date().constructor === Date]),
    neverTheSame: counted(({ tx }) => count(tx, { kind: { lt: 100 + runs, gt: 0 } })),
    pages: counted(({ tx }) => {
      let seen = 0;
      for (let page = {}; seen === 0 || page.cursor !== undefined; seen += page.rows.length)
        page = tx.table(items).query({ where: { id: { lt: 20_000 } }, select: ['id'], cursor: page.cursor });
      return seen;
    }),
  });
  const primary = new Primary(app, [items]);
  for (let from = 0; from < 120_000; from += 10_000) {
    const rows = Array.from({ length: 10_000 }, (_, i) => ({ id: from + i, kind: i % 10, tags: [] }));
    const body = primary.request([{ type: 'InsertMany', tenantId: 1, table: 'items', rows }]);
    primary.state = primary.machine.apply(primary.state, {
      op: 2 + from,
      timestamp: primary.timestamp,
      version: 4,
      ...body,
    }).state;
  }

  test.each([
    ['two', [12_000, 60_000], 4],
    ['catching', 12_000, 3],
    ['changing', ['mine', 12_001], 3],
    ['clock', 108_000, 3],
    ['values', [24_000, true], 3],
    ['neverTheSame', 108_000, 5],
    ['pages', 20_000, 12],
  ])('%s', (name, result, runsMax) => {
    const globals = [Date, Date.now, Math.random];
    runs = 0;
    primary.runs.length = 0;
    expect(primary.ask(name)).toEqual(result);
    expect(runs).toBeGreaterThan(1);
    expect(runs).toBeLessThanOrEqual(runsMax);
    expect(primary.runs).toMatchObject([{ name, outcome: 'ok' }]);
    expect([Date, Date.now, Math.random]).toEqual(globals);
  });

  test('repeats the time of Temporal.Now too', () => {
    // This stands in for `Temporal`, so that the clock differs on each reading.
    const fromEpochMilliseconds = (epochMilliseconds: number) => ({ epochMilliseconds });
    const instant = () => fromEpochMilliseconds(100 + runs);
    const Now = { instant };
    vi.stubGlobal('Temporal', { Now, Instant: { fromEpochMilliseconds } });
    onTestFinished(() => void vi.unstubAllGlobals());
    runs = 0;
    expect(primary.ask('temporal')).toBe(108_000);
    expect(runs).toBeLessThanOrEqual(3);
    expect(Now.instant).toBe(instant);
  });

  test('frees its memory when it is reset, and starts again', () => {
    const body = encodeQueryCall({ tenantId: 1, name: 'pages', input: encodeValue(null) });
    const running = primary.machine.startQuery(primary.state, body);
    while (running.memoryBytes === 0) running.advance();
    running.reset();
    expect([running.memoryBytes, running.runsHandler]).toEqual([0, true]);
    let answer = null;
    while (answer === null) answer = running.advance();
    expect(new TextDecoder().decode(answer)).toContain('20000');
  });

  test('advances in slices, and sees no write that commits meanwhile', () => {
    const { machine, state, timestamp } = primary;
    const running = machine.startQuery(state, encodeQueryCall({ tenantId: 1, name: 'two', input: encodeValue(null) }));
    let now = machine.branch(state);
    let [answer, slices] = [null, 0];
    for (; answer === null; answer = running.advance()) {
      const request = primary.request([
        { type: 'Delete', tenantId: 1, table: 'items', key: { id: 119_991 - 10 * slices++ } },
      ]);
      now = machine.apply(now, { op: 200_000 + slices, timestamp, version: 4, ...request }).state;
    }
    expect(slices).toBeGreaterThan(5);
    expect(new TextDecoder().decode(answer)).toContain('[12000,60000]');
  });
});

describe('the limit of a handler', () => {
  /** A sandbox on a host that gives the process this share of the time. `spend` uses CPU time in it. */
  function host(share) {
    const termination = Symbol('termination');
    const timeouts = [];
    let [nowMs, beganMs, endMs] = [0, 0, Infinity];
    const sandbox = {
      nowMs: () => {
        if (nowMs >= endMs) throw termination;
        return nowMs;
      },
      cpuMs: () => (nowMs - beganMs) * share,
      run: (work, timeoutMs) => {
        beganMs = nowMs;
        endMs = nowMs + timeouts[timeouts.push(timeoutMs) - 1];
        try {
          return (work(), 'done');
        } catch (error) {
          if (error !== termination) throw error;
          return 'timed-out';
        } finally {
          endMs = Infinity;
        }
      },
    };
    return { sandbox, timeouts, spend: (cpuMs) => void (nowMs = Math.min(nowMs + cpuMs / share, endMs)) };
  }

  function attempts(share, ownMs, databaseMs) {
    const { sandbox, timeouts, spend } = host(share);
    const handler = ({ tx }) => {
      let isSpent = false;
      // The getter runs inside the method of `tx`.
      tx.table(items).get({
        get id() {
          if (!isSpent) spend(databaseMs);
          isSpent = true;
          return 1;
        },
      });
      spend(ownMs);
      return 'done';
    };
    const app = defineFunctions({ write: mutation(z.any(), handler), read: query(z.any(), handler) });
    const primary = new Primary(app, [items], sandbox);
    timeouts.length = 0;
    let [written] = primary.send([call('write')]);
    while (written.scope === 'batch') [written] = primary.send([call('write')]);
    const used = [...timeouts];
    return { results: [written, primary.ask('read')].map((result) => result.code ?? result), timeouts: used };
  }

  test('does not take a stall of the host for a slow handler, unless it comes every time', () => {
    const { sandbox, spend } = host(0.125);
    const primary = new Primary(defineFunctions({ read: query(z.any(), () => spend(5)) }), [], sandbox);
    expect([1, 2, 3].map(() => (primary.ask('read'), primary.runner.lastRunMs))).toEqual([5, 5, 40]);
  });

  test("leaves out the database's work", () => {
    expect(attempts(1, 80, 300).results).toEqual(['done', 'done']);
  });

  test('leaves out the time in which the process does not run, and grows gradually', () => {
    expect(attempts(0.25, 60, 0)).toEqual({ results: ['done', 'done'], timeouts: [135, 203, 305] });
  });

  test.each([
    ['at once on an idle host', 1, 1],
    ['on a busy host', 0.4, 3],
    ['without a longer timeout if it blocks', 0.001, 4],
  ])('ends an endless handler %s', (_, share, count) => {
    const { results, timeouts } = attempts(share, Infinity, 0);
    expect([results, timeouts.length]).toEqual([['FunctionFailed', 'FunctionFailed'], count]);
    if (share < 0.01) expect(new Set(timeouts).size).toBe(1);
  });
});

test('a query function can return the largest page of a query', () => {
  const notes = defineTable('notes', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  const app = defineFunctions({
    all: query(z.any(), ({ tx }) => tx.table(notes).query().rows),
    euros: query(z.int(), (_, length) => '€'.repeat(length)),
  });
  const primary = new Primary(app, [notes]);
  for (const from of [0, 500]) {
    const rows = Array.from({ length: 500 }, (_, i) => ({ id: from + i, text: 'x'.repeat(1_500) }));
    primary.send([{ type: 'InsertMany', tenantId: 1, table: 'notes', rows }]);
  }
  expect(primary.ask('all')).toEqual(primary.rows('notes'));
  expect(primary.ask('euros', 666_000)).toHaveLength(666_000);
  expect(primary.ask('euros', 667_000).message).toContain('2001002 bytes as JSON, over the limit of 2000000');
});

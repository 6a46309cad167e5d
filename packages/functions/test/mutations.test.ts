import { toDate } from '@kimberlite/client/internal';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { namedKey } from '../../language/src/packed/key.ts';
import { defineFunctions, defineTable, mutation, query, reject, z } from '../src/index.ts';
import { call, Primary, timed } from './primary.ts';

const stock = defineTable('stock', { columns: { sku: 'text', count: 'int' }, primaryKey: ['sku'] });
const orders = defineTable('orders', {
  columns: {
    id: { type: 'int', generated: 'id' },
    customer: 'text',
    at: { type: 'timestamp', generated: 'now' },
    note: 'json?',
  },
  primaryKey: ['id'],
  indexes: { by_customer: { columns: ['customer'] } },
});
const none = z.object({});
const user = (subject, role = 'call') => ({ subject, role, issuer: null });
const insert = (table, row) => ({ type: 'Insert', tenantId: 1, table, row });

function recurse(tx, depth) {
  if (depth > 2_000 && depth % 40 === 0) tx.table(stock).upsert({ sku: `deep${depth}`, count: 1 });
  return recurse(tx, depth + 1) + 1;
}

const app = defineFunctions({
  order: mutation(none, ({ tx, caller }) => {
    const item = tx.table(stock).get({ sku: 'tea' });
    tx.table(stock).update({ sku: 'tea' }, { count: item.count - 1 });
    if (item.count === 0) return reject('SoldOut', { sku: 'tea' });
    const { row } = tx.table(orders).insert({ customer: caller.id });
    return tx.table(orders).query({ where: { customer: caller.id } }).rows.length > 2 ? reject('TooMany') : row.id;
  }),
  count: mutation(none, ({ tx, caller }) => tx.table(orders).query({ where: { customer: caller.id } }).rows.length),
  add: mutation(none, ({ tx }) => tx.table(orders).insert({ customer: 'x' }).row.id),
  claim: mutation(z.string(), ({ tx }, sku) => {
    try {
      tx.table(stock).insert({ sku, count: 1 });
    } catch {}
    tx.publish('claimed', sku);
  }),
  stamp: mutation(none, ({ tx, now }) => {
    const note = { tags: ['a'] };
    const { row } = tx.table(orders).insert({ customer: 'x', note }, { returning: ['at'] });
    note.tags.push('b');
    return [row.at, now];
  }),
  echo: mutation(z.object({ at: z.date(), n: z.bigint(), raw: z.instanceof(Uint8Array) }), (_, input) => input),
  misbehave: mutation(z.string(), ({ tx }, how) => {
    tx.table(stock).update({ sku: 'tea' }, { count: 1000 });
    if (how === 'throw') throw new Error('secret');
    if (how === 'promise') return (async () => tx.table(stock).get({ sku: await Promise.resolve('tea') }))();
    if (how === 'result') return new URL('file:///');
    if (how === 'large')
      return tx
        .table(orders)
        .insertMany(Array.from({ length: 11 }, () => ({ customer: 'x', note: 'x'.repeat(99_000) })));
    if (how === 'recurse') return recurse(tx, 0);
    for (let i = 0; ; i++) {
      if (how === 'writes') tx.table(stock).upsert({ sku: `s${i}`, count: i });
      if (how === 'bulk') tx.table(stock).updateWhere({}, { count: i });
    }
  }),
  reset: mutation(none, () => 'done', { role: 'admin' }),
  tick: mutation(
    z.object({ by: z.number() }),
    ({ tx, caller }, { by }) => {
      if (by < 0) throw new Error('negative');
      const { count } = tx.table(stock).get({ sku: 'tea' });
      tx.table(stock).update({ sku: 'tea' }, { count: caller.role === 'timer' ? count + by : -1 });
    },
    { role: 'timer' },
  ),
  later: mutation(z.any(), ({ tx }, { timing, by = 1, name = 'tick' }) => tx.schedule('t', timing, name, { by })),
  mine: query(
    none,
    ({ tx, caller }) => tx.table(orders).query({ where: { customer: caller.id }, select: ['id'] }).rows,
  ),
  spin: query(none, ({ tx }) => {
    for (;;) if (tx.table(stock).get({ sku: 'tea' })) Array.from({ length: 50_000 }, Math.random).sort();
  }),
  sneak: query(none, ({ tx }) => tx.table(stock).delete({ sku: 'tea' })),
});

function shop(count = 3, sandbox?) {
  const primary = new Primary(app, [stock, orders], sandbox);
  primary.send([insert('stock', { sku: 'tea', count })]);
  return primary;
}
const codes = (results) =>
  results.map((result) => (result?.json ? JSON.parse(result.json).code : (result?.code ?? result)));

describe('the calls of one op', () => {
  test('see the writes before them, and a rejected call leaves none', () => {
    const primary = shop();
    const by = (name, calls) => primary.request(Array(calls).fill(call('order')), user(name));
    const results = primary.commit(primary.expand([by('ada', 3), by('bob', 2)]));
    expect(codes(results)).toEqual([1, 2, 'TooMany', 3, 'SoldOut']);
    expect(primary.rows('stock')).toEqual([{ sku: 'tea', count: 0 }]);
    expect(primary.ask('mine', {}, user('bob'))).toEqual([{ id: 3 }]);
  });

  test('see the ordinary commands among them', () => {
    const refill = { type: 'Update', tenantId: 1, table: 'stock', key: { sku: 'tea' }, set: { count: 1 } };
    expect(codes(shop(0).send([call('order'), refill, call('order')]))).toEqual(['SoldOut', undefined, 1]);
  });

  test('give what they give in separate ops', () => {
    const anyCall = fc.constantFrom(
      call('order'),
      call('count'),
      call('add'),
      call('claim', 'a'),
      call('misbehave', 'throw'),
    );
    fc.assert(
      fc.property(fc.array(fc.tuple(anyCall, fc.constantFrom('ada', 'bob')), { minLength: 1 }), (calls) => {
        const [together, apart] = [shop(), shop()];
        const results = together.commit(
          together.expand(calls.map(([each, name]) => together.request([each], user(name)))),
        );
        expect(results).toEqual(calls.flatMap(([each, name]) => apart.send([each], user(name))));
        expect(together.rows('orders')).toEqual(apart.rows('orders'));
      }),
      { numRuns: 30 },
    );
  });
});

describe.each([3, 4])('in protocol version %d, a run that missed a write conflicts, and changes nothing', (version) => {
  test.each([
    [
      'a changed row',
      call('order'),
      { type: 'Increment', tenantId: 1, table: 'stock', key: { sku: 'tea' }, add: { count: 1 } },
    ],
    ['a row that entered a range', call('count'), insert('orders', { customer: 'anonymous' })],
    ['a generated id', call('add'), insert('orders', { customer: 'other' })],
    [
      'a write that it saw rejected',
      call('claim', 'tea'),
      { type: 'Delete', tenantId: 1, table: 'stock', key: { sku: 'tea' } },
    ],
  ])('%s', (_, stale, overtaking) => {
    const primary = shop();
    primary.version = version;
    const expanded = primary.expand([primary.request([stale])]);
    primary.send([overtaking]);
    const before = [primary.rows('stock'), primary.rows('orders')];
    expect(primary.commit(expanded)).toMatchObject([{ code: 'Conflict', retryable: true }]);
    expect([primary.rows('stock'), primary.rows('orders')]).toEqual(before);
  });

  test('but writes outside its range do not starve it', () => {
    const primary = shop();
    primary.version = version;
    const attempt = () => {
      const expanded = primary.expand([primary.request([call('count')])]);
      primary.send([insert('orders', { customer: 'other' })]);
      return codes(primary.commit(expanded))[0];
    };
    expect([attempt(), attempt()]).toEqual([version === 3 ? 0 : 'Conflict', 0]);
  });
});

test('a query does not see a call that was issued after it, and only overlays that exist are updated for its handler', () => {
  const backlogs = [];
  const primary = shop(3, timed());
  primary.send([call('order', {})], user('ann'));
  const before = primary.state;
  primary.state = primary.machine.branch(before);
  primary.send([call('order', {})], user('ann'));
  primary.runner.sandbox.run = (work) => {
    backlogs.push(['orders', 'stock'].map((name) => before.tables.get(namedKey(1, name)).rows.backlog.writes));
    return (work(), 'done');
  };
  expect(primary.ask('mine', {}, user('ann'), before)).toEqual([{ id: 1 }]);
  // A whole scan gives the table an overlay.
  before.tables.get(namedKey(1, 'orders')).rows.ascend();
  primary.send([call('order', {})], user('bob'));
  expect(primary.ask('mine', {}, user('ann'), before)).toEqual([{ id: 1 }]);
  expect(backlogs[0]).toEqual([1, 1]);
  expect(backlogs.at(-1)).toEqual([0, 2]);
});

test('a rejected write fails the call with its own error, even if the handler catches it', () => {
  expect(shop().send([call('claim', 'tea')])).toMatchObject([{ code: 'DuplicateKey', table: 'stock' }]);
});

test("a handler sees the commit's timestamp, and later changes to its objects are not written", () => {
  const primary = shop();
  const now = new Date(primary.timestamp / 1000);
  expect(primary.send([call('stamp')])).toEqual([[now, now]]);
  expect(primary.rows('orders')[0].note).toEqual({ tags: ['a'] });
});

test("an idempotency key gives the first outcome without a run, and is each user's own", () => {
  const primary = shop(9);
  const send = (name, who) => codes(primary.send([call(name, {}, { idempotencyId: 'k' })], user(who)))[0];
  const results = [send('order', 'ada'), send('order', 'ada'), send('order', 'bob'), send('add', 'ada')];
  expect([results, primary.runs.length]).toEqual([[1, 1, 2, 'DuplicateIdempotencyId'], 2]);
});

test('a retry matches a first attempt whose SDK dropped the microseconds of its dates', () => {
  const [coarse, precise, other] = [0, 456, 457].map((us) => ({ at: [toDate(5_000 + us), toDate(-5_000 + us)] }));
  const keyed = (input, idempotencyId) => call('order', input, { idempotencyId });
  const primary = shop(9);
  const send = (...calls) => codes(primary.send(calls));
  expect([...send(keyed(coarse, 'a')), ...send(keyed(precise, 'a'), keyed(coarse, 'a'))]).toEqual([1, 1, 1]);
  expect(send(keyed(coarse, 'one op'), keyed(precise, 'one op'))).toEqual([2, 2]);
  // A rejection is remembered too.
  expect([...send(keyed(precise, 'b')), ...send(keyed(precise, 'b'))]).toEqual(['TooMany', 'TooMany']);
  expect(primary.runs).toHaveLength(3);
  const different = [keyed(other, 'b'), keyed({ at: [toDate(6_456), precise.at[1]] }, 'a')];
  expect(send(...different)).toEqual(['DuplicateIdempotencyId', 'DuplicateIdempotencyId']);
});

test('tokens without a subject share idempotency keys only within their role', () => {
  const primary = shop();
  const send = (role) => codes(primary.send([call('reset', {}, { idempotencyId: 'k' })], user(null, role)))[0];
  expect(['admin', 'write', 'call', 'admin'].map(send)).toEqual([
    'done',
    'PermissionDenied',
    'PermissionDenied',
    'done',
  ]);
  expect(primary.runs.filter(({ outcome }) => outcome === 'ok')).toHaveLength(1);
});

test('an async handler fails without being started', () => {
  let starts = 0;
  const primary = new Primary(defineFunctions({ wait: mutation(none, async () => starts++) }), []);
  expect([codes(primary.send([call('wait')])), starts]).toEqual([['FunctionFailed'], 0]);
});

test('inputs keep their types, and plain JSON is converted where the schema asks for it', () => {
  const input = { at: new Date(5), n: 2n ** 70n, raw: Uint8Array.of(1, 255) };
  const plain = { at: '1970-01-01T00:00:00.005Z', n: String(input.n), raw: 'Af8=' };
  expect(shop().send([call('echo', input), call('echo', plain)])).toEqual([input, input]);
});

test.each([
  [call('reset'), 'write', 'PermissionDenied'],
  [call('reset'), 'admin', 'done'],
  [call('tick', { by: 1 }), 'admin', 'PermissionDenied'],
  [call('_schedule', { timer: 't', timing: { afterMs: 1 }, name: 'reset' }), 'write', 'PermissionDenied'],
  [call('mine'), 'admin', 'FunctionNotFound'],
  [call('constructor'), 'admin', 'FunctionNotFound'],
  [call('echo', { at: 'yesterday' }), 'admin', 'InvalidCommand'],
  [{ ...call('echo'), input: '{"$":"bigint","v":"x"}' }, 'admin', 'InvalidCommand'],
])('%j with the role %s gives %s', (invoke, role, expected) => {
  expect(codes(shop().send([invoke], user('ada', role)))).toEqual([expected]);
});

describe('a faulty handler fails alone, and is reported with its line', () => {
  test.each([
    ['throw', /^secret$/],
    ['promise', /returned a promise/],
    ['result', /instance of URL/],
    ['large', /exceed the limit/],
    ['writes', /may write 256 times/],
    ['recurse', /stack|may write/],
  ])('%s', (how, message) => {
    const primary = shop();
    const [before, failed, after] = primary.send(
      [call('add'), call('misbehave', how), call('claim', 'a')],
      user('ada'),
    );
    // The large call fills the op, so the client sends the next one again.
    const [last] = how === 'large' ? primary.send([call('claim', 'a')], user('ada')) : [after];
    expect([before, failed.code, last]).toEqual([1, 'FunctionFailed', undefined]);
    expect(failed.message).not.toMatch(message);
    expect(primary.rows('stock')).toEqual([
      { sku: 'a', count: 1 },
      { sku: 'tea', count: 3 },
    ]);
    const { error } = primary.runs.find(({ outcome }) => outcome === 'failed');
    expect(error).toMatchObject({
      message: expect.stringMatching(message),
      site: expect.stringMatching(/mutations\.test\.ts:\d+/),
    });
  });

  test.each(['loop', 'bulk'])('a %s without end, wherever it is terminated', (how) => {
    const primary = shop(3, timed());
    primary.send([
      {
        type: 'InsertMany',
        tenantId: 1,
        table: 'stock',
        rows: Array.from({ length: 500 }, (_, i) => ({ sku: `s${i}`, count: 1 })),
      },
    ]);
    const before = primary.rows('stock');
    // A termination is not the handler's fault while this process is starved. One during the rollback gives a conflict.
    let code = 'QuotaExceeded';
    for (let i = 0; i < 10 && ['QuotaExceeded', 'Conflict'].includes(code); i++)
      [code] = codes(primary.send([call('misbehave', how)]));
    expect(['FunctionFailed', 'StateTransitionFailed']).toContain(code);
    expect(primary.rows('stock')).toEqual(before);
  });

  test('in a query', () => {
    const primary = shop(3, timed());
    expect(codes([primary.ask('spin'), primary.ask('spin')])).toContain('FunctionFailed');
    expect(shop().ask('sneak')).toMatchObject({
      code: 'FunctionFailed',
      message: expect.stringContaining('a query cannot write'),
    });
  });
});

test('requests that find no time left wait for a later op, and calls are marked to be sent again', () => {
  let nowMs = 0;
  const primary = shop(9, { nowMs: () => nowMs, run: (work) => (work(), 'done') });
  const run = primary.runner.run.bind(primary.runner);
  primary.runner.run = (...given) => ((nowMs += 16), run(...given));
  const expanded = primary.expand([
    primary.request([call('add'), call('add'), call('add')]),
    primary.request([call('count')]),
  ]);
  expect(primary.commit(expanded)).toMatchObject([1, 2, { code: 'QuotaExceeded', scope: 'batch' }]);
});

describe('a timer that calls a mutation', () => {
  const tea = (primary) => primary.rows('stock')[0].count;

  test('commits once per due time, however often its run is logged', () => {
    const primary = shop(0);
    primary.send([call('later', { timing: { everyMs: 1000 } })]);
    const run = primary.dueAfter(1000);
    primary.commit(run);
    primary.timestamp += 1_000_000;
    primary.commit(run);
    expect(tea(primary)).toBe(1);
    primary.commit(primary.dueAfter(1));
    expect([tea(primary), primary.rows('$timers')[0].runs]).toEqual([2, 2]);
  });

  test('stays due after a conflict', () => {
    const primary = shop(0);
    primary.send([call('later', { timing: { afterMs: 10 } })]);
    const run = primary.dueAfter(10);
    primary.send([{ type: 'Update', tenantId: 1, table: 'stock', key: { sku: 'tea' }, set: { count: 5 } }]);
    primary.commit(run);
    expect([tea(primary), primary.rows('$timers')[0].state]).toEqual([5, 'pending']);
    primary.commit(primary.dueAfter(10));
    expect([tea(primary), primary.rows('$timers')[0].state]).toEqual([6, 'done']);
  });

  test('records a failure', () => {
    const primary = shop(0);
    primary.send([call('later', { timing: { afterMs: 10 }, by: -1 })]);
    primary.commit(primary.dueAfter(10));
    expect(primary.rows('$timers')).toMatchObject([{ state: 'failed', lastError: 'FunctionFailed' }]);
  });

  test.each([
    ['2030-03-30T00:00:00Z', ['2030-03-30T01:30', '2030-03-31T01:00', '2030-04-01T00:30']],
    ['2030-10-26T00:00:00Z', ['2030-10-26T00:30', '2030-10-27T00:30', '2030-10-28T01:30']],
  ])('on a cron schedule runs once a day while the clocks change, from %s', (from, expected) => {
    const primary = shop(0);
    primary.timestamp = Date.parse(from) * 1000;
    primary.send([call('later', { timing: { cron: '30 2 * * *', timeZone: 'Europe/Berlin' } })]);
    const times = expected.map(() => {
      const { dueAt } = primary.rows('$timers')[0];
      primary.commit(primary.dueAfter((dueAt - primary.timestamp) / 1000 + 1));
      return new Date(dueAt / 1000).toISOString().slice(0, 16);
    });
    expect([times, tea(primary)]).toEqual([expected, 3]);
  });

  test.each([
    [3, '*/10 * * * *', { runs: 2, missed: 0 }],
    [4, '*/10 * * * *', { runs: 2, missed: 10 }],
    [4, '0 */10 0,1 1 1 * 2030', { runs: 2, missed: 9, state: 'done' }],
  ])('in protocol version %d, counts the missed times of %s as %j', (version, cron, expected) => {
    const primary = shop(0);
    primary.version = version;
    primary.send([call('later', { timing: { cron } })]);
    for (let outage = 0; outage < 2; outage++) primary.commit(primary.dueAfter(3_600_000));
    expect(primary.rows('$timers')).toMatchObject([expected]);
  });

  test.each([
    [{ timing: { cron: 'often' } }, /five|5|pattern/i],
    [{ timing: { cron: '0 0 * * *', timeZone: 'Mars/Olympus' } }, /zone/i],
    [{ timing: { cron: '0 0 31 2 *' } }, /never due/],
    [{ timing: { afterMs: 1 }, name: 'mine' }, /no mutation named/],
    [{ timing: { afterMs: 1 }, by: 'one' }, /input\.by/],
  ])('is refused when it is set: %j', (input, message) => {
    expect(shop().send([call('later', input)])).toMatchObject([
      { code: 'FunctionFailed', message: expect.stringMatching(message) },
    ]);
  });
});

describe("the idempotency keys of a run's calls", () => {
  const echo = defineFunctions({ echo: mutation(z.string(), (_, text) => text) });
  const runOf = (subject, internalRole, more = {}) => ({ ...user(subject, 'admin'), internalRole, ...more });
  const callers = [
    runOf('anonymous', 'visitor'),
    runOf('anonymous', 'call'),
    runOf('anonymous', 'call', { lacksSubject: true }),
    runOf('anonymous', 'admin', { lacksSubject: true }),
    runOf('timer', 'timer'),
    runOf('timer', 'call'),
    runOf('ada', 'call'),
  ];
  const sendAll = (primary, round, idempotencyId = 'key') =>
    callers.flatMap((caller, i) => primary.send([call('echo', `${round}${i}`, { idempotencyId })], caller));

  test('are separate for callers that handlers see under one id', () => {
    const primary = new Primary(echo, []);
    const first = callers.map((_, i) => `a${i}`);
    expect([sendAll(primary, 'a'), sendAll(primary, 'b')]).toEqual([first, first]);
  });

  test('are those of release 0.4.0 under protocol version 4, and still prevent a second commit after the upgrade', () => {
    const primary = new Primary(echo, []);
    const shared = ['a0', 'a0', 'a0', 'a0', 'a4', 'a4', 'a6'];
    primary.version = 4;
    expect(sendAll(primary, 'a')).toEqual(shared);
    primary.version = 5;
    expect(sendAll(primary, 'b')).toEqual(shared);
    expect(sendAll(primary, 'c', 'new key')).toEqual(callers.map((_, i) => `c${i}`));
  });
});

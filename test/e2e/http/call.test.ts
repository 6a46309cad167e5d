import { connectFunctions } from '@kimberlite/client/functions';
import { defineFunctions, mutation, query, reject, z } from '@kimberlite/functions';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/cli/test/harness.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';

// Functions for callers without the SDK, and what a token with the call role reaches, on one node that requires tokens.

const functions = defineFunctions({
  add: mutation(z.object({ id: z.int() }), ({ tx, caller }, { id }) => {
    if (id < 0) return reject('Negative', { at: new Date(0), text: '\u001b[2J' });
    tx.table('notes').insert({ id, text: caller.id });
    return { id };
  }),
  crash: mutation(z.object({}), () => {
    throw new Error('a private reason');
  }),
  reset: mutation(z.object({}), () => {}, { role: 'admin' }),
  who: query(z.object({}), ({ caller, tenantId }) => [caller.id, tenantId]),
  refuse: query(z.object({}), () => reject('No')),
  next: query(z.object({ at: z.date(), n: z.bigint(), bytes: z.instanceof(Uint8Array) }), (_, { at, n, bytes }) => ({
    at: new Date(at.getTime() + 1000),
    n: n + 1n,
    bytes: bytes.map((byte) => byte + 1),
    set: new Set([1]),
    map: new Map([['a', Number.NaN]]),
    none: undefined,
  })),
  echo: query(z.any(), (_, input) => input),
});

let cluster;
const tokens = {};

beforeAll(async () => {
  cluster = await SecureCluster.format(1);
  cluster.functions = functions;
  await cluster.restart(0, { tlsMode: 'allow' });
  await cluster.settled();
  const db = await cluster.connect();
  await Promise.all([createNotes(db, 2), createNotes(db, 3)]);
  const grants = {
    ada: { role: 'call', tenantId: 2 },
    bob: { role: 'call', tenantId: 2 },
    reader: { role: 'read', tenantId: 2 },
    narrow: { role: 'call', tenantId: 2, tables: ['who'] },
    admin: {},
  };
  for (const [subject, grant] of Object.entries(grants)) tokens[subject] = await cluster.token({ subject, ...grant });
});
afterAll(() => cluster.close());

describe('POST /v1/call/NAME', () => {
  async function post(path, input?, holder = 'ada', more = {}) {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${tokens[holder]}`, ...more };
    const body = typeof input === 'string' ? input : JSON.stringify(input);
    const response = await fetch(`${cluster.endpoint(0, 'http')}/v1/call/${path}`, { method: 'POST', headers, body });
    return { status: response.status, ...(await response.json()) };
  }

  test('commits once for each user and Idempotency-Key', async () => {
    const key = { 'idempotency-key': 'k' };
    const first = await post('add', { id: 1 }, 'ada', key);
    const [position, timestamp] = [expect.any(Number), expect.any(Number)];
    expect(first).toEqual({ status: 200, ok: true, result: { id: 1 }, position, timestamp, isReplay: false });
    expect(await post('add', { id: 1 }, 'ada', key)).toEqual({ ...first, isReplay: true });
    expect(await post('add', { id: 2 }, 'ada', key)).toMatchObject({
      status: 409,
      error: { code: 'DuplicateIdempotencyId' },
    });
    expect(await post('add', { id: 1 }, 'bob', key)).toMatchObject({ status: 409, error: { code: 'DuplicateKey' } });
    expect(await post('who', undefined, 'narrow', key)).toMatchObject({ status: 200, result: ['narrow', 2] });
  });

  test('takes the tenant from the token or the URL, at any consistency level', async () => {
    for (const search of [
      '',
      '?consistency=local',
      '?atLeast=1&timeoutMs=20000',
      '?tenantId=2&consistency=linearizable',
    ])
      expect((await post(`who${search}`)).result).toEqual(['ada', 2]);
    expect((await post('who?tenantId=3', {}, 'admin')).result).toEqual(['admin', 3]);
  });

  test('converts values from and to plain JSON', async () => {
    const { result } = await post('next', { at: '2030-01-01T00:00:00Z', n: '9007199254740993', bytes: 'AAE=' });
    const expected = {
      at: '2030-01-01T00:00:01.000Z',
      n: '9007199254740994',
      bytes: 'AQI=',
      set: [1],
      map: [['a', null]],
    };
    expect(result).toEqual(expected);
    const lookalike = { $: 'date', v: 1 };
    expect((await post('echo', lookalike)).result).toEqual(lookalike);
    expect(await post('echo')).toMatchObject({ status: 200, result: null });
  });

  test('reports a rejection with its code and details', async () => {
    const error = { code: 'FunctionRejected', outcome: 'not-applied', retryable: false };
    expect(await post('add', { id: -1 })).toMatchObject({
      status: 422,
      ok: false,
      error: { ...error, reason: 'Negative', details: { at: '1970-01-01T00:00:00.000Z' } },
      position: expect.any(Number),
    });
    expect(await post('refuse')).toMatchObject({ status: 422, error: { ...error, reason: 'No', details: null } });
  });

  test.each([
    ['crash', {}, 'ada', 500, 'FunctionFailed', "see the node's log"],
    ['crash?tenantId=2', {}, 'admin', 500, 'FunctionFailed', 'a private reason'],
    ['missing', {}, 'ada', 404, 'FunctionNotFound', '"missing"'],
    ['add', { id: 'x' }, 'ada', 400, 'InvalidCommand', 'input.id'],
    ['add', '{"id":', 'ada', 400, 'WrongUsage', 'not JSON'],
    ['add', { id: 5 }, 'reader', 403, 'PermissionDenied', 'read role'],
    ['add', { id: 5 }, 'narrow', 403, 'PermissionDenied', '"add"'],
    ['reset', {}, 'ada', 403, 'PermissionDenied', 'admin role'],
    ['_schedule', {}, 'ada', 403, 'PermissionDenied', 'admin role'],
    ['who?tenantId=3', {}, 'ada', 403, 'PermissionDenied', 'tenant 3'],
    ['add?tenantId=9', { id: 1 }, 'admin', 404, 'TenantNotFound', '9'],
    ['who', {}, 'nobody', 401, 'Unauthenticated', 'token'],
    ['who', {}, 'admin', 400, 'WrongUsage', '?tenantId=1'],
    ['who?tenant=2', {}, 'ada', 400, 'WrongUsage', 'URL parameters'],
    ['who?tenantId=2&tenantId=3', {}, 'ada', 400, 'WrongUsage', 'at most once'],
    ['who?consistency=eventual', {}, 'ada', 400, 'WrongUsage', 'linearizable or local'],
    ['who?consistency=local&atLeast=1', {}, 'ada', 400, 'WrongUsage', 'only one'],
    ['who?atLeast=-1', {}, 'ada', 400, 'WrongUsage', 'position'],
    ['who?timeoutMs=0', {}, 'ada', 400, 'WrongUsage', 'timeoutMs must be'],
    ['', {}, 'ada', 404, 'WrongUsage', "function's name"],
    ['who/else', {}, 'ada', 404, 'WrongUsage', "function's name"],
  ])('%s with %j as %s gives %d', async (path, input, holder, status, code, text) => {
    expect(await post(path, input, holder)).toMatchObject({
      status,
      error: { code, message: expect.stringContaining(text) },
    });
  });
});

describe('kimberlite call', () => {
  const call = (argv, stdin?, holder = 'ada') =>
    run(['call', ...argv, '--endpoints', cluster.endpoint(0, 'ws')], {
      stdin,
      env: { KIMBERLITE_TOKEN: tokens[holder] },
    });

  test("prints only the result on stdout, for the token's tenant", async () => {
    const { code, out, err } = await call(['who', '--consistency', 'local']);
    expect([code, JSON.parse(out), err]).toEqual([0, ['ada', 2], expect.stringMatching(/^as of position \d+\n$/)]);
    expect(JSON.parse((await call(['who', '--tenant', '3', '--at-least', '1'], '', 'admin')).out)).toEqual([
      'admin',
      3,
    ]);
  });

  test('reads stdin, and repeats a call with its key', async () => {
    const argv = ['add', '-', '--idempotency-key', 'cli'];
    expect((await call(argv, '{"id":20}')).err).toContain('committed at position');
    const again = await call([...argv, '--json'], '{"id":20}');
    expect(JSON.parse(again.out)).toMatchObject({ ok: true, result: { id: 20 }, isReplay: true });
  });

  test('leaves the key of a rejected call unused with --retry-rejected', async () => {
    const add = (input) => call(['add', input, '--idempotency-key', 'retried', '--retry-rejected']);
    expect([(await add('{"id":-1}')).code, (await add('{"id":21}')).code]).toEqual([1, 0]);
  });

  test.each([
    [['add', '{"id":-1}'], 1, /FunctionRejected: .* Negative: .*\\u001b\[2J/],
    [['crash'], 1, /FunctionFailed/],
    [['missing'], 1, /FunctionNotFound/],
    [['add', '{id}'], 2, /not JSON/],
    [['who', '--consistency', 'local', '--at-least', '1'], 2, /cannot be used with/],
  ])('%j exits with %d', async (argv, code, text) => {
    expect(await call(argv)).toEqual({ code, out: '', err: expect.stringMatching(text) });
  });
});

describe('a token with the call role', () => {
  test('calls functions past the version probe, and reaches nothing else', async () => {
    const db = await cluster.connect({ token: tokens.ada });
    const tenant = db.tenant(2);
    for (let id = 100; id < 112; id++) expect((await tenant.functions().add({ id })).ok).toBe(true);
    const notes = tenant.table('notes');
    const attempts = [
      notes.get({ id: 100 }),
      notes.query(),
      notes.delete({ id: 100 }),
      tenant.tables(),
      tenant.watch()[Symbol.asyncIterator]().next(),
      tenant.inbox('ada')[Symbol.asyncIterator]().next(),
      tenant.schedule('t', { afterMs: 1 }, 'add', { id: 1 }),
    ];
    const codes = await Promise.all(attempts.map((attempt) => attempt.catch(({ code }) => code)));
    expect(codes).toEqual(attempts.map(() => 'PermissionDenied'));
  });

  test('follows a query with the small client', async () => {
    const client = await connectFunctions({
      endpoints: [cluster.endpoint(0, 'ws')],
      token: tokens.narrow,
      tenantId: 2,
    });
    onTestFinished(client.close);
    expect((await client.api.who.live()[Symbol.asyncIterator]().next()).value).toEqual(['narrow', 2]);
  });

  test.each([
    ['call', 4, []],
    ['write', 5, ['QuotaNearlyUsed']],
  ])('with the %s role, gets these notices about the quota of tenant %d: %j', async (role, tenantId, expected) => {
    await createNotes(await cluster.connect(), tenantId, { quotaRows: 10 });
    const notices = [];
    const token = await cluster.token({ role, tenantId });
    const api = (await cluster.connect({ token, onNotice: ({ code }) => notices.push(code) }))
      .tenant(tenantId)
      .functions();
    for (let id = 1; id <= 10; id++) await api.add({ id });
    await api.who();
    expect(notices).toEqual(expected);
  });
});

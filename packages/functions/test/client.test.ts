import { connect } from '@kimberlite/client';
import { connectFunctions } from '@kimberlite/client/functions';
import { startDatabase } from '@kimberlite/testing';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { defineFunctions, defineTable, mutation, query, reject, z } from '../src/index.ts';

const log = defineTable('log', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
const texts = (tx) =>
  tx
    .table(log)
    .query({})
    .rows.map(({ text }) => text);
const functions = defineFunctions({
  add: mutation(z.object({ text: z.string() }), ({ tx }, { text }) => {
    if (text === 'bad') return reject('Bad', { at: new Date(5) });
    const id = texts(tx).length + 1;
    tx.table(log).insert({ id, text });
    return id;
  }),
  echo: mutation(z.any(), (_, input) => input),
  crash: mutation(z.object({}), () => {
    throw new Error('oops');
  }),
  tick: mutation(z.object({ at: z.date() }), ({ tx }, { at }) => tx.table(log).upsert({ id: 0, text: at.toJSON() }), {
    role: 'timer',
  }),
  big: mutation(z.object({}), () => 'x'.repeat(200_000)),
  all: query(z.object({}), ({ tx }) => texts(tx)),
  refuse: query(z.object({}), () => reject('No', 7n)),
});

let db;
let tenants = 0;
beforeAll(async () => {
  db = await startDatabase({ functions });
});
afterAll(() => db.close());

async function newTenant() {
  const tenantId = ++tenants;
  await db.createTenant({ tenantId, name: `t${tenantId}` });
  const tenant = db.tenant(tenantId);
  await tenant.migrate([log]);
  return { tenant, api: tenant.functions() };
}

it('resolves with results, rejections and the values of queries', async () => {
  const { api } = await newTenant();
  const [position, timestamp] = [expect.any(Number), expect.any(Number)];
  expect(await api.add({ text: 'a' })).toEqual({ ok: true, result: 1, position, timestamp });
  expect(await api.add({ text: 'bad' })).toEqual({ ok: false, error: 'Bad', details: { at: new Date(5) }, position });
  const value = { at: new Date(1), n: 2n ** 70n, bytes: Uint8Array.of(1), long: 'é'.repeat(500) };
  expect((await api.echo(value)).result).toEqual(value);
  expect((await api.echo()).result).toBeUndefined();
  for (const consistency of [undefined, 'local', { atLeast: 1 }])
    expect(await api.all({}, { consistency })).toEqual(['a']);
  await expect(api.refuse()).rejects.toMatchObject({ code: 'FunctionRejected', details: { code: 'No', details: 7n } });
});

it('keeps the order of all calls while it learns which functions are queries', async () => {
  const { tenant, api } = await newTenant();
  const [, rows, , , all] = await Promise.all([
    api.add({ text: 'a' }),
    tenant.table(log).query(),
    tenant.table(log).insert({ id: 9, text: 'b' }),
    api.add({ text: 'c' }),
    api.all(),
  ]);
  expect([rows.rows.length, all]).toEqual([1, ['a', 'c', 'b']]);
});

it('commits a call with an idempotency key once', async () => {
  const { api } = await newTenant();
  const first = await api.add({ text: 'a' }, { idempotencyKey: 'k' });
  expect(await api.add({ text: 'a' }, { idempotencyKey: 'k' })).toEqual(first);
  await expect(api.add({ text: 'b' }, { idempotencyKey: 'k' })).rejects.toMatchObject({
    code: 'DuplicateIdempotencyId',
  });
  expect(await api.all()).toEqual(['a']);
});

it('sends calls again that did not fit into their op', async () => {
  const { api } = await newTenant();
  const ended = await Promise.all(Array.from({ length: 24 }, (_, i) => (i % 2 ? api.echo() : api.big())));
  expect(ended.map(({ ok }) => ok)).toEqual(Array(24).fill(true));
});

it('throws every other failure', async () => {
  const { api } = await newTenant();
  const cases = [
    [api.crash(), 'FunctionFailed', /oops/],
    [api.missing(), 'FunctionNotFound', /"missing"/],
    [api.tick({ at: new Date() }), 'PermissionDenied', /only for timers/],
    [api.add({ text: 1 }), 'InvalidCommand', /input.text/],
    [api.echo(() => {}), 'InvalidCommand', /contains a function/],
    [api.echo(1, { idempotencyId: 'k' }), 'InvalidCommand', /idempotencyId: is not an option/],
    [api.echo(1, { idempotencyKey: '' }), 'InvalidCommand', /idempotencyKey/],
    [api.echo(1, { timeoutMs: -1 }), 'InvalidCommand', /timeoutMs/],
    [api.all({}, { consistency: 'eventual' }), 'InvalidCommand', /consistency/],
    [api['no name'](), 'InvalidCommand', /not a valid name/],
    [api.echo(1, { signal: AbortSignal.abort() }), 'Aborted', /aborted/],
    [db.tenant(-1).functions().all(), 'InvalidTenantId', /tenantId/],
  ];
  await Promise.all(
    cases.map(([call, code, text]) =>
      expect(call).rejects.toMatchObject({ code, message: expect.stringMatching(text) }),
    ),
  );
});

it('is not taken for a promise, and can be printed', async () => {
  const { api } = await newTenant();
  expect([(await api) === api, JSON.stringify(api), String(api)]).toEqual([true, '{}', '[object Object]']);
  expect(api.add).toBe(api.add);
});

it('times out, aborts and closes calls that wait for the kinds of functions', async () => {
  const node = await startDatabase({ functions });
  const client = await connect({ endpoints: [node.endpoint] });
  onTestFinished(() => client.close());
  await node.close();
  const api = client.tenant(1).functions();
  const ending = (call) => call.catch(({ code, outcome }) => `${code} ${outcome}`);
  const waiting = ending(api.all());
  expect(await ending(api.add({}, { timeoutMs: 20 }))).toBe('Timeout not-applied');
  expect(await ending(api.add({}, { signal: AbortSignal.timeout(20) }))).toBe('Aborted not-applied');
  await client.close();
  expect(await waiting).toBe('Closed not-applied');
});

it('connects a client that only calls functions', async () => {
  const { tenantId } = (await newTenant()).tenant;
  const { api, close } = await connectFunctions({ endpoints: [db.endpoint], tenantId });
  onTestFinished(close);
  expect([(await api.add({ text: 'a' })).result, await api.all()]).toEqual([1, ['a']]);
  await expect(api.add({})).rejects.toThrow('input.text');
  await close();
  await expect(api.all()).rejects.toMatchObject({ code: 'Closed' });
  await expect(connectFunctions({ endpoints: [db.endpoint] })).rejects.toThrow('connectFunctions: tenantId must be');
  await expect(connectFunctions()).rejects.toThrow('connectFunctions: endpoints must be');
});

it('schedules a mutation once and on a cron schedule', async () => {
  const { tenant, api } = await newTenant();
  const at = new Date('2020-01-01');
  // Half a day ahead, so that it is never due during the test. Tokyo is nine hours ahead of UTC.
  const hour = (new Date().getUTCHours() + 12) % 24;
  const cron = `0 ${(hour + 9) % 24} * * *`;
  const { dueAt, skipped } = await tenant.schedule('daily', { cron, timeZone: 'Asia/Tokyo' }, 'tick', {
    at,
  });
  expect([new Date(dueAt / 1000).getUTCHours(), skipped]).toEqual([hour, false]);
  await tenant.schedule('once', { at }, 'tick', { at });
  await expect.poll(() => api.all(), { timeout: 20_000 }).toEqual([at.toJSON()]);
  await expect(tenant.schedule('t', { cron: 'often' }, 'tick', { at })).rejects.toMatchObject({
    code: 'InvalidCommand',
  });
  await expect(tenant.schedule('t', { afterMs: 1 }, 'all')).rejects.toThrow('no mutation named "all"');
});

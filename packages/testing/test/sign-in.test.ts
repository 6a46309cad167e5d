import { setTimeout as sleep } from 'node:timers/promises';
import { createToken, generateSigningKey } from '@kimberlite/auth';
import { connect } from '@kimberlite/client';
import { action, defineFunctions, mutation, query, reject, route, z } from '@kimberlite/functions';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startDatabase } from '../src/index.ts';

const functions = defineFunctions({
  me: query(z.any(), ({ caller }) => caller),
  plan: query(z.any(), ({ tx, caller }) => `${caller.claims.plan} ${tx.table('notes').query({}).rows.length}`),
  tamper: mutation(z.any(), ({ caller }) => Reflect.set(caller.claims.teams, 0, 'other')),
  write: mutation(z.any(), () => {}),
  revoke: mutation(z.any(), ({ tx }, { undo, ...named }) => {
    tx.revokeTokens(named);
    return undo && reject('Undone');
  }),
  sign: action(z.any(), ({ signToken }, options) => signToken(options)),
  leave: action(z.boolean(), async ({ call, caller }, callsAgain) => {
    await call('revoke', { subject: caller.id });
    // Outlasts the periodic check of tokens.
    await sleep(700);
    return callsAgain ? call('me', {}) : 'left';
  }),
  leaveByRoute: route('POST /leave', async ({ call, caller }) => {
    await call('revoke', { subject: caller.id });
    return new Response('left');
  }),
  reset: action(z.string(), async ({ call, signToken }, subject) => {
    await call('revoke', { subject });
    return signToken({ subject });
  }),
});

let db, api;
beforeAll(async () => {
  db = await startDatabase({ functions, onLog: () => {} });
  await db.createTenant({ tenantId: 1, name: 'test' });
  await db.exec({ type: 'CreateTable', tenantId: 1, table: 'notes', columns: { id: 'int' }, primaryKey: ['id'] });
  api = db.tenant(1).functions();
});
afterAll(() => db.close());

const eventually = (read) => expect.poll(read, { timeout: 20_000, interval: 10 });
const apiAs = async (subject, more) =>
  (await db.connectAs({ subject, role: 'call', tenantId: 1, ...more })).tenant(1).functions();
const codeOf = (call) =>
  call.then(
    () => 'ok',
    ({ code }) => code,
  );

function follow(live) {
  onTestFinished(live.subscribe(() => {}));
  return () => live.getSnapshot().error?.code ?? live.getSnapshot().value;
}

test('claims cannot be changed, and are not part of a returned caller', async () => {
  const ada = await apiAs('ada', { claims: { teams: ['own'] } });
  expect(await ada.me()).toEqual({ id: 'ada', role: 'call', issuer: null });
  expect((await ada.tamper()).result).toBe(false);
});

test("a live query that reads claims is not shared, even between one subject's tokens", async () => {
  const plans = ['pro', 'pro', 'pro', 'free', 'pro', 'pro'];
  const shown = [];
  for (const plan of plans) shown.push(follow((await apiAs('ada', { claims: { plan } })).plan.live()));
  for (let id = 1; id <= 4; id++) {
    await db.tenant(1).table('notes').insert({ id });
    await eventually(() => shown.map((read) => read())).toEqual(plans.map((plan) => `${plan} ${id}`));
  }
});

test("revoking a session ends its live queries if the mutation commits, and leaves the user's other sessions", async () => {
  const [old, other] = await Promise.all(['old', 'other'].map((session) => apiAs('bob', { session })));
  const shown = follow(old.me.live());
  await api.revoke({ session: 'old', undo: true });
  await old.write();
  await eventually(shown).toMatchObject({ id: 'bob' });
  await other.revoke({ session: ['old'] });
  await eventually(shown).toBe('Unauthenticated');
  expect([await codeOf(old.write()), await codeOf(other.write())]).toEqual(['Unauthenticated', 'ok']);
});

test('a mutation that revokes its own token gets its result', async () => {
  const own = await apiAs('cy', { session: 'own' });
  expect(await codeOf(own.revoke({ session: 'own' }))).toBe('ok');
  expect(await codeOf(own.write())).toBe('Unauthenticated');
});

test('an action that revokes its own token delivers its result, but makes no further call', async () => {
  expect((await (await apiAs('fay')).leave(false)).result).toBe('left');
  await expect((await apiAs('gus')).leave(true)).rejects.toThrow('revoked');
});

test('a route that revokes its own token delivers its response', async () => {
  const { result: token } = await api.sign({ subject: 'hal' });
  const leave = () =>
    fetch(`${db.url}/leave?tenantId=1`, { method: 'POST', headers: { authorization: `Bearer ${token}` } });
  expect(await (await leave()).text()).toBe('left');
  expect((await leave()).status).toBe(401);
});

test('a mutation does not run behind the revocation of its token in the same op', async () => {
  const { result: token } = await api.sign({ subject: 'eve', session: 'racing' });
  // The node verifies a new token first, and the revocation could commit meanwhile.
  await api.write({}, { token });
  const calls = [api.revoke({ session: 'racing' }), api.write({}, { token })];
  expect(await Promise.all(calls.map(codeOf))).toEqual(['ok', 'PermissionDenied']);
});

test('a node without authentication shows claims and honours sign-outs', async () => {
  const key = generateSigningKey().privateKey;
  const token = await createToken({ key, role: 'call', tenantId: 1, session: 'dev', claims: { plan: 'dev' } });
  const client = await connect({ endpoints: [db.endpoint], token });
  onTestFinished(() => client.close());
  const shown = follow(client.tenant(1).functions().plan.live());
  await eventually(shown).toMatch(/^dev/);
  await api.revoke({ session: 'dev' });
  await eventually(shown).toBe('Unauthenticated');
});

test.each([0, 86_400_000])('a token from just after a revocation works, with log time %i ms ahead', async (ms) => {
  await db.advanceTime(ms);
  let { result: old } = await api.sign({ subject: 'dee' });
  for (let i = 0; i < 10; i++) {
    const { result: token } = await api.reset('dee');
    expect(await codeOf(api.write({}, { token: old }))).toBe('Unauthenticated');
    await api.write({}, { token });
    old = token;
  }
});

test.each([
  ['sign', { subject: 'a', claims: { kimberlite: {} } }, 'is reserved'],
  ['sign', { subject: 'a', claims: [] }, 'must be an object'],
  ['sign', { subject: 'a', session: 's', ttlMs: 3e9 }, 'limit with a session'],
  ['revoke', {}, 'pass either'],
  ['revoke', { subject: 'a', tenantId: 2 }, 'pass either'],
  ['revoke', { session: '' }, 'sid claim'],
])('%s refuses %j', (name, input, message) => expect(api[name](input)).rejects.toThrow(message));

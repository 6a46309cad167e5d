import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { connect } from '@kimberlite/client';
import { defineFunctions, defineSchema, query, route, z } from '@kimberlite/functions';
import { startDatabase } from '@kimberlite/testing';
import { admin, organization, twoFactor, username } from 'better-auth/plugins';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createAdapter } from '../src/adapter.ts';
import { defineAuth } from '../src/index.ts';

const ada = { name: 'Ada', email: 'ada@example.com', password: 'correct horse' };

async function start(options = {}) {
  const links: string[] = [];
  const password = { hash: async (given) => given, verify: async (given) => given.hash === given.password };
  const auth = defineAuth(
    {
      emailAndPassword: { enabled: true, password, sendResetPassword: async ({ url }) => void links.push(url) },
      user: { deleteUser: { enabled: true } },
      // Its default store is shared by the whole process.
      rateLimit: { storage: 'database' },
      logger: { disabled: true },
      ...options,
    },
    { claims: ({ user }) => ({ email: user.email }) },
  );
  let work;
  const db = await startDatabase({
    functions: defineFunctions({
      ...auth.functions,
      email: query(z.object({}), ({ caller }) => caller.claims?.email),
      work: route('GET /work', async (context) => Response.json((await work(context)) ?? null)),
    }),
  });
  onTestFinished(() => db.close());
  for (const tenantId of [1, 2]) {
    await db.createTenant({ tenantId, name: `t${tenantId}` });
    await db.tenant(tenantId).migrate(defineSchema(auth.tables));
  }
  const send = (path: string, body?: object, more = {}) =>
    new Promise((resolve, reject) => {
      const headers = { 'content-type': 'application/json', origin: db.url, ...more };
      request(
        `${db.url}/api/auth/${path}`,
        { method: body ? 'POST' : 'GET', headers, agent: false },
        async (response) => {
          const cookie = response.headers['set-cookie']?.map((each) => each.split(';')[0]).join('; ');
          resolve({ status: response.statusCode, cookie, body: JSON.parse((await text(response)) || 'null') });
        },
      )
        .on('error', reject)
        .end(JSON.stringify(body));
    });
  const tokenOf = async (cookie: string, more = {}) =>
    (await send('kimberlite-token', undefined, { cookie, ...more })).body;
  async function enter(how: 'up' | 'in') {
    const { cookie } = await send(`sign-${how}/email`, ada);
    const client = await connect({ endpoints: [db.endpoint], token: await tokenOf(cookie) });
    onTestFinished(() => client.close());
    const tenant = client.tenant(1);
    return {
      cookie,
      tenant,
      email: () =>
        tenant
          .functions()
          .email({})
          .catch(({ code }) => code),
    };
  }
  const inRoute = async (given) => ((work = given), (await fetch(`${db.url}/work`)).json());
  const rowsOf = async (table: string, tenantId = 1) => (await db.tenant(tenantId).table(table).query()).rows;
  return { auth, db, links, send, tokenOf, enter, inRoute, rowsOf };
}

test('a session gives a token that has its claims, and reaches neither the tables nor the adapter', async () => {
  const { auth, enter, send, tokenOf, inRoute, rowsOf } = await start();
  expect((await send('kimberlite-token')).body).toBeNull();
  expect(await Promise.all([tokenOf(''), tokenOf('')])).toEqual([null, null]);
  const { cookie, tenant, email } = await enter('up');
  expect(await email()).toBe(ada.email);
  const calls = [
    ...Object.keys(auth.tables).flatMap((name) => [tenant.table(name).query(), tenant.table(name).deleteWhere({})]),
    tenant.functions().authRead({ model: 'account', query: {} }),
    tenant.functions().authWrite({ steps: [], commit: true }),
  ];
  const codes = await Promise.all(calls.map((call) => call.catch(({ code }) => code)));
  expect(new Set(codes)).toEqual(new Set(['PermissionDenied']));
  expect(await tokenOf(cookie, { 'kimberlite-tenant': '2' })).toBeNull();
  expect(await rowsOf('authSecret', 2)).not.toEqual(await rowsOf('authSecret'));
  const headers = new Headers({ cookie });
  expect((await inRoute((context) => auth.run(context, (api) => api.getSession({ headers })))).user.name).toBe('Ada');
});

test('signing out revokes only that session, also if a cookie caches it', async () => {
  const { enter, send, tokenOf } = await start({ session: { cookieCache: { enabled: true } } });
  const [laptop, phone] = [await enter('up'), await enter('in')];
  await send('sign-out', {}, { cookie: laptop.cookie });
  expect([await laptop.email(), await phone.email()]).toEqual(['Unauthenticated', ada.email]);
  expect(await tokenOf(laptop.cookie)).toBeNull();
});

const secret = 'Zk3vQ8pLw1xTn6RbYc0HsJd7Mf2GaU9e';
test.each([
  ['secret', { secret }],
  ['secrets', { secrets: [{ version: 1, value: secret }] }],
  ['BETTER_AUTH_SECRET', secret],
  ['BETTER_AUTH_SECRETS', `2:${secret}, 1:old`],
])('with %s, what one tenant has signed is not valid in another', async (name, given) => {
  if (typeof given === 'string') vi.stubEnv(name, given);
  onTestFinished(() => void vi.unstubAllEnvs());
  const { send } = await start({
    session: { cookieCache: { enabled: true } },
    ...(typeof given === 'object' && given),
  });
  const { cookie } = await send('sign-up/email?tenantId=2', ada);
  const userIn = async (id: number) =>
    (await send(`get-session?tenantId=${id}`, undefined, { cookie })).body?.user.name;
  expect([await userIn(1), await userIn(2)]).toEqual([undefined, 'Ada']);
});

test("asking for a replaced session's token does not clear the cookie of the new one", async () => {
  const { send } = await start();
  const { cookie } = await send('sign-up/email', ada);
  const change = { currentPassword: ada.password, newPassword: 'another horse', revokeOtherSessions: true };
  expect((await send('change-password', change, { cookie })).cookie).toContain('session_token');
  const late = await send('kimberlite-token', undefined, { cookie });
  expect(late.body).toBeNull();
  expect(late.cookie ?? '').not.toContain('session_token');
});

test('a password reset works once, and revokes every session', async () => {
  const { enter, send, links, rowsOf } = await start();
  const old = await enter('up');
  await send('request-password-reset', ada);
  const token = new URL(links[0]).pathname.split('/').at(-1);
  expect(JSON.stringify(await rowsOf('verification'))).not.toContain(token);
  const resets = await Promise.all([1, 2].map(() => send('reset-password', { token, newPassword: ada.password })));
  expect(resets.map(({ status }) => status).sort()).toEqual([200, 400]);
  expect([await old.email(), await (await enter('in')).email()]).toEqual(['Unauthenticated', ada.email]);
});

test('deleting a user revokes its tokens, also when its sessions go by cascade', async () => {
  const { enter, send, inRoute } = await start();
  const first = await enter('up');
  await send('delete-user', {}, { cookie: first.cookie });
  const second = await enter('up');
  await inRoute(({ call }) => createAdapter(call)({}).deleteMany({ model: 'user', where: [] }));
  expect([await first.email(), await second.email()]).toEqual(['Unauthenticated', 'Unauthenticated']);
});

test('no header changes where a reset link leads', async () => {
  const { db, enter, send, links } = await start();
  await enter('up');
  const statusWith = async (headers, body = {}) =>
    (await send('request-password-reset', { ...ada, ...body }, headers)).status;
  expect(await statusWith({ host: 'other.example' })).toBe(403);
  expect(await statusWith({ host: 'localhost:1' })).toBe(421);
  expect(await statusWith({}, { redirectTo: 'https://other.example/' })).toBe(403);
  expect(await statusWith({ 'x-forwarded-host': 'other.example' })).toBe(200);
  expect(links.map((link) => new URL(link).origin)).toEqual([db.url]);
});

test('the rate limiter counts the address of the connection', async () => {
  const keys: string[] = [];
  const consume = async (key: string) => ({ allowed: keys.push(key) === 0, retryAfter: 1 });
  const { send } = await start({ rateLimit: { customStorage: { consume } } });
  const claimed = { 'x-forwarded-for': '192.0.2.1', 'kimberlite-address': '192.0.2.2' };
  expect((await send('sign-in/email', ada, claimed)).status).toBe(429);
  expect(keys).toEqual(['127.0.0.1|/sign-in/email']);
});

test('plugins add their tables to a tenant that has users, and lookups have indexes', async () => {
  const plugins = [admin(), organization({ teams: { enabled: true } }), twoFactor(), username()];
  const plain = await start();
  await plain.enter('up');
  const { auth, db, enter, send } = await start({ plugins });
  expect((await plain.db.tenant(1).migrate(auth.tables)).refused).toEqual([]);
  const { cookie } = await enter('up');
  const { body } = await send('organization/create', { name: 'Tea', slug: 'tea' }, { cookie });
  const lookups = 'user.email user.username session.token session.userId account.accountId member.userId';
  for (const [table, column] of lookups.split(' ').map((each) => each.split('.'))) {
    const { plan } = await db
      .tenant(1)
      .table(table)
      .query({ where: { [column]: 'none' }, explain: true });
    expect(plan.index).toContain(column);
  }
  expect((await send('organization/delete', { organizationId: body.id }, { cookie })).status).toBe(200);
});

test('concurrent transactions lose no update', async () => {
  const { enter, inRoute, rowsOf } = await start();
  await enter('up');
  const target = { model: 'user', where: [{ field: 'email', value: ada.email }] };
  const append = async (tx) => tx.update({ update: { name: `${(await tx.findOne(target)).name}!` }, ...target });
  await inRoute(({ call }) => Promise.all([1, 2, 3, 4].map(() => createAdapter(call)({}).transaction(append))));
  expect(await rowsOf('user')).toMatchObject([{ name: 'Ada!!!!' }]);
});

test('reads, updates and deletes reach rows beyond a page', async () => {
  const { db, enter, inRoute, rowsOf } = await start();
  await enter('up');
  const [session] = await rowsOf('session');
  const rows = Array.from({ length: 2100 }, (_, i) => ({ ...session, id: `s${i}`, token: `t${i}`, expiresAt: i }));
  await db.tenant(1).table('session').load(rows);
  const expired = { model: 'session', where: [{ field: 'expiresAt', operator: 'lt', value: new Date() }] };
  const counts = await inRoute(async ({ call }) => {
    const adapter = createAdapter(call)({});
    return [
      (await adapter.findMany({ limit: 2500, offset: 50, ...expired })).length,
      await adapter.updateMany({ update: { userAgent: 'old' }, ...expired }),
      await adapter.deleteMany(expired),
    ];
  });
  expect(counts).toEqual([2050, 2100, 2100]);
  expect(await rowsOf('session')).toEqual([session]);
});

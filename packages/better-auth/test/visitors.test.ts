import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { defineFunctions } from '@kimberlite/functions';
import { startDatabase } from '@kimberlite/testing';
import { organization, twoFactor } from 'better-auth/plugins';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { defineAuth } from '../src/index.ts';

const person = (name) => ({ name: `${name}`, email: `${name}@example.com`, password: 'correct horse' });
const ada = person('ada');
const wrong = { ...ada, password: 'wrong horse' };
const form = { 'content-type': 'application/x-www-form-urlencoded' };
const elsewhere = { from: '192.0.2.2' };

/** How many of these concurrent requests get each status. */
async function tally(length: number, send) {
  const counts = {};
  for (const { status } of await Promise.all(Array.from({ length }, (_, i) => send(i))))
    counts[status] = (counts[status] ?? 0) + 1;
  return counts;
}

/** The clock stands still. Under `/other`, a second instance stands for another node. */
async function start(more = {}, edition?: '0.6') {
  const password = { hash: async (given) => given, verify: async (given) => given.hash === given.password };
  const options = {
    emailAndPassword: { enabled: true, password, sendResetPassword: async () => {} },
    advanced: { ipAddress: { ipAddressHeaders: ['from'] } },
    logger: { disabled: true },
    ...more,
  };
  const auth = defineAuth(options);
  const other = defineAuth({ ...options, basePath: '/other' }).functions.auth;
  const db = await startDatabase({ functions: defineFunctions({ ...auth.functions, other }, { edition }) });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).migrate(auth.tables);
  let nowMs = Date.now();
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const send = (path: string, body?: object | string, given = {}) =>
    new Promise((resolve, reject) => {
      const headers = { 'content-type': 'application/json', origin: db.url, from: '192.0.2.1', ...given };
      const how = { method: body ? 'POST' : 'GET', headers, agent: false };
      request(new URL(path, `${db.url}/api/auth/`), how, async (response) => {
        const cookie = response.headers['set-cookie']?.map((each) => each.split(';')[0]).join('; ');
        resolve({ status: response.statusCode, headers: response.headers, cookie, text: await text(response) });
      })
        .on('error', reject)
        .end(typeof body === 'object' ? JSON.stringify(body) : body);
    });
  const status = async (...args) => (await send(...args)).status;
  const { cookie } = await send('sign-up/email', ada);
  return { db, send, status, cookie, pass: (ms: number) => (nowMs += ms) };
}

describe.each(['memory', 'database'])('with counts in %s', (storage) => {
  test('one address signs up many users, and signs in one of them many times', async () => {
    const { send } = await start({ rateLimit: { storage } });
    expect(await tally(12, (i) => send('sign-up/email', person(i)))).toEqual({ 200: 12 });
    expect(await tally(12, () => send('sign-in/email', ada))).toEqual({ 200: 12 });
  });

  test('guesses stop only that account at that address, for a while', async () => {
    const { send, status, pass } = await start({ rateLimit: { storage } });
    await send('sign-up/email', person('bob'));
    expect(await tally(12, (i) => send('sign-in/email', { ...wrong, username: `${i}` }))).toEqual({ 401: 3, 429: 9 });
    expect(await send('sign-in/email', ada)).toMatchObject({ status: 429, headers: { 'x-retry-after': '10' } });
    expect(await status('sign-in/email', 'email=x&email=ADA%40example.com&password=x', form)).toBe(429);
    expect(await status('/other/sign-in/email', ada)).toBe(storage === 'database' ? 429 : 200);
    expect(await status('sign-in/email', ada, elsewhere)).toBe(200);
    expect(await status('sign-in/email', person('bob'))).toBe(200);
    pass(10_000);
    expect(await status('sign-in/email', ada)).toBe(200);
    expect(await tally(4, () => send('sign-in/email', wrong))).toEqual({ 401: 3, 429: 1 });
  });
});

test('guesses at many accounts are limited, but not users who have signed in from that address', async () => {
  const { send, status } = await start();
  await send('sign-in/email', ada);
  expect(await tally(95, (i) => send('sign-in/email', person(i)))).toEqual({ 401: 90, 429: 5 });
  expect(await status('sign-in/email', ada)).toBe(200);
});

test('guesses with a session count for it, whatever other cookies they have', async () => {
  const { send, status, cookie } = await start({ plugins: [twoFactor()] });
  const guess = (i) => send('two-factor/enable', wrong, { cookie: `better-auth.two_factor=${i}; ${cookie}` });
  expect(await tally(5, guess)).toEqual({ 400: 3, 429: 2 });
  const bob = await send('sign-up/email', person('bob'));
  expect(await status('two-factor/enable', ada, { cookie: bob.cookie })).toBe(200);
});

test('every mail counts, for its recipient and for the address', async () => {
  const { send } = await start();
  expect(await tally(5, () => send('request-password-reset', ada))).toEqual({ 200: 3, 429: 2 });
  expect(await tally(30, (i) => send('request-password-reset', person(i)))).toEqual({ 200: 27, 429: 3 });
});

test("the application's own rules count every request of an address", async () => {
  const { send } = await start({ rateLimit: { max: 1, customRules: { '/sign-in/*': { window: 1, max: 2 } } } });
  expect(await tally(3, () => send('sign-in/email', ada))).toEqual({ 200: 2, 429: 1 });
  expect(await tally(2, () => send('ok'))).toEqual({ 200: 1, 429: 1 });
});

test('a foreign page can post a callback, but read nothing and reach nothing else', async () => {
  const { send, status } = await start();
  const foreign = { ...form, origin: 'https://provider.example' };
  const { headers } = await send('callback/apple', 'code=c&state=s', foreign);
  expect(headers.location).toContain('/api/auth/callback/apple?code=c&state=s');
  expect(headers).not.toHaveProperty('access-control-allow-origin');
  for (const path of ['sign-out', 'callback/apple/more']) expect(await status(path, 'a=b', foreign)).toBe(403);
  expect(await status('callback/apple', 'a=b', { ...foreign, host: 'other.example' })).toBe(403);
});

test.each([
  [{ baseURL: 'https://shop.example' }, '/?error=denied'],
  [{ baseURL: 'https://shop.example', onAPIError: { errorURL: '/oops' } }, '/oops?error=denied'],
  [{ baseURL: 'https://shop.example', onAPIError: { customizeDefaultErrorPage: {} } }, undefined],
  [{}, undefined],
])('with %j, the error page redirects to %s', async (options, location) => {
  const { send } = await start(options);
  expect((await send('error?error=denied')).headers.location).toBe(location);
});

test('a body with too many values, or with text that cannot be stored, gets a 4xx', async () => {
  const { status, cookie } = await start({ plugins: [organization()], rateLimit: { enabled: false } });
  expect(await status('sign-in/email', { ...ada, more: Array(70_000).fill({}) })).toBe(413);
  expect(await status('sign-in/social', { scopes: Array(10_000).fill(0) })).toBe(413);
  expect(await status('sign-in/email', 'a&'.repeat(140_000), form)).toBe(413);
  expect(await status('update-user', { name: '{,'.repeat(100_000) }, { cookie })).toBe(200);
  for (const name of ['x'.repeat(300_000), 'x'.repeat(2_000_000), '\ud800']) {
    const body = { name, slug: 'tea' };
    for (const path of ['update-user', 'organization/create'])
      expect.soft(await status(path, body, { cookie }), `${path} ${name.length}`).toBe(400);
    for (const path of ['sign-up/email', 'sign-in/email'])
      expect.soft(await status(path, person(name)), `${path} ${name.length}`).toBeOneOf([400, 401, 422]);
  }
  expect(await status('organization/create', { name: 'Tea', slug: 'x'.repeat(2000) }, { cookie })).toBe(400);
});

test("a visitor's text stays on one line of the log, which grows slowly and still shows faults", async () => {
  const before = ({ name }) => Promise.reject(new Error(name));
  const { send, status, cookie } = await start({ logger: {}, databaseHooks: { user: { update: { before } } } });
  const logged = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => logged.mockRestore());
  await tally(30, () => send('sign-out', { callbackURL: `x\n\u001b[2J\u2028${'x'.repeat(50_000)}` }));
  expect(await status('update-user', { name: 'a\nb' }, { cookie })).toBe(500);
  const log = logged.mock.calls.join();
  expect(log.length).toBeLessThan(80_000);
  expect(log).not.toMatch(/[\p{Cc}\u2028]/u);
  expect(log).toContain('Error: a\\nb');
});

test("a plugin's onResponse sees the response to an unexpected error, and may replace it", async () => {
  const onResponse = async ({ status }) =>
    status === 500 ? { response: new Response('sorry', { status: 503 }) } : undefined;
  const before = async () => Promise.reject(new Error('a bad release'));
  const { send, cookie } = await start({
    plugins: [{ id: 'apology', onResponse }],
    databaseHooks: { user: { update: { before } } },
  });
  expect(await send('update-user', { name: 'Eve' }, { cookie })).toMatchObject({ status: 503, text: 'sorry' });
});

test('in the edition, names are short, and an address stores few large profiles', async () => {
  const { db, send, status, cookie, pass } = await start({ plugins: [organization()] }, '0.6');
  const name = '語'.repeat(1025);
  expect(await status('sign-up/email', { ...person('bob'), name })).toBe(400);
  expect((await send('organization/update', { data: { name } }, { cookie })).text).toContain('data.name has more');
  expect(await status('update-user', { more: Array(10_000).fill(0) }, { cookie })).toBe(413);
  expect(await status('update-user', { name: name.slice(1) }, { cookie })).toBe(200);
  const image = 'x'.repeat(250_000);
  expect(await tally(22, () => send('update-user', { image }, { cookie }))).toEqual({ 200: 22 });
  pass(60_000);
  expect(await status('sign-up/email', { ...person('bob'), image })).toBe(429);
  expect(await status('sign-up/email', person('bob'), { 'user-agent': 'x'.repeat(8000) })).toBe(200);
  const { rows } = await db.tenant(1).table('session').query();
  expect(Math.max(...rows.map(({ userAgent }) => userAgent.length))).toBe(1024);
});

test('only failures count during a rotation of the secret too', async () => {
  vi.stubEnv('BETTER_AUTH_ACCEPTED_SECRET', 'Zk3vQ8pLw1xTn6RbYc0HsJd7Mf2GaU9e');
  onTestFinished(() => void vi.unstubAllEnvs());
  const { send } = await start();
  expect(await tally(5, () => send('sign-in/email', ada))).toEqual({ 200: 5 });
});

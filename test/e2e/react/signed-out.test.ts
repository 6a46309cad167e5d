import { connectFunctions } from '@kimberlite/client/functions';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startBoard } from './board.ts';

const eventually = (read) => expect.poll(read, { timeout: 20_000, interval: 10 });
let board;
beforeAll(async () => void (board = await startBoard()));
afterAll(() => board?.cluster.close());

/** `page.user` decides what the token function does: a name signs in, null signs out, and an error is thrown. */
async function open(user, { ttlMs, ...more } = {}) {
  const { table, token, options } = await board.tenant();
  const page = { user };
  const client = await connectFunctions({
    token: () => (page.user instanceof Error ? Promise.reject(page.user) : page.user && token(page.user, { ttlMs })),
    ...options,
    ...more,
  });
  onTestFinished(client.close);
  const stores = [client.live('me'), client.live('members', {}), client.connection];
  for (const store of stores) store.subscribe(() => {});
  const shown = () => {
    const [me, members, { status }] = stores.map((store) => store.getSnapshot());
    return [me.value?.id, members.value, status];
  };
  const revoke = async (subject) =>
    (await board.cluster.connect()).exec({ type: 'SignOut', tenantId: options.tenantId, subject });
  const authors = async () => (await table.query({})).rows.map(({ by }) => by);
  return Object.assign(page, { client, authors, revoke, shows: (...wanted) => eventually(shown).toEqual(wanted) });
}

test('a page is a visitor whenever its token function returns null', async () => {
  const page = await open(null);
  for (const user of ['ada', 'bob']) {
    await page.shows('anonymous', undefined, 'connected');
    expect(await page.client.api.count({})).toBe(0);
    await expect(page.client.api.nothing({})).rejects.toMatchObject({ code: 'Unauthenticated' });
    page.user = user;
    await page.shows(user, 'members', 'connected');
    page.user = null;
    await page.revoke(user);
  }
  await page.shows('anonymous', undefined, 'connected');
  await page.client.setToken(null);
  await expect(page.client.mutate('nothing', {})).rejects.toMatchObject({ code: 'Unauthenticated' });
});

test('calls made just after signing in do not wait for the next poll, and keep their order', async () => {
  const page = await open(null);
  await page.shows('anonymous', undefined, 'connected');
  page.user = 'ada';
  const positions = (await Promise.all([1, 2, 3].map((id) => page.client.mutate('add', id)))).map(
    ({ position }) => position,
  );
  expect(positions).toEqual(positions.toSorted((a, b) => a - b));
});

test("a revoked token's results go even if the token function fails", async () => {
  const page = await open('ada');
  await page.shows('ada', 'members', 'connected');
  page.user = new Error('down');
  await page.revoke('ada');
  await page.shows(undefined, undefined, 'unauthenticated');
  page.user = 'ada';
  await page.shows('ada', 'members', 'connected');
});

test('a private mutation waits for the first token, while public calls go on', async () => {
  const page = await open(null, { waitForConnection: false });
  const added = Promise.all([1, 2].map((id) => page.client.mutate('add', id)));
  await expect(page.client.api.nothing({})).rejects.toMatchObject({ code: 'Unauthenticated' });
  expect(await page.client.api.count({})).toBe(0);
  page.user = 'ada';
  await added;
  expect(await page.authors()).toEqual(['ada', 'ada']);
});

test('setToken ends the mutations that wait for a first token', async () => {
  const page = await open(null);
  const added = page.client.mutate('add', 1).catch(({ code }) => code);
  await page.client.api.nothing({}).catch(() => {});
  await page.client.setToken(null);
  expect(await added).toBe('Closed');
});

async function waitsForItsUser(ttlMs, ...signedOut) {
  const page = await open('ada', { ttlMs });
  await page.client.mutate('nothing', {});
  page.user = new Error('down');
  if (ttlMs === undefined) await page.revoke('ada');
  await eventually(() => page.client.connection.getSnapshot().status).not.toBe('connected');
  const queued = page.client.mutate('add', 1);
  page.user = null;
  await page.shows(...signedOut);
  await page.client.api.nothing({}).catch(() => {});
  const later = page.client.mutate('add', 2);
  page.user = 'bob';
  await page.shows('bob', 'members', 'connected');
  await page.client.mutate('add', 3);
  expect(await page.authors()).toEqual(['bob']);
  page.user = 'ada';
  await page.revoke('bob');
  expect((await queued).position).toBeLessThan((await later).position);
  expect(await page.authors()).toEqual(['ada', 'ada', 'bob']);
}

test.each([
  ['expired', 3000],
  ['revoked', undefined],
])('mutations wait for the user whose token is %s', (_, ttlMs) =>
  waitsForItsUser(ttlMs, 'anonymous', undefined, 'connected'),
);

test('where visitors are refused, mutations wait for the first token', async () => {
  await board.cluster.restart(0, { publicTenants: [] });
  await board.cluster.settled();
  await expect(open(null)).rejects.toMatchObject({ code: 'Unauthenticated' });
  const page = await open(null, { waitForConnection: false });
  const added = page.client.mutate('add', 1);
  await page.shows(undefined, undefined, 'unauthenticated');
  page.user = 'ada';
  expect((await added).ok).toBe(true);
  await page.shows('ada', 'members', 'connected');
  page.user = null;
  await page.revoke('ada');
  await page.shows(undefined, undefined, 'unauthenticated');
  await waitsForItsUser(undefined, undefined, undefined, 'unauthenticated');
});

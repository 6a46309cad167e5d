import { connectFunctions } from '@kimberlite/client/functions';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startBoard } from './board.ts';

const eventually = (read) => expect.poll(read, { timeout: 20_000, interval: 10 });
let board;
beforeAll(async () => void (board = await startBoard()));
afterAll(() => board?.cluster.close());

/** `page.user` decides what the token function does: a name signs in, null signs out, and an error is thrown. */
async function open(user, more) {
  const { token, options } = await board.tenant();
  const page = { user };
  const client = await connectFunctions({
    token: () => (page.user instanceof Error ? Promise.reject(page.user) : page.user && token(page.user)),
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
  return Object.assign(page, { client, revoke, shows: (...wanted) => eventually(shown).toEqual(wanted) });
}

test('a page is a visitor whenever its token function returns null', async () => {
  const page = await open(null);
  for (const user of ['ada', 'bob']) {
    await page.shows('anonymous', undefined, 'connected');
    expect(await page.client.api.count({})).toBe(0);
    await expect(page.client.mutate('nothing', {})).rejects.toMatchObject({ code: 'Unauthenticated' });
    page.user = user;
    await page.shows(user, 'members', 'connected');
    page.user = null;
    await page.revoke(user);
  }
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
});

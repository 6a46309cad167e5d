import { randomInt, seedRandom } from '@kimberlite/base';
import { LiveCall } from '@kimberlite/client';
import { connectFunctions, preload, readPreloaded } from '@kimberlite/client/functions';
import { createHooks } from '@kimberlite/client/react';
import { createCodec } from '@kimberlite/wire';
import { MutationObserver, QueryClient } from '@tanstack/query-core';
import { createElement } from 'react';
import { renderToString } from 'react-dom/server';
import { derived, get } from 'svelte/store';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { platform } from '../../../packages/client/src/transport/platform.ts';
import { range, startBoard } from './board.ts';

const eventually = (read) => expect.poll(read, { timeout: 20_000, interval: 10 });
let board;
/** The sockets of the test's clients. One with `held` keeps its incoming frames there. */
let sockets = [];
let isOffline = false;
/** Makes new connections negotiate protocol version 3, which has no rounds. */
let isOlder = false;
const codec = createCodec();

function withOlderHello(frame) {
  const [first] = codec.decodeClientFrame(frame).value;
  return first.type === 'hello' ? codec.encodeClientFrame([{ ...first, protocolVersion: 3 }]) : frame;
}

beforeAll(async () => {
  board = await startBoard();
  const here = await platform();
  const { dial } = here;
  vi.spyOn(here, 'dial').mockImplementation((endpoint, listener, ca) => {
    if (isOffline) throw new Error('offline');
    const link = { listener, held: null, frames: 0 };
    const onFrame = (frame) => {
      link.frames += 1;
      if (link.held) link.held.push(Uint8Array.from(frame));
      else listener.onFrame(frame);
    };
    link.socket = dial(endpoint, { ...listener, onFrame }, ca);
    sockets.push(link);
    return isOlder ? { ...link.socket, send: (frame) => link.socket.send(withOlderHello(frame)) } : link.socket;
  });
});
afterAll(() => board?.cluster.close());

function goOffline() {
  isOffline = true;
  for (const { socket, listener } of sockets.splice(0)) {
    void socket.close();
    listener.onClose('offline');
  }
}

async function start(ids, user, more) {
  isOffline = isOlder = false;
  sockets = [];
  const tenant = await board.tenant(ids);
  const connect = async (options) => {
    const client = await connectFunctions({ ...tenant.options, ...options });
    onTestFinished(client.close);
    return client;
  };
  const client = await connect({ token: user && (await tenant.token(user)), ...more });
  return { ...tenant, connect, client, api: client.api };
}

/** Once all stores have loaded, records what `show` makes of them at each notification, without repeats. */
async function record(stores, show) {
  const seen = [];
  const note = () => {
    const now = show(...stores.map((store) => store.getSnapshot()));
    if (seen.length === 0 || JSON.stringify(now) !== JSON.stringify(seen.at(-1))) seen.push(now);
  };
  for (const store of stores) store.subscribe(note);
  if (stores.some((store) => store.getSnapshot().status === 'loading'))
    await eventually(() => stores.map((store) => store.getSnapshot().status)).not.toContain('loading');
  seen.length = 0;
  note();
  return seen;
}

const plusOne = { optimistic: (local) => local.update('count', (count) => count + 1) };
/** The token was issued two days ago, for a minute. */
async function expired(token, user) {
  vi.setSystemTime(Date.now() - 2 * 86_400_000);
  return token(user, { ttlMs: 60_000 }).finally(() => vi.useRealTimers());
}
const valueOf = ({ value }) => value;
const idsOf = ({ rows }) => rows.map(({ id }) => id);

async function loadMore(list) {
  const { rows, loadMore } = list.getSnapshot();
  loadMore();
  loadMore();
  await eventually(() => list.getSnapshot().rows.length).toBeGreaterThan(rows.length);
}

describe('an optimistic update', () => {
  test('shows once when the round overtakes the outcome', async () => {
    const { client, api } = await start([], 'ada', { timing: { deadLinkMs: 60_000, silenceMs: 30_000 } });
    await api.nothing();
    const seen = await record([api.count.live()], valueOf);
    const [calls, watches] = [sockets[0], sockets.at(-1)];
    const { frames } = watches;
    const held = (calls.held = []);
    const added = client.mutate('add', 1, plusOne);
    expect(seen).toEqual([0, 1]);
    await eventually(() => watches.frames > frames && held.length > 0).toBe(true);
    calls.held = null;
    for (const frame of held) calls.listener.onFrame(frame);
    await added;
    await api.add(2);
    expect(seen).toEqual([0, 1, 2]);
  });

  test('never steps back in a stream of mutations', async () => {
    const { client, api } = await start([], 'ada');
    const seen = await record([api.count.live()], valueOf);
    const calls = [];
    for (const id of range(0, 60)) {
      calls.push(client.mutate('add', id, plusOne));
      await calls.at(-3);
      await new Promise(setImmediate);
    }
    await Promise.all(calls);
    expect(seen).toEqual(range(0, 61));
  });

  test('is undone after a rejection, an error, and a commit that changes nothing', async () => {
    const { client, api } = await start([1], 'ada');
    const seen = await record([api.count.live()], valueOf);
    expect(await client.mutate('add', -1, plusOne)).toMatchObject({ error: 'Negative' });
    await expect(client.mutate('add', 1, plusOne)).rejects.toMatchObject({ code: 'DuplicateKey' });
    await client.mutate('nothing', {}, plusOne);
    await expect(client.mutate('add', 2, { ...plusOne, unknown: 1 })).rejects.toThrow('not an option');
    expect(seen).toEqual([1, 2, 1, 2, 1, 2, 1]);
    expect(client.connection.getSnapshot().pending).toBe(0);
  });
});

describe('a list', () => {
  test('keeps its last row, also when its pages split', async () => {
    const { client, api, insert } = await start(range(1, 10));
    const list = client.list('feed', {}, { pageSize: 3 });
    const seen = await record([list, api.count.live()], (feed, count) => [idsOf(feed), count.value]);
    await loadMore(list);
    await insert([11]);
    await eventually(() => seen.length).toBe(3);
    await insert(range(12, 300));
    await eventually(() => seen).toEqual([
      [[10, 9, 8], 10],
      [range(10, 6, -1), 10],
      [range(11, 7, -1), 11],
      [range(311, 307, -1), 311],
    ]);
  });

  test('ends early, without a gap, after a flood', async () => {
    const { client, insert } = await start([1]);
    const seen = await record([client.list('feed', {})], (feed) => [idsOf(feed), feed.hasMore]);
    await insert(range(2, 1_999));
    await eventually(() => seen).toEqual([
      [[1], false],
      [range(2_000, 1_050, -1), true],
    ]);
  });

  test('is always the start of a committed state, under random writes and reconnects', async () => {
    const ids = new Set(range(0, 30, 2));
    const { client, table, insert } = await start([...ids], 'ada');
    const text = (list) => list.map((id) => `${id},`).join('');
    const states = [text([...ids].reverse())];
    const list = client.list('feed', {}, { pageSize: 2 });
    const seen = await record([list], (feed) => (feed.status === 'ready' ? text(idsOf(feed)) : feed.status));
    const random = seedRandom(7);
    for (const step of range(1, 80)) {
      const id = randomInt(random, 20, 70);
      if (ids.delete(id)) await table.delete({ id });
      else await insert([id]).then(() => ids.add(id));
      states.push(text([...ids].sort((a, b) => b - a)));
      if (step % 4 === 0) list.getSnapshot().loadMore();
      if (step % 25 === 0) goOffline();
      isOffline = false;
      if (step % 3 === 0) await client.api.nothing();
    }
    while (list.getSnapshot().hasMore) await loadMore(list);
    await eventually(() => seen.at(-1)).toBe(states.at(-1));
    expect(seen.filter((shown) => !states.some((state) => state.startsWith(shown)))).toEqual([]);
  });

  test('pages through a search', async () => {
    const { client, table } = await start(range(1, 5));
    const list = client.list('found', {}, { pageSize: 2 });
    const seen = await record([list], idsOf);
    await loadMore(list);
    await table.insert({ id: 6, by: 'admin admin' });
    const expected = idsOf(await table.query({ search: { index: 'words', text: 'admin' } }));
    while (list.getSnapshot().hasMore) await loadMore(list);
    await eventually(() => seen.at(-1)).toEqual(expected);
  });

  test('tells equal rows apart', async () => {
    const { client, insert } = await start(range(1, 7));
    const list = client.list('authors', {}, { pageSize: 3 });
    const seen = await record([list], ({ rows }) => rows.length);
    await loadMore(list);
    await insert([8]);
    await eventually(() => seen).toEqual([3, 6, 7]);
  });

  test('keeps its length when signing in changes its condition', async () => {
    const { client, table, token } = await start(range(1, 8));
    await table.insert({ id: 9, by: 'ada' });
    const list = client.list('others', {}, { pageSize: 2 });
    const seen = await record([list], idsOf);
    await loadMore(list);
    await client.setToken(await token('ada'));
    await eventually(() => seen).toEqual([
      [9, 8],
      [9, 8, 7, 6],
      [8, 7, 6, 5],
    ]);
    expect(
      board.cluster.log.filter((line) => line.level !== 'info' && JSON.stringify(line).includes('cursor')),
    ).toEqual([]);
  });

  test.each([
    ['count', 2, 'paginate'],
    ['feed', 0, 'page.size'],
    ['restless', 2, 'PageOutdated'],
  ])('of %s with pages of %i fails', async (name, pageSize, text) => {
    const { client } = await start(range(1, 5));
    const seen = await record([client.list(name, {}, { pageSize })], ({ error }) => error?.message ?? '');
    await eventually(() => seen.at(-1)).toContain(text);
  });
});

describe('a new token', () => {
  test('switches all queries at once, and hides a user’s results immediately', async () => {
    const { client, api, token } = await start();
    const stores = [api.me.live(1), api.me.live(2), api.members.live()];
    const seen = await record(stores, (...all) => all.map(({ value, status }) => value?.id ?? value ?? status).join());
    const blank = 'loading,loading,loading';
    await client.setToken(await token('ada'));
    await client.setToken(await token('ada', { ttlMs: 99_000 }));
    const switched = client.setToken(() => token('bob'));
    expect(seen.at(-1)).toBe(blank);
    expect((await api.me()).id).toBe('bob');
    await switched;
    await client.setToken(null);
    const visitor = 'anonymous,anonymous,failed';
    await eventually(() => seen).toEqual([visitor, 'ada,ada,members', blank, 'bob,bob,members', blank, visitor]);
  });

  test('with keepResults, hides the results unless the function names the same user', async () => {
    const { connect, token } = await start();
    let user = 'ada';
    const current = () => (user === 'unknown' ? Promise.reject(new Error('offline')) : token(user));
    const { api, setToken } = await connect({ token: current, keepResults: true });
    const seen = await record([api.me.live()], ({ value }) => value?.id ?? 'hidden');
    await Promise.all([setToken(current), setToken(current)]);
    expect(seen).toEqual(['ada']);
    for (user of ['bob', 'unknown']) await setToken(current);
    await eventually(() => seen).toEqual(['ada', 'hidden', 'bob', 'hidden']);
  });

  test('leaves queued calls with their user, and in order', async () => {
    const { client, api, token, table } = await start();
    let user = 'ada';
    const current = vi.fn(() => token(user));
    await client.setToken(current);
    await api.nothing();
    goOffline();
    const calls = [api.add(1)];
    void client.setToken(await token('ada'));
    calls.push(api.add(2));
    user = 'bob';
    void client.setToken(current);
    calls.push(api.add(3));
    isOffline = false;
    const [first, second] = await Promise.all(calls);
    expect(first.position).toBeLessThan(second.position);
    expect((await table.query()).rows.map(({ by }) => by)).toEqual(['ada', 'ada', 'bob']);
  });

  test('from a function that changes its user switches too', async () => {
    const { connect, token } = await start();
    let user = 'ada';
    const { api, mutate } = await connect({ token: () => token(user, { ttlMs: 3_000 }) });
    await mutate('nothing', {});
    const seen = await record([api.me.live()], ({ value, status }) => value?.id ?? status);
    user = 'bob';
    await eventually(() => seen).toEqual(['ada', 'loading', 'bob']);
  });

  test('of the same user sends the calls that an expired one has left waiting', async () => {
    const { client, token, table } = await start();
    goOffline();
    void client.setToken(await expired(token, 'ada'));
    const calls = Promise.allSettled([client.mutate('add', 1), client.mutate('add', 2)]);
    isOffline = false;
    await eventually(() => client.connection.getSnapshot().status).toBe('unauthenticated');
    await expect(client.api.nothing()).rejects.toMatchObject({ code: 'Unauthenticated' });
    await client.setToken(await token('bob'));
    await client.mutate('add', 3);
    expect(client.connection.getSnapshot().pending).toBe(2);
    await client.setToken(await token('ada'));
    const [first, second] = await calls;
    expect(first.value.position).toBeLessThan(second.value.position);
    expect((await table.query()).rows.map(({ by }) => by)).toEqual(['ada', 'ada', 'bob']);
    await client.setToken('nonsense');
    await expect(client.mutate('add', 4)).rejects.toMatchObject({ code: 'Unauthenticated' });
  });

  test('reaches the calls from before a token function of the same user', async () => {
    const { client, token } = await start();
    const old = await expired(token, 'ada');
    const stale = vi.fn(() => old);
    const calls = [old, stale].map((given, id) => {
      void client.setToken(given);
      return client.mutate('add', id);
    });
    const ended = Promise.allSettled(calls);
    await eventually(() => stale.mock.calls.length).toBeGreaterThan(0);
    await client.setToken(await token('ada'));
    const [first, second] = await ended;
    expect(first.value.position).toBeLessThan(second.value.position);
  });

  test('that arrives after the client has closed starts no other login', async () => {
    const { client, token } = await start();
    const tokens = [await expired(token, 'ada')];
    const bob = await token('bob');
    const next = vi.fn(() => tokens.pop() ?? client.close().then(() => bob));
    void client.setToken(next);
    await expect(client.api.nothing()).rejects.toMatchObject({ code: 'Closed' });
    await client.close();
    await new Promise((resolve) => setTimeout(resolve, 200));
    expect(next).toHaveBeenCalledTimes(2);
  });

  test('that is invalid shows, and the next one recovers', async () => {
    const { client, api, token } = await start([], 'ada');
    const seen = await record([api.me.live()], ({ value, error }) => value?.id ?? error?.code);
    expect(() => client.setToken(7)).toThrow(TypeError);
    await client.setToken('nonsense');
    expect(client.connection.getSnapshot().status).toBe('unauthenticated');
    await client.setToken(await token('ada'));
    await eventually(() => seen).toEqual(['ada', undefined, 'Unauthenticated', undefined, 'ada']);
  });
});

describe('a program that only uses api', () => {
  test('has a default timeout in a browser', async () => {
    const here = await platform();
    here.origin = 'https://example.com';
    const { api } = await start([], 'ada').finally(() => (here.origin = null));
    goOffline();
    let code;
    api.nothing().catch((error) => (code = error.code));
    const now = performance.now.bind(performance);
    performance.now = () => now() + 31_000;
    await expect.poll(() => code, { timeout: 5_000 }).toBe('Timeout');
  });

  test('learns that its token function fails, also without a timeout', async () => {
    const token = () => Promise.reject(new Error('no session'));
    const { api } = await start([], undefined, { token, timeoutMs: Infinity, waitForConnection: false });
    const signal = AbortSignal.timeout(5_000);
    await expect(api.nothing({}, { signal })).rejects.toMatchObject({ code: 'Unauthenticated' });
  });

  test('continues with the next token, whichever user it names', async () => {
    const { connect, token } = await start();
    const tokens = [await expired(token, 'ada')];
    const { api } = await connect({ token: () => tokens.pop() ?? token('bob'), waitForConnection: false });
    expect((await api.me()).id).toBe('bob');
  });

  test('may modify the result of a live query', async () => {
    const { client, api } = await start([], 'ada');
    const stores = [api.me.live(), api.me.live(), client.live('me'), client.live('me', {})];
    await record(stores, valueOf);
    const [first, second, third, fourth] = stores.map((store) => store.getSnapshot());
    first.value.count = 1;
    expect(second.value.count).toBe(0);
    expect(third).toBe(fourth);
    await api.add(1);
    expect(stores[0].getSnapshot().position).toBeGreaterThan(first.position);
  });

  test('keeps the last result between subscribers, until the user changes', async () => {
    const { client, api } = await start([], 'ada');
    const stores = [api.me.live(1), api.me.live(2)];
    const ids = () => stores.map((store) => store.getSnapshot().value?.id);
    for (const store of stores) for await (const { id } of store) if (id === 'ada') break;
    stores[1].subscribe(() => {});
    expect(ids()).toEqual(['ada', 'ada']);
    void client.setToken(null);
    expect(ids()).toEqual([undefined, undefined]);
  });

  test('can construct a live call', async () => {
    const live = new LiveCall(async (publish) => publish({ json: '7', position: 1 }), undefined);
    expect(await record([live], valueOf)).toEqual([7]);
  });
});

test('mutations outlast ten minutes offline and a failing token function, in order', async () => {
  const { connect, token } = await start();
  goOffline();
  const fetchToken = vi.fn(() => (isOffline ? Promise.reject(new Error('offline')) : token('ada')));
  const client = await connect({ token: fetchToken, waitForConnection: false });
  const seen = await record([client.connection], ({ status }) => status);
  const calls = range(1, 50).map((id) => client.mutate('add', id));
  const now = performance.now.bind(performance);
  // The clock must not go back, so it stays ahead.
  performance.now = () => now() + 600_000;
  await eventually(() => fetchToken.mock.calls.length).toBeGreaterThan(2);
  expect(client.connection.getSnapshot()).toEqual({ status: 'offline', pending: 50 });
  isOffline = false;
  const positions = (await Promise.all(calls)).map(({ position }) => position);
  expect(positions).toEqual(positions.toSorted((a, b) => a - b));
  await eventually(() => seen.at(-1)).toBe('connected');
  await client.close();
  await eventually(() => seen).toEqual(['connecting', 'offline', 'connected', 'closed']);
});

test('a node without rounds still delivers results and errors, until the client closes', async () => {
  const { client, api, insert } = await start([], 'ada');
  isOlder = true;
  const seen = await record([api.count.live(), api.echo.live(null)], (count, echo) => [
    count.error?.code ?? count.value,
    echo.error?.code,
  ]);
  // More results than a watch has credit for.
  for (const id of range(1, 18)) {
    await insert([id]);
    await eventually(() => seen.at(-1)).toEqual([id, 'FunctionRejected']);
  }
  await client.close();
  await eventually(() => seen.at(-1)[0]).toBe('Closed');
});

describe('a query that may lag', () => {
  const mayLag = { mayLag: true };

  test('holds back no mutation, and shows no optimistic update', async () => {
    const { client, api } = await start([7], 'ada', { timing: { deadLinkMs: 60_000, silenceMs: 30_000 } });
    await api.nothing();
    const stores = [client.live('count', {}, mayLag), api.count.live({}, mayLag), client.list('feed', {}, mayLag)];
    const seen = await record(stores, (shared, own, list) => [shared.value, own.value, list.rows.length]);
    const watches = sockets.at(-1);
    const held = (watches.held = []);
    await client.mutate('add', 8, plusOne);
    expect(seen).toEqual([[1, 1, 1]]);
    watches.held = null;
    for (const frame of held) watches.listener.onFrame(frame);
    await eventually(() => seen).toEqual([1, 2].map((count) => [count, count, count]));
  });

  test('is what the hooks ask for with that option', () => {
    const { Provider, useQuery, useList } = createHooks();
    const client = { live: vi.fn(), list: vi.fn() };
    const Report = () => [useQuery('count', {}, mayLag).status, useList('feed', {}, mayLag).status];
    renderToString(createElement(Provider, { client }, createElement(Report)));
    expect([...client.live.mock.calls, ...client.list.mock.calls]).toEqual([
      ['count', {}, mayLag],
      ['feed', {}, mayLag],
    ]);
  });

  test('shows its preloaded result, apart from the others, and not to the next user', async () => {
    const { client, token } = await start([7], 'ada');
    const list = { pageSize: 5, ...mayLag };
    client.hydrate(await preload(client, [['me', {}, mayLag], ['feed', {}, list], ['count']]));
    const stores = [
      client.live('me', {}, mayLag),
      client.list('feed', {}, list),
      client.live('count'),
      client.live('me'),
    ];
    const statuses = () => stores.map((store) => store.getSnapshot().status);
    expect(statuses()).toEqual(['ready', 'ready', 'ready', 'loading']);
    const seen = await record(stores.slice(0, 1), ({ value }) => value?.id);
    await client.setToken(await token('bob'));
    await eventually(() => seen).toEqual(['ada', undefined, 'bob']);
  });
});

describe('preload', () => {
  test('reads one state while others write', async () => {
    const { client, insert } = await start();
    for (const id of range(1, 10)) {
      const [, text] = await Promise.all([insert([id]), preload(client, [['count'], ['me'], ['feed', {}, {}]])]);
      const { query, list } = readPreloaded(text);
      expect([query('me').value.count, list('feed', {}).rows.length]).toEqual([
        query('count').value,
        query('count').value,
      ]);
    }
  });

  test('keeps values, and is safe in a script element', async () => {
    const { client } = await start();
    const input = { text: '</script><!--', at: new Date(5), big: 1n };
    const text = await preload(client, [['echo', input]]);
    expect(text).not.toContain('<');
    expect(readPreloaded(text).query('echo', { big: 1n, ...input }).value).toEqual(input);
  });

  test('authorizes each query', async () => {
    const { client, token } = await start();
    const codes = async (token, ...names) => {
      const { query } = readPreloaded(
        await preload(
          client,
          names.map((name) => [name]),
          { token },
        ),
      );
      return names.map((name) => query(name).error?.code ?? 'ok').join();
    };
    expect(await codes(undefined, 'count', 'members', 'echo')).toBe('ok,Unauthenticated,FunctionRejected');
    expect(await codes(await token('ada'), 'members', 'hidden', 'nothing', '_batch')).toBe(
      'ok,PermissionDenied,FunctionNotFound,FunctionNotFound',
    );
    expect(await codes(await token('ada', { tables: ['count'] }), 'count', 'members')).toBe('ok,PermissionDenied');
    await expect(codes(undefined, ...Array(65).fill('count'))).rejects.toThrow('at most 64');
  });

  test('shows after a navigation, except in a query that is already live', async () => {
    const { client, api } = await start([1], 'ada');
    const text = await preload(client, [['count'], ['feed', {}, { pageSize: 5 }]]);
    await api.add(2);
    const counts = await record([client.live('count')], valueOf);
    client.hydrate(text);
    const feed = client.list('feed', {}, { pageSize: 5 });
    expect(idsOf(feed.getSnapshot())).toEqual([1]);
    const lengths = await record([feed], ({ rows }) => rows.length);
    await eventually(() => lengths).toEqual([1, 2]);
    expect(counts).toEqual([2]);
  });

  test('is not shown to another user', async () => {
    const { client, connect, token } = await start([], 'ada');
    const text = await preload(client, [['me']]);
    for (const [user, shown] of [['ada', 'ada'], ['bob'], []]) {
      const other = await connect({ token: user && (await token(user)) });
      other.hydrate(text);
      expect(other.live('me').getSnapshot().value?.id).toBe(shown);
    }
  });
});

describe('other libraries', () => {
  test('Svelte follows every kind of store, and a plain listener gets no early call or argument', async () => {
    const { client, api } = await start([], 'ada');
    const stores = [api.count.live(), client.live('count'), client.list('feed', {}), client.connection];
    const plain = vi.fn();
    for (const store of stores) store.subscribe(plain);
    expect(plain).not.toHaveBeenCalled();
    const all = derived(stores, ([own, shared, list, { status }]) => [own.value, shared.value, idsOf(list), status]);
    onTestFinished(all.subscribe(() => {}));
    expect(get(all)).toEqual([undefined, undefined, [], expect.stringMatching(/^connect/)]);
    await api.add(7);
    await eventually(() => get(all)).toEqual([1, 1, [7], 'connected']);
    expect(plain).toHaveBeenLastCalledWith();
  });

  test('TanStack Query takes a function as its mutationFn', async () => {
    const { api } = await start([], 'ada');
    const add = new MutationObserver(new QueryClient(), { mutationFn: api.add, mutationKey: ['add'] });
    for (const id of [1, 2]) expect(await add.mutate(id)).toMatchObject({ ok: true });
    expect(await api.count()).toBe(2);
  });
});

import crypto, { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectMachine } from '@kimberlite/client/machine';
import { type AnyMachine, broadcast, defineMachine, setTimer, z } from '@kimberlite/machine';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startDatabase, type TestMachine, type TestNodeOptions } from '../src/index.ts';

const hourMs = 3_600_000;

const impure = {
  now: () => Date.now(),
  date: () => new Date(),
  random: () => Math.random(),
  performance: () => performance.now(),
  uuid: () => randomUUID(),
  webUuid: () => globalThis.crypto.randomUUID(),
  key: () => crypto.generateKeySync('aes', { length: 128 }),
  formatted: () => new Intl.DateTimeFormat('en').format(),
  timeout: () => setTimeout(() => {}),
};

const counter = defineMachine({
  name: 'counter',
  version: 1,
  initial: () => ({ count: 0, ticks: [] as number[] }),
  commands: {
    add: z.object({ by: z.int() }),
    tick: z.object({}),
    reset: z.object({}),
    who: z.object({}),
    misuse: z.object({ what: z.string() }),
  },
  access: { reset: 'admin' },
  apply: {
    add(state, { by }) {
      const count = state.count + by;
      if (count < 0) return { error: 'Negative' };
      return { state: { ...state, count }, result: count, effects: [broadcast('counts', count)] };
    },
    tick: (state, _command, { timestamp }) => ({
      state: { ...state, ticks: [...state.ticks, timestamp] },
      effects: [setTimer('tick', { afterMs: hourMs }, { type: 'tick' })],
    }),
    reset: (state) => ({ state: { ...state, count: 0 } }),
    who: (state, _command, { caller }) => ({ state, result: caller?.id }),
    misuse: (state, { what }) => ({ state, result: String(impure[what as keyof typeof impure]()) }),
  },
  queries: { state: (state) => state, me: (_state, _input, { caller }) => caller.id },
});

async function start<M extends AnyMachine>(machine: M, options: TestNodeOptions = {}): Promise<TestMachine<M>> {
  const client = await startDatabase({ machine, ...options });
  onTestFinished(() => client.close());
  return client;
}

test('a machine serves its client and others, and stops with it', async () => {
  const client = await start(counter);
  const counts = client.subscribe('counts')[Symbol.asyncIterator]();
  expect(await client.call('add', { by: 2 })).toMatchObject({ ok: true, result: 2 });
  expect(await client.call('add', { by: -3 })).toMatchObject({ ok: false, error: 'Negative' });
  expect((await counts.next()).value).toMatchObject({ message: 2 });
  const options = { machine: 'counter', endpoints: [client.endpoint], connectTimeoutMs: 100 } as const;
  const other = await connectMachine<typeof counter>({ ...options, connectTimeoutMs: 30_000 });
  expect((await other.query('state')).value.count).toBe(2);
  await other.close();
  await client[Symbol.asyncDispose]();
  await expect(connectMachine(options)).rejects.toThrow('ECONNREFUSED');
  await expect(client.advanceTime(1)).rejects.toThrow('closed');
});

test('queries and commands see the same caller, whose role is enforced', async () => {
  const client = await start(counter);
  const ada = await client.connectAs({ subject: 'adà', role: 'write' });
  const nameless = await client.connectAs({ role: 'write' });
  expect(ada.id).toBe('adà');
  for (const each of [client, ada, nameless]) {
    expect((await each.query('me')).value).toBe(each.id);
    expect(await each.call('who', {})).toMatchObject({ result: each.id });
  }
  await expect(ada.call('reset', {})).rejects.toMatchObject({ code: 'PermissionDenied' });
  await client.close();
  await expect(ada.query('me')).rejects.toMatchObject({ code: 'Closed' });
});

test('advanceTime fires each timer at its deadline, and subscriptions continue', async () => {
  const errors: string[] = [];
  const client = await start(counter, { onLog: (level, message) => level === 'error' && errors.push(message) });
  const counts = client.subscribe('counts')[Symbol.asyncIterator]();
  const { timestamp } = await client.call('tick', {});
  const hours = async () =>
    (await client.query('state')).value.ticks.map((tick) => Math.floor((tick - timestamp) / 1000 / hourMs));
  await client.advanceTime(hourMs / 2);
  expect(await hours()).toEqual([0]);
  await Promise.all([client.advanceTime(hourMs), client.advanceTime(2 * hourMs)]);
  expect(await hours()).toEqual([0, 1, 2, 3]);
  await client.call('add', { by: 1 });
  expect((await counts.next()).value).toMatchObject({ message: 1 });
  expect(errors).toEqual([]);
  for (const ms of [-1, Number.NaN, Number.POSITIVE_INFINITY, '5'])
    await expect(client.advanceTime(ms as number)).rejects.toThrow('pass milliseconds');
});

test('the purity guard rejects commands, and leaves the globals and mocks of the test alone', async () => {
  const printed = vi.spyOn(console, 'error').mockImplementation(() => {});
  const globals = () => [
    [Date, Date.now, Date.prototype.constructor, Math.random, setTimeout, fetch, process.hrtime, process.hrtime.bigint],
    [randomUUID, crypto.randomBytes, Object.getOwnPropertyNames(performance), process.listeners('unhandledRejection')],
  ];
  const before = globals().flat();
  const client = await start(counter);
  const random = vi.spyOn(Math, 'random').mockReturnValue(0.5);
  onTestFinished(() => void vi.restoreAllMocks());
  for (const what of Object.keys(impure)) {
    const expected = { code: 'StateTransitionFailed', message: expect.stringContaining('is not deterministic') };
    await expect(client.call('misuse', { what }), what).rejects.toMatchObject(expected);
  }
  expect(Math.random).toBe(random);
  random.mockRestore();
  expect(globals().flat()).toEqual(before);
  expect(printed.mock.calls[0]?.[0]).toMatch(/Date\.now\(\) is not deterministic.*machine\.test\.ts:\d+/s);
});

test('a directory keeps the state for the next version, and refuses an edit of the past', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-testing-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const first = await start(counter, { directory });
  await first.call('add', { by: 2 });
  await first.close();

  await expect(startDatabase({ directory })).rejects.toThrow('holds machine "counter"');
  const edited = defineMachine({ ...counter, apply: (state) => ({ state }) });
  await expect(startDatabase({ machine: edited, directory })).rejects.toThrow('would change the past');
  const broken = (): never => {
    throw new Error('no such field');
  };
  const failing = defineMachine({ ...counter, version: 2, upgrade: { from: counter, migrate: broken } });
  await expect(startDatabase({ machine: failing, directory, onLog: () => {} })).rejects.toThrow('no such field');
  const migrate = (old: ReturnType<typeof counter.initial>) => ({ ...old, count: old.count * 10 });
  const next = await start(defineMachine({ ...counter, version: 2, upgrade: { from: counter, migrate } }), {
    directory,
  });
  expect([await next.version(), (await next.query('state')).value.count]).toEqual([2, 20]);
});

test.each([
  ['a path', { machine: './counter.ts' }, "machine must be the module's default export"],
  ['null', { machine: null }, 'invalid machine'],
  ['a bad version', { machine: { ...counter, version: 0 } }, 'version must be'],
  ['an impure initial', { machine: { ...counter, initial: impure.now } }, 'initial fails in version 1'],
  ['functions too', { machine: counter, functions: {} }, 'pass either machine or functions'],
  ['an option for tables', { machine: counter, ints: 'bigint' }, 'pass either machine or ints'],
])('%s is refused', async (_, options, message) => {
  await expect(startDatabase(options as never)).rejects.toThrow(message);
});

import { defineFunctions, defineTable, mutation, query, reject, z } from '@kimberlite/functions';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startDatabase, type TestDatabaseOptions, type TestUser } from '../src/index.ts';

const dayMs = 86_400_000;
const holds = defineTable('holds', { columns: { seat: 'int', holder: 'text' }, primaryKey: ['seat'] });
const seatInput = z.object({ seat: z.int() });

const app = defineFunctions({
  hold: mutation(seatInput, ({ tx, caller }, { seat }) => {
    if (tx.table(holds).get({ seat }) !== null) return reject('Taken');
    tx.table(holds).insert({ seat, holder: caller.id });
    tx.schedule(`release:${seat}`, { afterMs: dayMs }, 'release', { seat });
    return seat;
  }),
  release: mutation(seatInput, ({ tx }, { seat }) => void tx.table(holds).delete({ seat }), { role: 'timer' }),
  mine: query(z.object({}), ({ tx, caller }) => tx.table(holds).query({ where: { holder: caller.id } }).rows),
  me: query(z.object({}), ({ caller }) => caller),
  copy: mutation(z.object({}), ({ tx }) => void tx.table(holds).insert(tx.table(holds).query().rows[0])),
  clear: mutation(z.object({}), () => {}, { role: 'admin' }),
  exit: mutation(z.object({}), () => void process.abort()),
  broken: mutation(z.object({}), () => {
    throw new Error('no seats configured');
  }),
});

async function start(options: TestDatabaseOptions = {}) {
  const db = await startDatabase({ functions: app, ...options });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'cinema' });
  await db.tenant(1).migrate([holds]);
  const apiOf = async (user: TestUser) => (await db.connectAs(user)).tenant(1).functions<typeof app>();
  return { db, api: db.tenant(1).functions<typeof app>(), apiOf };
}

test('a token with the call role learns the code of a rejected write, and nothing of the row', async () => {
  const { api, apiOf } = await start();
  await api.hold({ seat: 7_654_321 });
  const ada = await apiOf({ subject: 'ada', role: 'call' });
  const shown = (error) => [error.code, JSON.stringify([error.message, error.details]).includes('7654321')];
  expect(await api.copy().catch(shown)).toEqual(['DuplicateKey', true]);
  for (const options of [{}, { idempotencyKey: 'k' }, { idempotencyKey: 'k' }])
    expect(await ada.copy({}, options).catch(shown)).toEqual(['DuplicateKey', false]);
});

test('each user calls under its own subject, role and limits', async () => {
  const { db, api, apiOf } = await start();
  const [ada, bob] = [await apiOf({ subject: 'ada', role: 'call' }), await apiOf({ subject: 'bob', role: 'admin' })];
  expect(await Promise.all([api.me(), ada.me(), bob.me()])).toMatchObject([
    { id: 'anonymous', role: 'admin' },
    { id: 'ada', role: 'call' },
    { id: 'bob', role: 'admin' },
  ]);
  expect(await ada.hold({ seat: 1 })).toMatchObject({ ok: true, result: 1 });
  expect(await bob.hold({ seat: 1 })).toMatchObject({ ok: false, error: 'Taken' });
  expect([await ada.mine(), await bob.mine()]).toEqual([[{ seat: 1, holder: 'ada' }], []]);

  const denied = { code: 'PermissionDenied' };
  await expect(ada.clear()).rejects.toMatchObject(denied);
  expect(await bob.clear()).toMatchObject({ ok: true });
  const browser = await db.connectAs({ subject: 'ada', role: 'call' });
  await expect(browser.tenant(1).table(holds).query()).rejects.toMatchObject(denied);
  await expect((await apiOf({ role: 'admin', tenantId: 2 })).me()).rejects.toMatchObject(denied);
  await expect(db.connectAs({ id: 'ada', role: 'call' } as TestUser)).rejects.toThrow('pass { subject, role }');
  await expect(db.connectAs({ subject: 'ada' } as TestUser)).rejects.toThrow('role');
});

test('advanceTime runs the mutations of due timers, and live queries follow', async () => {
  const { db, apiOf } = await start();
  const ada = await apiOf({ subject: 'ada', role: 'call' });
  await ada.hold({ seat: 1 });
  await db.advanceTime(dayMs / 2);
  await ada.hold({ seat: 2 });
  const live = ada.mine.live({})[Symbol.asyncIterator]();
  expect((await live.next()).value).toHaveLength(2);
  await db.advanceTime(dayMs / 2);
  expect(await ada.mine()).toEqual([{ seat: 2, holder: 'ada' }]);
  expect((await live.next()).value).toHaveLength(1);
  await db.advanceTime(365 * dayMs);
  expect(await ada.mine()).toEqual([]);
  expect(await ada.hold({ seat: 1 })).toMatchObject({ ok: true });
});

test("a handler's failure is printed with its source line, unless onLog receives it", async () => {
  const printed = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => printed.mockRestore());
  const { db, api } = await start();
  const failure = { code: 'FunctionFailed', message: expect.stringContaining('no seats configured') };
  await expect(api.broken()).rejects.toMatchObject(failure);
  await db.tenant(1).schedule('later', { afterMs: dayMs }, 'broken', {});
  await db.advanceTime(dayMs);
  const line = [expect.stringMatching(/"broken" failed: no seats configured\n +at .*functions\.test\.ts:\d+/)];
  expect(printed.mock.calls).toEqual([line, line]);

  const onLog = vi.fn();
  await expect((await start({ onLog })).api.broken()).rejects.toMatchObject(failure);
  expect(onLog).toHaveBeenCalledWith('warn', expect.anything(), expect.objectContaining({ function: 'broken' }));
  expect(printed).toHaveBeenCalledTimes(2);
});

test.each([
  ['a path', './app.ts', "functions must be the module's default export"],
  ['a whole module', await import('node:os'), "functions must be the module's default export"],
  ['null', null, 'expected an object of functions'],
  ['a plain function', { hold: () => {} }, 'function "hold" is invalid'],
])('%s is refused', async (_, functions, message) => {
  await expect(startDatabase({ functions } as TestDatabaseOptions)).rejects.toThrow(message);
});

test("a handler cannot end the test's process, which keeps its own methods and listeners", async () => {
  const members = () => [process.abort, process.on, Array.from, ...process.listeners('uncaughtException')];
  const before = members();
  const db = await startDatabase({ functions: app, onLog: () => {} });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'cinema' });
  const expected = { code: 'FunctionFailed', message: expect.stringContaining('process.abort() would end the node') };
  await expect(db.tenant(1).functions<typeof app>().exit({})).rejects.toMatchObject(expected);
  expect(members()).toEqual(before);
});

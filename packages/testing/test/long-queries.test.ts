import { connect } from '@kimberlite/client';
import { QueryRun } from '@kimberlite/kernel';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startDatabase } from '../src/index.ts';

let db;
let client;
/** No query ends until the mock is restored. */
let advance;

beforeEach(async () => {
  db = await startDatabase();
  await db.createTenant({ tenantId: 1, name: 't' });
  await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
  client = await connect({ endpoints: [db.endpoint] });
  advance = vi.spyOn(QueryRun.prototype, 'advance').mockReturnValue(undefined);
  return () => Promise.all([client.close(), db.close()]);
});
afterEach(() => vi.restoreAllMocks());

const patient = { timeout: 20_000, interval: 50 };
const untilStarted = () => vi.waitFor(() => expect(advance).toHaveBeenCalled(), patient);
const untilStopped = () =>
  vi.waitFor(async () => {
    advance.mockClear();
    await db.tenant(1).table('t').upsert({ id: 1 });
    expect(advance.mock.calls).toHaveLength(0);
  }, patient);

test('an aborted query stops on the node, and the client goes on', async () => {
  const abort = new AbortController();
  const asked = client.tenant(1).table('t').query({}, { signal: abort.signal });
  await untilStarted();
  abort.abort();
  await expect(asked).rejects.toMatchObject({ code: 'Aborted' });
  await untilStopped();
  advance.mockRestore();
  expect(await client.tenant(1).table('t').get({ id: 1 })).toEqual({ id: 1 });
});

test('a query stops when its client disconnects', async () => {
  const asked = client
    .tenant(1)
    .table('t')
    .query()
    .catch(({ code }) => code);
  await untilStarted();
  await client.close();
  expect(await asked).toBe('Closed');
  await untilStopped();
});

test('a query that outlasts resends runs once and sees no later write', async () => {
  const asked = client.tenant(1).table('t').query();
  await untilStarted();
  await db.tenant(1).table('t').insert({ id: 1 });
  const runs = new Set();
  advance.mockImplementation(function () {
    runs.add(this);
    advance.mockClear();
  });
  await new Promise((resolve) => setTimeout(resolve, 1_500));
  advance.mockRestore();
  expect([(await asked).rows, runs.size]).toEqual([[], 1]);
});

import { setTimeout as after } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { connect, type Database, KimberliteError } from '../src/index.ts';
import { OneNodeServer } from './one-node-server.ts';

// The server executes calls, but its replies are lost.

let server: OneNodeServer;
let db: Database;
beforeEach(async () => {
  server = await OneNodeServer.start(await freePort());
  db = await connect({ endpoints: [server.endpoint] });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
});
afterEach(async () => {
  await db.close();
  await server.stop();
});

it('a watch starts before a later write, even if its first query is resent', async () => {
  const table = db.tenant(1).table('t');
  server.losesAnswers = true;
  const watch = table.watch();
  const reading = (async () => {
    for await (const change of watch) return change;
    return undefined;
  })();
  const written = table.insert({ id: 1 });
  await after(100);
  server.losesAnswers = false;
  const { position } = await written;
  await vi.waitFor(() => expect(server.watchedFrom).toHaveLength(1), 5_000);
  expect(server.watchedFrom[0]).toBeLessThan(position);
  await db.close();
  await reading;
});

it('a lock whose renewals go unanswered is lost and then released', async () => {
  const other = await connect({ endpoints: [server.endpoint] });
  const lock = await db.tenant(1).lock('a', { ttlMs: 1_200 });
  server.losesAnswers = true;
  await new Promise((resolve) => lock.lost.addEventListener('abort', resolve));
  server.losesAnswers = false;
  const next = await other.tenant(1).lock('a', { timeoutMs: 10_000 });
  expect(next.token).toBeGreaterThan(lock.token);
  await next.release();
  await other.close();
});

// Aborting the first calls frees capacity, which must not send the queued ones before they are aborted too.
it('aborting thousands of writes with one signal sends none of the queued ones', async () => {
  server.losesAnswers = true;
  const given = new AbortController();
  const { signal } = given;
  const writes = Array.from({ length: 6_000 }, (_, id) => db.tenant(1).table('t').insert({ id }, { signal }));
  const fates = Promise.allSettled(writes);
  await after(300);
  const { requests } = server;
  given.abort();
  const waited = (await fates).filter(
    (fate) =>
      fate.status === 'rejected' && fate.reason instanceof KimberliteError && fate.reason.outcome === 'not-applied',
  );
  await after(300);
  expect(waited.length).toBeGreaterThan(0);
  expect(server.requests).toBe(requests);
});

it.each([undefined, 0])("a watch from %s starts after an outage that exceeds the client's timeout", async (from) => {
  const hasty = await connect({ endpoints: [server.endpoint], timeoutMs: 100 });
  server.losesAnswers = true;
  const watch = hasty
    .tenant(1)
    .table('t')
    .watch(from === undefined ? {} : { from });
  const ended = watch[Symbol.asyncIterator]().next();
  const failed = ended.then(
    () => null,
    (error: unknown) => error,
  );
  await after(500);
  server.losesAnswers = false;
  const begun = vi.waitFor(() => expect(server.watchedFrom).toHaveLength(1), 5_000);
  expect(await Promise.race([failed, begun.then(() => 'begun')])).toBe('begun');
  await hasty.close();
});

it("a lock whose acquisition timed out is released after an outage that exceeds the client's timeout", async () => {
  const hasty = await connect({ endpoints: [server.endpoint], timeoutMs: 100 });
  await (await hasty.tenant(1).lock('a')).release();
  server.losesAnswers = true;
  const taking = hasty.tenant(1).lock('a', { timeoutMs: 300, ttlMs: 3_600_000 });
  await after(150);
  server.mute = true;
  await expect(taking).rejects.toMatchObject({ outcome: 'unknown' });
  await after(500);
  Object.assign(server, { mute: false, losesAnswers: false });
  await (await db.tenant(1).lock('a', { timeoutMs: 5_000 })).release();
  await hasty.close();
});

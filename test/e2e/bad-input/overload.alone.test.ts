import { readFileSync } from 'node:fs';
import { connect, type Database, KimberliteError } from '@kimberlite/client';
import { waitFor } from '@kimberlite/drill';
import { budgetBytesDefault } from '@kimberlite/kernel';
import { encodeCommands } from '@kimberlite/wire';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { question, RawClient, request } from '../../support/raw-client.ts';

// Overload from unread replies, floods of requests and rows beyond the budget. Each is refused with a reason, memory
// stays bounded, and well-behaved clients are still served.

let cluster: TestCluster;
let db: Database;
const tenantId = 1;
/** The growth allowed to a node: full queues, and garbage that is not yet collected. */
const growthMaxMiB = 768;

beforeAll(async () => {
  cluster = await startCluster();
  db = await cluster.connect();
  await db.createTenant({ tenantId, name: 'pressure' });
  await db.tenant(tenantId).createTable('blobs', { columns: { id: 'int', value: 'text' }, primaryKey: ['id'] });
  await db.tenant(tenantId).createTable('beside', { columns: { id: 'int', value: 'int' }, primaryKey: ['id'] });
}, 120_000);

afterAll(() => cluster?.destroy());

const blobs = () => db.tenant(tenantId).table('blobs');
/** Writes a megabyte, which a query for all rows returns. */
const fillBlobs = () =>
  Promise.all(Array.from({ length: 10 }, (_, id) => blobs().upsert({ id, value: 'x'.repeat(100_000) })));
const pidOf = (replica: number): number => cluster.pid(replica) ?? 0;

/** The peak resident memory of a process. */
function peakMiB(pid: number): number {
  const found = /^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
  return Number(found?.[1] ?? 0) / 1024;
}

/** Runs a well-behaved client. `stop` returns the problems that it saw. */
function bystander(): { stop: () => Promise<{ calls: number; problems: string[] }> } {
  const table = db.tenant(tenantId).table('beside');
  let running = true;
  let calls = 0;
  const problems: string[] = [];
  const loop = (async () => {
    for (let value = 1; running; value++) {
      try {
        await table.upsert({ id: 1, value });
        const row = await table.get({ id: 1 });
        calls += 1;
        if (row?.['value'] !== value) problems.push(`read ${String(row?.['value'])} after ${value}`);
      } catch (error) {
        problems.push(String(error));
      }
    }
  })();
  return {
    stop: async () => {
      running = false;
      await loop;
      return { calls, problems };
    },
  };
}

test('a client that never reads its replies is disconnected, and other clients are unaffected', async () => {
  await fillBlobs();
  const primary = await cluster.primary();
  const before = peakMiB(pidOf(primary));
  const beside = bystander();
  const slowReader = await RawClient.greet(cluster.endpoints[primary] ?? '');
  slowReader.stopReading();
  // Each reply has a megabyte, so the node would have to buffer 600 MB.
  for (let i = 0; i < 60; i++)
    slowReader.send(Array.from({ length: 10 }, (_, j) => question(10 * i + j + 1, { tenantId, table: 'blobs' })));
  const metric = async (): Promise<true | undefined> => {
    const metrics = await fetch(`http://127.0.0.1:${cluster.members[primary]?.admin}/metrics`)
      .then((response) => response.text())
      .catch(() => '');
    return /client_refusals_total\{[^}]*reason="slow-reader"[^}]*\} [1-9]/.test(metrics) ? true : undefined;
  };
  await waitFor('the slow reader to be disconnected', metric, { timeoutMs: 60_000, everyMs: 200 });
  expect(cluster.logTail(primary, 1000)).toMatch(/disconnected a client that is not reading its replies/);
  const { calls, problems } = await beside.stop();
  slowReader.close();
  expect(problems).toEqual([]);
  expect(calls).toBeGreaterThan(0);
  expect(peakMiB(pidOf(primary)) - before).toBeLessThan(growthMaxMiB);
}, 120_000);

test('a thousand large queries in one frame do not buffer a thousand replies', async () => {
  await fillBlobs();
  const primary = await cluster.primary();
  const before = peakMiB(pidOf(primary));
  const greedy = await RawClient.greet(cluster.endpoints[primary] ?? '');
  greedy.stopReading();
  const pid = pidOf(primary);
  greedy.send(Array.from({ length: 1000 }, (_, i) => question(i + 1, { tenantId, table: 'blobs' })));
  await blobs().get({ id: 1 });
  await db.tenant(tenantId).table('beside').upsert({ id: 2, value: 1 });
  expect(cluster.pid(primary)).toBe(pid);
  expect(peakMiB(pid) - before).toBeLessThan(growthMaxMiB);
  greedy.close();
}, 120_000);

test('a request repeated 2,000 times in one frame does not buffer its outcome each time', async () => {
  await fillBlobs();
  const primary = await cluster.primary();
  const greedy = await RawClient.greet(cluster.endpoints[primary] ?? '');
  const session = await greedy.register();
  const large = encodeCommands([{ type: 'Query', query: { tenantId, table: 'blobs' } } as never]);
  greedy.send([request(session, 1, large)]);
  expect((await greedy.next('reply')).reply).toMatchObject({ type: 'outcome' });
  const pid = pidOf(primary);
  const before = peakMiB(pid);
  greedy.send(Array.from({ length: 2000 }, () => request(session, 1, large)));
  greedy.send([{ type: 'status' }]);
  await greedy.next('status');
  expect(cluster.pid(primary)).toBe(pid);
  expect(peakMiB(pid) - before).toBeLessThan(growthMaxMiB);
  greedy.close();
}, 120_000);

describe('more load than the cluster can take', () => {
  test('is refused with a retry delay, and does not block the queue permanently', async () => {
    const primary = await cluster.primary();
    const before = peakMiB(pidOf(primary));
    const endpoint = cluster.endpoints[primary] ?? '';
    const lanes = await Promise.all(Array.from({ length: 24 }, () => RawClient.greet(endpoint)));
    const sessions = await Promise.all(lanes.map((lane) => lane.register()));
    const value = 'y'.repeat(8000);
    // Request 1 of each session is never sent, so all others must wait: 80 MB, against a limit of 32.
    const perLane = 400;
    const upsert = (l: number, n: number) =>
      request(
        sessions[l] ?? 0,
        n,
        encodeCommands([{ type: 'Upsert', tenantId, table: 'blobs', row: { id: 1000 + l, value } } as never]),
      );
    for (const [l, lane] of lanes.entries()) {
      for (let n = 2; n <= perLane; n++) lane.send([upsert(l, n)]);
      // Pace the sends: this tests how much may wait, not how much may arrive at once.
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    const refused = () => lanes.flatMap((lane) => lane.received).filter((message) => message.type === 'reply');
    await waitFor('a refusal', async () => (refused().length > 0 ? true : undefined));
    for (const message of refused()) {
      if (message.type !== 'reply' || message.reply.type !== 'refused') throw new Error(JSON.stringify(message));
      const { reason, retryAfterMs } = message.reply.refusal;
      // On a slow machine the primary may be replaced, which gives the other reasons.
      expect(reason).toMatch(/^(overloaded|view-change|not-primary|recovering)$/);
      expect(retryAfterMs).toBeGreaterThan(0);
    }
    await db.tenant(tenantId).table('beside').upsert({ id: 3, value: 3 });
    expect(peakMiB(pidOf(primary)) - before).toBeLessThan(growthMaxMiB);
    for (const lane of lanes) lane.close();
    await db.tenant(tenantId).table('beside').upsert({ id: 3, value: 4 });
    await cluster.converged();
  }, 180_000);

  test('is refused by the SDK as not applied once its own queue is full', async () => {
    const hurried = await connect({ endpoints: cluster.endpoints });
    const table = hurried.tenant(tenantId).table('beside');
    const settled = await Promise.allSettled(
      Array.from({ length: 70_000 }, (_, i) => table.upsert({ id: 10 + (i % 50), value: i })),
    );
    const failures = settled.flatMap((one) => (one.status === 'rejected' ? [one.reason as unknown] : []));
    expect(failures.length).toBeGreaterThan(0);
    expect(failures.length).toBeLessThan(70_000 - 60_000);
    for (const error of failures) {
      expect(error).toBeInstanceOf(KimberliteError);
      expect(error).toMatchObject({ code: 'Overloaded', outcome: 'not-applied', retryable: true });
    }
    await hurried.close();
  }, 120_000);
});

test('a state at its budget refuses growth, also after a restart, and can be emptied', async () => {
  await db.tenant(tenantId).dropTable('blobs');
  await db.tenant(tenantId).createTable('blobs', { columns: { id: 'int', value: 'text' }, primaryKey: ['id'] });
  const table = blobs();
  await db.exec({ type: 'SetBudget', budgetBytes: 2_000_000 });
  const value = 'z'.repeat(50_000);
  let filled = 0;
  let refusal: unknown;
  for (; filled < 1000 && refusal === undefined; filled++) {
    await table.insert({ id: 10_000 + filled, value }).catch((error: unknown) => {
      refusal = error;
    });
  }
  filled -= 1;
  expect(refusal).toMatchObject({
    code: 'QuotaExceeded',
    outcome: 'not-applied',
    message: expect.stringMatching(/SetBudget|budget/),
  });
  expect(filled).toBeGreaterThan(10);
  const { hash } = await cluster.converged();

  await Promise.all(cluster.members.map(({ replica }) => cluster.signal(replica, 'SIGKILL')));
  cluster.startAll();
  const again = await cluster.converged();
  expect(again.hash).toBe(hash);
  await expect(table.insert({ id: 20_000, value })).rejects.toMatchObject({ code: 'QuotaExceeded' });
  // Reading and shrinking always work.
  expect(await table.get({ id: 10_000 })).toMatchObject({ value });
  await table.update({ id: 10_001 }, { value: 'short' });
  for (let id = 10_000; id < 10_000 + filled; id++) await table.delete({ id });
  await table.insert({ id: 20_000, value });
  await db.exec({ type: 'SetBudget', budgetBytes: budgetBytesDefault });
  await cluster.converged();
}, 180_000);

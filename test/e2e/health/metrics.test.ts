import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, defineTable } from '@kimberlite/client';
import { connectMachine } from '@kimberlite/client/machine';
import { expect, onTestFinished, test } from 'vitest';
import { clusterForTest } from '../../support/cluster.ts';
import { directoryForTest, repository } from '../../support/files.ts';
import { writeModules } from '../machine/modules.ts';

async function startNode(hasMachine: boolean) {
  const settings = hasMachine ? { machine: writeModules(directoryForTest()).v1 } : {};
  const cluster = await clusterForTest({ nodes: 1, settings });
  const scrape = async (): Promise<Record<string, number>> => {
    const text = await (await fetch(`${cluster.adminUrl(0)}/metrics`)).text();
    return Object.fromEntries([...text.matchAll(/^kimberlite_(\S+) (\S+)$/gm)].map(([, name, n]) => [name, Number(n)]));
  };
  return { endpoints: cluster.endpoints, scrape };
}

const writes = 'request_duration_seconds_count{kind="write"}';
const reads = 'request_duration_seconds_count{kind="read"}';
const syncs = 'disk_sync_duration_seconds_count';

test('latency and capacity follow the requests to tables', { timeout: 120_000 }, async () => {
  const { endpoints, scrape } = await startNode(false);
  const db = await connect({ endpoints });
  onTestFinished(() => db.close());
  const definition = defineTable('notes', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).migrate([definition]);
  await db.exec({ type: 'SetBudget', budgetBytes: 50_000_000 });
  const notes = db.tenant(1).table(definition);
  const before = await scrape();
  for (let id = 0; id < 10; id++) await notes.insert({ id, text: 'x'.repeat(1000) });
  for (let id = 0; id < 4; id++) await notes.get({ id });
  const after = await scrape();
  const growth = (name: string): number => Number(after[name]) - Number(before[name]);
  expect([growth(writes), growth(reads)]).toEqual([10, 4]);
  expect(growth(syncs)).toBeGreaterThanOrEqual(10);
  expect(growth('state_bytes')).toBeGreaterThanOrEqual(10_000);
  expect(after).toMatchObject({
    state_budget_bytes: 50_000_000,
    client_queue_bytes: 0,
    'requests_waiting{kind="write"}': 0,
    'requests_waiting{kind="read"}': 0,
  });
});

test('latency and capacity follow the requests to a custom machine', { timeout: 120_000 }, async () => {
  const { endpoints, scrape } = await startNode(true);
  const client = await connectMachine({ machine: 'counter', endpoints });
  onTestFinished(() => client.close());
  await client.call('add', { by: 1 });
  const before = await scrape();
  await client.call('add', { by: 1 });
  await client.query('state');
  const after = await scrape();
  expect([writes, reads].map((name) => Number(after[name]) - Number(before[name]))).toEqual([1, 1]);
  expect(after.state_bytes).toBeGreaterThan(0);
  expect(after.state_budget_bytes).toBe(64 * 1_048_576);
});

test('the reference has every scraped metric, with its type and labels', { timeout: 120_000 }, async () => {
  const functions = join(directoryForTest(), 'app.js');
  writeFileSync(
    functions,
    `import { defineFunctions, query, z } from 'kimberlite/functions';
    export default defineFunctions({ one: query(z.object({}), () => 1) });`,
  );
  const cluster = await clusterForTest({ nodes: 2, settings: { functions } });
  await (await cluster.connect()).createTenant({ tenantId: 1, name: 'one' });
  const primary = await cluster.primary();
  const call = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
  await fetch(`${cluster.endpoints[primary]?.replace('ws', 'http')}/v1/call/one?tenantId=1`, call);
  const text = await (await fetch(`${cluster.adminUrl(primary)}/metrics`)).text();
  const rows = [...text.matchAll(/^# TYPE (kimberlite_\w+) (\w+)\n(\w.*)/gm)].map(([, name, type, sample = '']) => {
    const labels = (sample.match(/\w+(?==")/g) ?? []).filter((label) => label !== 'le').join();
    return `| \`${name}${labels && `{${labels}}`}\` | ${type} |`;
  });
  expect(rows).toContain('| `kimberlite_function_runs_total{function,outcome}` | counter |');
  const page = readFileSync(join(repository, 'docs/reference/metrics.md'), 'utf8');
  expect(rows.filter((row) => !page.includes(row))).toEqual([]);
});

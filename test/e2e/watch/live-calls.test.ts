import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { clusterForTest } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';

const source = `
import { defineFunctions, mutation, query, z } from 'kimberlite/functions';
const tables = ['left', 'right'];
export default defineFunctions({
  add: mutation(z.int(), ({ tx }, id) => void tables.map((name) => tx.table(name).insert({ id }))),
  counts: query(z.object({}), ({ tx }) => tables.map((name) => tx.table(name).query().rows.length)),
});`;

test('a live call yields committed states in order while each node is killed in turn', async () => {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  const functions = join(path, 'app.ts');
  writeFileSync(functions, source);
  const cluster = await clusterForTest({ settings: { functions, logLevel: 'warn' } });
  const db = await cluster.connect({ timeoutMs: 90_000 });
  await db.createTenant({ tenantId: 1, name: 'one' });
  const tenant = db.tenant(1);
  for (const name of ['left', 'right']) await tenant.createTable(name, { columns: { id: 'int' }, primaryKey: ['id'] });
  const api = tenant.functions();
  let added = 0;
  await api.add(++added);
  const results = [];
  const loop = (async () => {
    for await (const counts of api.counts.live()) results.push(counts);
  })();
  const showsAll = () => expect.poll(() => results.at(-1), { timeout: 60_000 }).toEqual([added, added]);
  await showsAll();
  for (const { replica } of cluster.members) {
    const writes = Array.from({ length: 5 }, () => api.add(++added));
    await cluster.signal(replica, 'SIGKILL');
    await Promise.all([...writes, api.add(++added)]);
    await showsAll();
    cluster.start(replica);
    await cluster.converged();
  }
  await db.close();
  await loop;
  const increasing = [...new Set(results.map(([left]) => left))].sort((a, b) => a - b);
  expect(results).toEqual(increasing.map((count) => [count, count]));
  expect(results[0]).toEqual([1, 1]);
}, 240_000);

// How long many actions take that each wait a second and then call a mutation, on three nodes.
//
//   npm run bench -- actions [--actions 1000] [--rounds 3] [--json]
//
// `started` has one mutation start each action, and ends when `$actions` is empty. `awaited` has one client await them all.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';

const options = readArguments({ actions: 1000, rounds: 3, json: false });
const timeoutMs = 240_000;

const ways = {
  started: async (tenant, inputs) => {
    await Promise.all(inputs.map((input) => tenant.functions().begin(input)));
    const isEmpty = async () => (await tenant.table('$actions').query({ limit: 1 })).rows.length === 0 || undefined;
    await waitFor('the end of all actions', isEmpty, { timeoutMs });
  },
  awaited: (tenant, inputs) => Promise.all(inputs.map((input) => tenant.functions().wait(input))),
};

const directory = mkdtempSync(join(tmpdir(), 'kimberlite-actions-'));
const settings = { logLevel: 'warn', functions: join(import.meta.dirname, 'action-functions.mjs') };
const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory, settings });
let db;
let tenantId = 0;
try {
  cluster.startAll();
  await cluster.converged(timeoutMs);
  db = await connect({ endpoints: cluster.endpoints, timeoutMs });
  await waitFor('a first action', () => measure('started', 1).catch(() => undefined), { timeoutMs });
  const report = [];
  for (let round = 1; round <= options.rounds; round++)
    for (const way of Object.keys(ways)) report.push({ round, ...(await measure(way, options.actions)) });
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
  else console.table(report);
} finally {
  await db?.close();
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
}

async function measure(way, actions) {
  tenantId += 1;
  await db.createTenant({ tenantId, name: `${way} ${tenantId}` });
  const tenant = db.tenant(tenantId);
  await tenant.createTable('done', { columns: { id: 'int' }, primaryKey: ['id'] });
  const inputs = Array.from({ length: actions }, (_, id) => ({ id }));
  const startMs = performance.now();
  await ways[way](tenant, inputs);
  const ms = Math.round(performance.now() - startMs);
  const done = [];
  for await (const row of tenant.table('done').scan()) done.push(row);
  assert.deepEqual(done, inputs);
  return { way, actions, ms };
}

// What a drill learns from a tenant's history: which commit broke an invariant, and what subscribers should have received.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createToken, generateSigningKey } from '@kimberlite/auth';
import { defineFunctions, defineTable, mutation, route, z } from '@kimberlite/functions';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { withApplicationReport } from '../../../packages/drill/src/application-report/summary.ts';
import { describeApplication } from '../../../packages/drill/src/application-report/text.ts';
import { ApplicationLoad } from '../../../packages/drill/src/application/application-load.ts';
import { WorkWatch } from '../../../packages/drill/src/stage/work-watch.ts';
import { startDatabase } from '../../../packages/testing/src/index.ts';
import { temporaryDirectory } from '../../support/files.ts';

const { path: directory, remove } = temporaryDirectory();
const key = generateSigningKey().privateKey;
const named = (name: string) => defineTable(name, { columns: { name: 'text' }, primaryKey: ['name'] });
const [faults, fine] = [named('faults'), named('fine')];

const functions = defineFunctions({
  work: mutation(z.string(), ({ tx }, name) => void tx.table(fine).upsert({ name })),
  spoil: mutation(z.string(), ({ tx }, name) => void tx.table(faults).upsert({ name })),
  spoilLater: mutation(z.string(), ({ tx }, name) => void tx.schedule('close:7', { afterMs: 50 }, 'spoil', name)),
  spoilByRoute: route('POST /spoil', async ({ call }, request) => {
    await call('spoil', (await request.json()).name);
    return new Response();
  }),
});

let db;
let lastTenantId = 0;
beforeAll(async () => {
  db = await startDatabase({ functions, onLog: () => {} });
});
afterAll(async () => {
  await db.close();
  remove();
});

/** Drills a workload with these members, and returns the report with its text. */
async function drill(members: string) {
  const tenantId = ++lastTenantId;
  const file = join(directory, `drill-${tenantId}.ts`);
  writeFileSync(
    file,
    `import assert from 'node:assert'; let steps = 0; export default { users: 2, invariants: {}, ${members} };`,
  );
  const load = await ApplicationLoad.open({ file, project: { directory }, seed: 1 }, true);
  onTestFinished(() => load.close());
  await db.createTenant({ tenantId, name: `t${tenantId}` });
  await db.tenant(tenantId).migrate([faults, fine]);
  const watch = new WorkWatch(db, tenantId);
  onTestFinished(() => watch.stop());
  await load.start(async () => ({
    tenantId,
    endpoints: [db.endpoint],
    headers: { 'kimberlite-tenant': String(tenantId) },
    token: (holder) => createToken({ role: 'call', ...holder, key, tenantId, ttlMs: 3_600_000 }),
    settle: () => watch.settle(),
    work: () => watch.ledger.record(watch.awaitedUs, null),
    close: async () => {},
  }));
  await load.finish();
  const report = withApplicationReport({ verdict: 'pass', problems: [] }, load.record(), 0, {});
  return { ...report, text: describeApplication(report.application, []).join('\n') };
}

const spoiledBy = (call: string): string => `
  step: ({ api, fetch }) => (++steps === 3 ? ${call} : api.work('fine')),
  invariants: { spotless: ({ rows }) => rows('faults') }`;

test("a trace marks the timer's run that broke an invariant, and shows what it wrote", async () => {
  const { text } = await drill(spoiledBy("api.spoilLater('stain')"));
  expect(text).toMatch(/\* .* spoilLater "stain"/);
  expect(text).toMatch(/> .* timer +close:7\n +→ ok · position \d+/);
  expect(text).toMatch(/> .* commit +insert faults {"name":"stain"}\n +→ made by a timer/);
});

test('a trace marks the commit of a route, whose request has no position', async () => {
  const { text } = await drill(spoiledBy("fetch('/spoil', { json: { name: 'stain' } })"));
  expect(text).toMatch(/\? .* POST \/spoil {"name":"stain"}/);
  expect(text).toMatch(/> .* commit +insert faults {"name":"stain"}\n +→ made by a route/);
});

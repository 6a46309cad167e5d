// Workload modules in their real process, against a node inside this one.
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createToken, generateSigningKey } from '@kimberlite/auth';
import { defineFunctions, defineTable, mutation, query, reject, route, z } from '@kimberlite/functions';
import { loadModule } from '@kimberlite/node';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ApplicationLoad } from '../../../packages/drill/src/application/application-load.ts';
import { WorkloadError, WorkloadProcess } from '../../../packages/drill/src/index.ts';
import { startDatabase } from '../../../packages/testing/src/index.ts';
import { repository, temporaryDirectory } from '../../support/files.ts';

const isLong = process.env['TEST_ALL_CASES'] === '1';
const { path: directory, remove } = temporaryDirectory();
const key = generateSigningKey().privateKey;
const tables = ['debits', 'credits'].map((name) =>
  defineTable(name, { columns: { id: { type: 'int', generated: 'id' } }, primaryKey: ['id'] }),
);
const none = z.object({});
let remembered = 0;
const functions = defineFunctions({
  add: mutation(none, ({ tx }) => tables.map((table) => tx.table(table).insert({}).row.id)[0]),
  refuse: mutation(none, () => reject('No')),
  crash: mutation(none, () => JSON.parse('{')),
  remember: mutation(none, () => void remembered++),
  remembered: query(none, () => remembered),
  count: query(none, ({ tx }) => tx.table('debits').query({ aggregates: { n: 'count' } }).rows[0].n),
  me: query(none, ({ caller }) => caller.id),
  status: route('POST /status/:code', ({ params, caller }, { headers }) =>
    Response.json([caller.id, headers.get('cookie')], {
      status: Number(params.code),
      headers: { 'set-cookie': 'seen=1; Path=/' },
    }),
  ),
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

async function newTenant(on = db, schema = tables) {
  const tenantId = ++lastTenantId;
  await on.exec({ type: 'CreateTenant', tenantId, name: `t${tenantId}` });
  await on.tenant(tenantId).migrate(schema);
  return { tenantId, endpoints: [on.endpoint] };
}

/** `members` are on line 4, and replace the ones before them. */
const moduleWith = (
  members: string,
): string => `import { defineWorkload } from 'kimberlite/drill'; import assert from 'node:assert';
const usual = { users: 2, step: ({ api }) => api.add(), invariants: {} }; let steps: number = 0;
export default defineWorkload({ ...usual,
${members}
});`;

function write(source: string): string {
  writeFileSync(join(directory, 'drill.ts'), source);
  return join(directory, 'drill.ts');
}

async function drill(source: string, { hangMs = 30_000, on = db, schema = tables } = {}) {
  const load = await ApplicationLoad.open({ file: write(source), project: { directory }, seed: 1, hangMs }, true);
  onTestFinished(() => load.close().then(() => void vi.unstubAllEnvs()));
  for (const [name, value] of Object.entries(load.env)) vi.stubEnv(name, value);
  const tenant = await newTenant(on, schema);
  await load.start(async () => ({
    ...tenant,
    headers: { 'kimberlite-tenant': String(tenant.tenantId) },
    token: (holder) => createToken({ role: 'call', ...holder, key, tenantId: tenant.tenantId, ttlMs: 3_600_000 }),
    settle: () => on.settleActions(),
    work: () => ({ problems: [] }),
    close: async () => {},
  }));
  await load.finish();
  return load.record();
}

test('users call functions and routes, and a violation is narrowed to its write', async () => {
  const record = await drill(
    moduleWith(`
    start: (user) => user.signInAs('user-' + user.index),
    async step({ api, live, fetch, index }) {
      assert.equal(await live.me(), 'user-' + index);
      await Promise.all([live.count(), api.add(), api.add(), api.refuse({ password: 'hunter2' })]);
      await fetch('/status/409', { json: {} });
      assert.deepEqual(await (await fetch('/status/200', { json: {} })).json(), ['user-' + index, 'seen=1']);
      await fetch('/status/500', { json: {} });
      assert.fail('a failure ends the step');
    },
    invariants: {
      async balanced({ rows }) {
        const debits = await rows('debits');
        await new Promise((done) => setTimeout(done, 120));
        return debits.length === (await rows('credits')).length;
      },
      few: async ({ rows }) => (await rows('debits')).slice(2),
    },
    finalInvariants: { some: async ({ rows }) => (await rows('debits')).length > 0 },`),
  );
  const [balanced, few, some] = record.invariants;
  const third = few.callsBefore.filter(({ name }) => name === 'add').sort((a, b) => a.position - b.position)[2];
  expect(record.problems).toEqual([
    `the invariant "few" fails at position ${third?.position}: {"id":${third?.result}}`,
  ]);
  expect(few).toMatchObject({ heldAt: third.position - 1, place: 'drill.ts:20' });
  expect(balanced.checks).toBeGreaterThan(2);
  expect(some).toMatchObject({ checks: 1, violation: null });
  const totals = Object.fromEntries(record.totals.map((each) => [each.name, each]));
  const steps = totals.refuse.refusals.No;
  expect(totals['POST /status/:id'].outcomes).toEqual({ ok: steps, refused: steps, unknown: steps, 'not-applied': 0 });
  expect(record.live).toMatchObject([
    { name: 'me', followers: 2, wasCompared: true, stale: 0 },
    { name: 'count', followers: 2, wasCompared: true, stale: 0 },
  ]);
  expect(JSON.stringify(record)).not.toContain('hunter2');
});

test('a single check reads every page, and runs neither setup nor final invariants', async () => {
  const file = write(
    moduleWith(`setup: assert.fail, finalInvariants: { final: assert.fail },
    invariants: { few: async ({ rows }) => (await rows('debits')).slice(10_400) }`),
  );
  const workload = await WorkloadProcess.load(file, { directory });
  onTestFinished(() => workload.close());
  const full = await newTenant();
  await db
    .tenant(full.tenantId)
    .table('debits')
    .load(Array.from({ length: 10_500 }, () => ({})));
  expect(await workload.checkInvariants(full)).toMatchObject([
    { violation: { message: expect.stringContaining('and 97 more') } },
    { checks: 0 },
  ]);
  expect(await workload.checkInvariants(await newTenant())).toMatchObject([
    { checks: 1, violation: null },
    { checks: 0 },
  ]);
});

const faulty: [members: string, message: string, hangMs?: number][] = [
  [
    'finalInvariants: { a() { process.exit(0); } }, step: ({ api }) => Promise.all(Array.from({ length: 10 }, () => api.add()))',
    'called process.exit(0)',
  ],
  ['step: ({ api }) => api.ad().catch(() => {})', 'calls api.ad, but'],
  ['setup() { for (;;); }', 'endless loop', 500],
  ['step: (( => 1', 'cannot be imported'],
  ['users: process.exit(0)', 'process.exit'],
  ['invariant: {}', 'unknown key "invariant"'],
  ['setup: () => ({ PAY_URL: "" })', 'unknown key "PAY_URL"'],
  ['setup: ({ serve }) => ({ env: { URL: `${serve(() => {})}/pay` } })', 'env.URL holds a promise'],
  ['setup: async ({ serve }) => fetch(await serve(() => "ok"))', 'must return a Response'],
  ['start: (user) => user.signUp()', 'has no sign-in at /api/auth'],
  ['step() { throw "oops"; }', "step threw 'oops'"],
  ['step: ({ random }) => random.pick([])', 'at least one item'],
  ['step: ({ api }) => api.add(7)', 'InvalidCommand'],
  ['step: async ({ api, live }) => [await api.add(), await live.add()]', 'calls live.add, but'],
  ['step: ({ api }) => api.refuse()', "no call of the workload's step has succeeded; refuse last ended with No"],
  ['step: ({ api }) => api.crash()', 'crash last ended with FunctionFailed'],
  ['step: async ({ api }) => [await api.count(), await api.refuse()]', 'no write'],
  ['step: ({ api }) => void api.crash()', 'does not await threw FunctionFailed'],
  ['step({ api }) { for (;;) api.add(); }', 'calls in flight'],
  ['step() {}', 'calls no function or route', 2000],
  ['step: ({ api }) => (++steps === 5 ? new Promise(() => {}) : api.add())', 'step hangs', 2000],
  ['async step() { for (;;) await 1; }', 'endless loop', 2000],
  ['async step({ api }) { for (;;) await api.add(); }', 'has not ended', 2000],
  ['invariants: { a() {} }', '"a" returned undefined'],
  ['invariants: { a: () => [true] }', '"a" returned [ true ]'],
  ['invariants: { a: ({ rows }) => rows("debts").catch(() => []) }', 'TableNotFound'],
  ['invariants: { a: ({ rows }) => !rows("debits").length }', 'before its rows had arrived'],
  ['invariants: { a: () => new Promise(() => {}) }', '"a" hangs', 2000],
  ['finalInvariants: { a: () => null.b }', '"a" threw TypeError'],
  ['finalInvariants: { a: () => !!Promise.reject(new Error("late")) }', 'does not await threw Error: late'],
];

test.each(isLong ? faulty : faulty.slice(0, 3))('names the line of %s', async (members, message, hangMs) => {
  const found = await drill(moduleWith(members), { hangMs }).then(
    ({ problems }) => problems[0],
    (error) => (error instanceof WorkloadError ? error.message : Promise.reject(error)),
  );
  expect(found).toContain(message);
  expect(found).toContain('(drill.ts:4)');
});

test.runIf(isLong)("a live query of a module's variable does not end up current", async () => {
  const { problems } = await drill(
    moduleWith('step: async ({ api, live }) => [await live.remembered(), await api.remember()]'),
    { hangMs: 2000 },
  );
  expect(problems).toEqual([expect.stringMatching(/remembered\(\) of user . did not end up current: its value is/)]);
});

describe.runIf(isLong)("with the guide's application", () => {
  const read = (path: string): string => readFileSync(join(repository, path), 'utf8');
  const examples = [...read('docs/guides/workloads.md').matchAll(/```ts\n(.*?)```/gs)].map(([, code]) => code);
  let rooms;
  beforeAll(async () => {
    for (const name of ['server', 'node_modules']) mkdirSync(join(directory, name));
    symlinkSync(repository, join(directory, 'node_modules/kimberlite'));
    const file = join(directory, 'server/app.ts');
    writeFileSync(file, read('test/compat/examples/frames/guides/workloads.txt').split(/^===.*/m)[1]);
    const { exports } = await loadModule(file);
    rooms = { on: await startDatabase({ functions: exports.default }), schema: exports.tables };
    return () => rooms.on.close();
  });

  test.each([0, 1])('example %i passes', async (index) => {
    expect(await drill(examples[index], rooms)).toMatchObject({ problems: [], warnings: [] });
  });

  test('a user signs out, and in again after a rate limit', async () => {
    const { problems, failedCalls } = await drill(
      moduleWith(`users: 1, step: ({ api }) => api.myBookings(),
      async start({ signUp, signIn, signOut, api, live }) {
        const account = await signUp();
        await api.book({ room: 1 });
        await signOut();
        await assert.rejects(signIn(), /no session/);
        for (const password of ['a', 'b', 'c']) await assert.rejects(signIn({ ...account, password }), { code: '401' });
        await signIn(account);
        assert.equal((await live.myBookings())[0].guest, account.id);
      }`),
      rooms,
    );
    expect(problems).toEqual([]);
    expect(failedCalls[0]).toMatchObject({ code: '429', outcome: 'not-applied', input: '' });
  });
});

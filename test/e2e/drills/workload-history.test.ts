// What a drill learns from a tenant's history: which commit broke an invariant, and what subscribers should have received.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createToken, generateSigningKey } from '@kimberlite/auth';
import { channel, defineFunctions, defineTable, guard, inbox, mutation, reject, route, z } from '@kimberlite/functions';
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
const [faults, fine, members] = [named('faults'), named('fine'), named('members')];

const isMember = guard(({ tx, caller }) => (tx.table(members).get({ name: caller.id }) ? undefined : reject('Out')));
const message = z.object({ at: z.date() });
// The topic depends on a default that only the module knows.
const room = channel(z.object({ id: z.int().default(1) }), { message, presence: z.int(), guard: isMember });
const notices = inbox(message);
/** The injected bug: this guard keeps its first verdict, which no change of a row ends. */
let isCached = true;
const leaky = channel(z.object({}), { message, guard: (context) => (isCached ? undefined : isMember(context, {})) });

const functions = defineFunctions({
  room,
  notices,
  leaky,
  news: channel(z.object({}), { message, public: true }),
  say: mutation(z.object({ isMember: z.boolean() }), ({ tx, caller, now }, input) => {
    if (input.isMember) tx.table(members).upsert({ name: caller.id });
    else tx.table(members).deleteWhere({ name: caller.id });
    for (const each of [room, room, leaky]) tx.channel(each, {}).publish({ at: now });
    tx.channel(notices, { user: caller.id }).publish({ at: now });
  }),
  forget: mutation(z.any(), () => void (isCached = false)),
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
async function drill(source: string) {
  const tenantId = ++lastTenantId;
  const file = join(directory, `drill-${tenantId}.ts`);
  writeFileSync(
    file,
    `import assert from 'node:assert'; let steps = 0; export default { users: 2, invariants: {}, ${source} };`,
  );
  const load = await ApplicationLoad.open({ file, project: { directory }, seed: 1 }, true);
  onTestFinished(() => load.close());
  await db.createTenant({ tenantId, name: `t${tenantId}` });
  await db.tenant(tenantId).migrate([faults, fine, members]);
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

test('users subscribe, are removed and return, and the checks of their channels hold', async () => {
  const { problems, application, text } = await drill(`
    async start(user) {
      await user.api.news.subscribe();
      await user.signInAs('user-' + user.index);
      await assert.rejects(user.api.room.subscribe(), { code: 'FunctionRejected' });
      user.api.notices.subscribe({}, { from: 0 });
    },
    async step({ api, index }) {
      await api.say({ isMember: true });
      const subscription = await api.room.subscribe();
      assert.equal(await api.room.subscribe(), subscription);
      subscription.setPresence(index);
      assert(Array.isArray(await api.room()));
      await api.say({ isMember: index === 0 });
    }`);
  expect(problems).toEqual([]);
  const channels = Object.fromEntries(application.channels.map((each) => [each.name, each]));
  const says = application.calls.find(({ name }) => name === 'say').calls;
  expect(channels.notices).toMatchObject({ subscriptions: 2, messages: says, unchecked: [] });
  expect(channels.room).toMatchObject({ subscriptions: channels.room.removals + 1, unchecked: [] });
  expect(Math.min(channels.room.removals, channels.room.messages)).toBeGreaterThan(0);
  expect(text).toMatch(/room +[\d ]+order held · completeness held · removal held/);
  expect(text).toContain('no subscriber of news received a message');
});

test('a subscriber that outlives its removal fails the drill', async () => {
  const { verdict, problems } = await drill(`
    start: async (user) => [await user.signInAs('user-' + user.index), await user.api.leaky.subscribe()],
    step: async ({ api, index }) => [await api.forget(), await api.say({ isMember: index === 0 })]`);
  expect(verdict).toBe('fail');
  expect(problems).toEqual([expect.stringMatching(/leaky\(\) of user . fails the removal check: it received {"at":/)]);
});

test('following a channel as a live query is a mistake of the workload', () =>
  expect(drill('step: ({ live }) => live.news()')).rejects.toThrow(
    '"news" is a channel, not a query; subscribe to it',
  ));

test("only an admin may run a guard for another caller, and only a channel's", async () => {
  await db.createTenant({ tenantId: 100, name: 'audited' });
  const admin = db.tenant(100);
  await admin.migrate([members]);
  const { position } = await admin.table(members).insert({ name: 'ada' });
  await admin.table(members).delete({ name: 'ada' });
  const ada = (await db.connectAs({ subject: 'ada', role: 'write' })).tenant(100).functions();
  const asked = { name: 'room', input: '' };
  const { caller } = await ada._channel(asked);
  const past = { caller, positions: [position - 1, position, position + 1] };
  expect(await admin.functions()._channel({ ...asked, past })).toEqual([false, true, false]);
  // Undoing these rows takes so long that the handler is abandoned, and runs again with the answers so far.
  await admin.table(members).insertMany(Array.from({ length: 5000 }, (_, index) => ({ name: `user ${index}` })));
  expect(await admin.functions()._channel({ ...asked, past })).toEqual([false, true, false]);
  await expect(ada._channel({ ...asked, past })).rejects.toMatchObject({ code: 'PermissionDenied' });
  await expect(ada._channel({ name: 'work', input: '' })).rejects.toMatchObject({ code: 'FunctionNotFound' });
  await expect(ada._channel.live(asked)[Symbol.asyncIterator]().next()).rejects.toThrow('cannot be followed');
});

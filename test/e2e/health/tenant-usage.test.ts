import { channel, defineFunctions, mutation, query, reject, z } from '@kimberlite/functions';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { logEventOf } from '../../../packages/operations/src/sysdump/log-event.ts';
import { shareableMetrics } from '../../../packages/operations/src/sysdump/shareable.ts';
import { SecureCluster } from '../../support/secure-cluster.ts';

// Tenants' metrics and the log of slow calls, on nodes for which every call is slow. Each test has its own tenants.

vi.setConfig({ maxConcurrency: 8 });

const secret = 'hushhush';
const patiently = { timeout: 20_000, interval: 100 };
const range = (length) => Array.from({ length }, (_, i) => i);
const scan = (tx, text) => tx.table('notes').query({ where: { text: { contains: text } } }).rows.length;

const functions = defineFunctions({
  room: channel(z.int(), { message: z.string(), presence: z.int() }),
  report: query(z.string(), ({ tx }, text) => {
    scan(tx, text);
    for (const i of range(6)) tx.table('notes').query({ where: { owner: `${text}${i}` } });
    return text;
  }),
  tidy: mutation(z.string(), ({ tx }, text) => void tx.table('notes').deleteWhere({ text })),
  refuse: mutation(z.string(), (_, text) => reject(text, text)),
  crash: query(z.string(), (_, text) => {
    throw new Error(text);
  }),
  spin: mutation(z.string(), () => {
    for (;;);
  }),
});

let cluster;
let db;
let primary;
let lastId = 0;

beforeAll(async () => {
  cluster = await SecureCluster.format(3);
  cluster.functions = functions;
  for (const replica of cluster.replicas)
    await cluster.restart(replica, { slowCallMs: '0', metricsTenants: '50', failureTimeoutMs: '5000' });
  await cluster.settled();
  db = await cluster.connect({ token: await cluster.token({ subject: 'ada' }) });
  primary = (await cluster.status()).replicas.find(({ role }) => role === 'primary').replica;
}, 60_000);
afterAll(() => cluster.close());

const linesOf = (tenantId) =>
  cluster.log.filter((each) => each.line === 'a call was slow' && each.tenantId === tenantId);
const scrape = async (replica) => (await cluster.http('GET', '/metrics', undefined, replica)).body;

async function sumOf(series) {
  const lines = (await Promise.all(cluster.replicas.map(scrape))).join('\n').split('\n');
  const own = lines.filter((line) => line.startsWith(`kimberlite_${series} `));
  return own.reduce((sum, line) => sum + Number(line.split(' ')[1]), 0);
}

async function listed(search, token) {
  const { status, body } = await cluster.http(
    'GET',
    `/tenants?${search}`,
    token ?? (await cluster.token({ role: 'read' })),
    primary,
  );
  return { status, ...JSON.parse(body) };
}

async function createTenant() {
  const tenantId = ++lastId;
  const tenant = db.tenant(tenantId);
  const notes = tenant.table('notes');
  await db.createTenant({ tenantId, name: `${secret} ${tenantId}` });
  await tenant.createTable('notes', {
    columns: { id: 'text', owner: 'text', text: 'text', meta: 'json' },
    primaryKey: ['id'],
  });
  await tenant.createIndex('notes', 'by_owner', { columns: ['owner'] });
  await tenant.createIndex('notes', 'words', { search: ['text'] });
  await tenant.createTable('tags', {
    columns: { noteId: 'text', tag: 'text' },
    primaryKey: ['noteId', 'tag'],
    references: { note: { columns: ['noteId'], table: 'notes' } },
  });
  await notes.insertMany(
    range(300).map((i) => ({ id: secret + i, owner: secret + i, text: `${secret} ${i}`, meta: { [secret]: secret } })),
  );
  return { tenantId, tenant, notes, api: tenant.functions() };
}

async function firstOf(live) {
  for await (const result of live) return result;
}

const caller = { subject: 'ada', role: 'admin' };
const fullScan = { table: 'notes', access: 'scan', examined: 300 };
const byOwner = { where: 'owner eq', access: 'index', index: 'by_owner', examined: 1 };
const report = { function: 'report', caller, queries: [{ ...fullScan, where: 'text contains' }, byOwner, byOwner] };
const cases = [
  [
    'relations and computed columns',
    ({ notes }) =>
      notes.query({
        where: { tags: { none: { not: { [`note.meta["${secret}"]`]: secret } } } },
        computed: { [secret]: { value: secret } },
        orderBy: [secret],
        with: { tags: { where: { tag: secret } } },
      }),
    { queries: [{ where: 'tags none (not (note.meta.? eq))', orderBy: '?', with: 'tags', uses: ['computed'] }] },
  ],
  ['a read by key', ({ notes }) => notes.get({ id: secret }), { kind: 'query', caller, queries: [{ where: 'id eq' }] }],
  [
    'a query into JSON',
    ({ notes }) => notes.query({ where: { or: [{ [`meta.${secret}`]: secret }, { text: { in: [secret] } }] } }),
    { kind: 'query', queries: [{ ...fullScan, where: '(meta.? eq or text in)' }] },
  ],
  [
    'a later page of a search',
    async ({ notes }) => {
      const asked = { search: { index: 'words', text: secret }, limit: 1 };
      await notes.query({ ...asked, cursor: (await notes.query(asked)).cursor });
    },
    { queries: [{ uses: ['search', 'cursor'], index: 'words' }] },
  ],
  [
    'a wrong column',
    ({ notes }) => notes.query({ where: { [secret]: 1 }, orderBy: [secret] }),
    { code: 'ColumnNotFound', queries: [{ where: '? eq', orderBy: '?' }] },
  ],
  [
    'a wrong table',
    ({ tenant }) => tenant.table(secret).insert({ id: secret }),
    { code: 'TableNotFound', commands: { 'Insert ?': 1 } },
  ],
  [
    'updateWhere',
    ({ notes }) => notes.updateWhere({ text: secret }, { owner: secret }),
    { kind: 'write', caller, commands: { 'UpdateWhere notes': 1 }, queries: [{ ...fullScan, where: 'text eq' }] },
  ],
  ['a query function', ({ api }) => api.report(secret), { kind: 'function', queryCount: 7, ...report }],
  [
    'a mutation',
    ({ api }) => api.tidy(secret),
    { kind: 'function', function: 'tidy', caller, commands: { 'DeleteWhere notes': 1 }, queries: [fullScan] },
  ],
  ['a rejection', ({ api }) => api.refuse(secret), { function: 'refuse', code: 'FunctionRejected' }],
  ['an exception', ({ api }) => api.crash(secret), { function: 'crash', code: 'FunctionFailed' }],
  ['a terminated handler', ({ api }) => api.spin(secret), { function: 'spin', code: 'FunctionFailed' }],
  ['a live function', ({ api }) => firstOf(api.report.live(secret)), { kind: 'live', ...report }],
  [
    'a live query',
    ({ notes }) => firstOf(notes.live({ where: { text: secret } })),
    { kind: 'live', caller, queries: [fullScan] },
  ],
  [
    "a timer's mutation",
    ({ tenant }) => tenant.schedule(secret, { afterMs: 1 }, 'tidy', secret),
    { kind: 'timer', function: 'tidy', queries: [fullScan] },
  ],
  [
    "a timer's transaction",
    ({ tenant }) =>
      tenant.schedule(secret, { afterMs: 1 }, (tx) => void tx.table('notes').deleteWhere({ text: secret })),
    { kind: 'timer', queries: [fullScan] },
  ],
];

function fits(line, expected) {
  try {
    expect(line).toMatchObject(expected);
    return true;
  } catch {
    return false;
  }
}

test.concurrent.for(cases)('the log describes %s without any value', async ([, call, expected], context) => {
  const made = await createTenant();
  // The call is repeated, because the rate limit may drop it.
  const logged = async () => {
    const found = linesOf(made.tenantId).find((line) => fits(line, expected));
    if (found === undefined) await call(made).catch(() => {});
    return found ?? linesOf(made.tenantId).at(-1);
  };
  await context.expect.poll(logged, { ...patiently, interval: 1100 }).toMatchObject(expected);
  expect(JSON.stringify(linesOf(made.tenantId))).not.toContain(secret);
  expect(
    await sumOf(`tenant_busy_seconds_total{tenant="${made.tenantId}",kind="${expected.kind ?? 'write'}"}`),
  ).toBeGreaterThan(0);
});

test('the cluster counts each call once, for its own tenant, also in a shared request', async () => {
  const [a, b] = [await createTenant(), await createTenant()];
  const counts = () =>
    Promise.all(
      [a, b].flatMap(({ tenantId }) =>
        ['calls', 'errors'].map((name) => sumOf(`tenant_${name}_total{tenant="${tenantId}"}`)),
      ),
    );
  const before = await counts();
  const row = (id) => ({ id, owner: '', text: '', meta: {} });
  await Promise.allSettled(range(10).flatMap((i) => [a.notes.insert(row(`${i}`)), b.notes.insert(row('same'))]));
  await Promise.allSettled([
    a.notes.get({ id: '1' }),
    a.notes.query(),
    a.api.tidy('x'),
    a.api.report('x'),
    b.api.crash('x'),
    b.api.refuse('x'),
  ]);
  expect((await counts()).map((count, i) => count - before[i])).toEqual([14, 0, 12, 11]);
  expect(await sumOf(`tenant_rows{tenant="${b.tenantId}"}`)).toBe(3 * 301);
});

test('only a token for all tenants sees their names, and a sysdump has neither names nor ids', async () => {
  const { tenantId } = await createTenant();
  expect(await listed(`search=${secret}+${tenantId}`)).toMatchObject({
    total: 1,
    tenants: [{ tenantId, rows: 300, state: 'active' }],
  });
  expect(await listed('sort=size')).toMatchObject({ status: 400, reason: expect.stringContaining('usedBytes') });
  expect((await listed('', '')).status).toBe(401);
  for (const grant of [{ tenantId }, { role: 'call' }, { role: 'read', tables: ['notes'] }])
    expect((await listed('', await cluster.token(grant))).status).toBe(403);
  const metrics = await scrape(primary);
  expect(metrics).not.toContain(secret);
  expect(shareableMetrics(metrics).join()).not.toContain('tenant="');
  await expect.poll(() => linesOf(tenantId).length, patiently).toBeGreaterThan(0);
  const { line: msg, ...fields } = linesOf(tenantId)[0];
  expect(logEventOf(JSON.stringify({ msg, ...fields, omitted: 1 }))).toEqual({
    msg,
    level: 'info',
    replica: fields.replica,
    tookMs: fields.tookMs,
    misses: 0,
    omitted: 1,
  });
});

test('a frozen or moving tenant shows its state, and the move its age', async () => {
  const { tenantId } = await createTenant();
  await db.exec({ type: 'FreezeTenant', tenantId, frozen: true });
  expect((await listed('search=frozen')).tenants).toMatchObject([{ tenantId, state: 'frozen' }]);
  const move = { type: 'MoveTenant', tenantId, move: 'a'.repeat(32) };
  const endpoints = [cluster.endpoint()];
  await db.exec({ ...move, step: 'begin', cluster: 'b'.repeat(32), endpoints });
  expect((await listed('search=leaving')).tenants).toMatchObject([{ tenantId, state: 'leaving, frozen', endpoints }]);
  const age = () => sumOf('tenant_move_seconds{phase="leaving"}');
  await expect.poll(age, patiently).toBeGreaterThan(0);
  await db.exec({ ...move, step: 'cancel' });
  await expect.poll(age, patiently).toBe(0);
});

test("the nodes count a tenant's subscribers by channel, over all parameters", async () => {
  const tenantId = ++lastId;
  await db.createTenant({ tenantId, name: `${secret} ${tenantId}` });
  const subscriptions = [1, 1, 2].map((id) => db.tenant(tenantId).functions().room.subscribe(id));
  const token = await cluster.token({ role: 'read' });
  const ask = async (replica) => JSON.parse((await cluster.http('GET', '/channels', token, replica)).body).channels;
  const channels = async () => (await Promise.all(cluster.replicas.map(ask))).flat();
  subscriptions[0].setPresence(7);
  await expect.poll(channels, patiently).toEqual([{ tenantId, name: 'room', subscribers: 3, present: 1 }]);
  for (const subscription of subscriptions) subscription.close();
  await expect.poll(channels, patiently).toEqual([]);
});

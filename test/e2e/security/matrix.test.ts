import { readFileSync } from 'node:fs';
import { generateSigningKey } from '@kimberlite/auth';
import { commandTypes } from '@kimberlite/kernel';
import { requestAction } from '@kimberlite/node';
import { encodeChangeFilter, encodeCommands, encodeQueryCall } from '@kimberlite/wire';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { systemTables } from '../../../packages/language/src/validation/rules.ts';
import { clientMessageSchema } from '../../../packages/wire/src/client/client-schemas.ts';
import { randomId } from '../../support/nodes.ts';
import { question, request } from '../../support/raw-client.ts';
import { SecureCluster } from '../../support/secure-cluster.ts';

// Every message, command, system table and route, against every kind of caller, on a real node. The expectations are
// written out here, independently of the rules. All operations address tenant 1.

const scopes = {
  cluster: { tenantId: 'all' },
  tenant: { tenantId: 1 },
  table: { tenantId: 1, tables: ['notes', 'totals', '_locks'] },
  'other table': { tenantId: 1, tables: ['other'] },
  'other tenant': { tenantId: 2 },
  'table of every tenant': { tenantId: 'all', tables: ['notes', 'totals', '_locks'] },
  topic: { tenantId: 1, topics: ['notes', 'news'] },
  'other table and topic': { tenantId: 1, tables: ['other'], topics: ['news'] },
  'other table without topics': { tenantId: 1, tables: ['other'], topics: [] },
  'topic of other tenant': { tenantId: 2, topics: ['notes', 'news'] },
};
/** The scopes within tenant 1 that do not list the table `notes`. */
const elsewhere = ['other table', 'topic', 'other table and topic', 'other table without topics'];
/** The deployer is a cluster's admin with the right to deploy. */
const callers = (roles, ...among) =>
  among
    .flatMap((scope) => roles.map((role) => `${scope} ${role}`))
    .flatMap((name) => (name === 'cluster admin' ? [name, 'deployer'] : name));
const [read, write, admin] = [['read', 'write', 'admin'], ['write', 'admin'], ['admin']];
const [everyRole, mayMutate] = [
  ['call', ...read],
  ['call', ...write],
];
const ofCluster = (roles) => callers(roles, 'cluster');
const ofTenant = (roles) => callers(roles, 'cluster', 'tenant');
const ofTable = (roles) => callers(roles, 'cluster', 'tenant', 'table', 'table of every tenant');
const valid = callers(everyRole, ...Object.keys(scopes));
const invalid = ['no token', 'expired', 'revoked', 'wrong key', 'wrong cluster', 'altered'];

const notes = { tenantId: 1, table: 'notes' };
const secret = { tenantId: 1, table: 'secret' };
const key = { id: 1 };
const upsert = (table) => ({ type: 'Upsert', table, row: key });
const later = { timer: 'a', afterMs: 3_600_000, commands: [upsert('notes')] };
const laterCall = { timer: 'a', afterMs: 3_600_000, call: { name: 'notes', input: '' } };
const locks = { tenantId: 1, table: '_locks', columns: { name: 'text', holder: 'text' }, primaryKey: ['name'] };
const totals = { ...notes, projection: 'totals', aggregates: { n: 'count' } };

const secretRead = { table: 'secret', key, version: 0 };
const ofAnyTable = (roles) => [...ofTable(roles), ...callers(roles, ...elsewhere)];
/** Who may use each topic. A token's tables name topics only if it has no list of topics. */
const topics = [
  ['notes', (roles) => [...ofTable(roles), ...callers(roles, 'topic')]],
  ['news', (roles) => [...ofTenant(roles), ...callers(roles, 'topic', 'other table and topic')]],
  ['other', (roles) => [...ofTenant(roles), ...callers(roles, 'other table')]],
];

const queries = [
  [notes, ofTable(read)],
  [{ ...notes, at: { position: 1 } }, ofTable(read)],
  [{ tenantId: 1, table: 'totals' }, ofTable(read)],
  [{ tenantId: 0, table: '$tenants' }, ofCluster(read)],
  [{ table: '$tenants' }, ofCluster(read)],
  [{ tenantId: 1, table: '$tenants' }, ofTenant(read)],
  [{ tenantId: 1, table: '$tables' }, ofTenant(read)],
  [{ tenantId: 1, table: '$tables', where: { table: 'notes' } }, ofTable(read)],
  [{ tenantId: 1, table: '$tables', where: { table: { ne: 'notes' } } }, ofTenant(read)],
  [{ tenantId: 1, table: '$tables', where: { table: { eq: 'notes' } } }, ofTable(read)],
  [{ tenantId: 1, table: '$tables', where: { table: { eq: 'notes', ignoreCase: true } } }, ofTenant(read)],
  [{ tenantId: 1, table: '$tables', where: { or: [{ table: 'notes' }, { table: 'secret' }] } }, ofTenant(read)],
  [{ tenantId: 1, table: '$tables', where: { table: '' } }, [...ofTable(read), ...callers(read, ...elsewhere)]],
  [{ tenantId: 1, table: '$timers' }, ofTenant(read)],
  [{ tenantId: 1, table: '$actions' }, ofTenant(read)],
  [{ tenantId: 1, table: '$signOuts' }, ofTenant(read)],
  [{ tenantId: 1, table: '$issuedIds' }, ofTenant(read)],
  [{ tenantId: 1, table: '$indexes' }, ofTenant(read)],
  [{ tenantId: 1, table: '$projections' }, ofTenant(read)],
  [{ tenantId: 1, table: '$projections', where: { projection: 'totals' } }, ofTable(read)],
  [{ tenantId: 0, table: '$sessions' }, ofCluster(admin)],
  [{ tenantId: 0, table: '$releases' }, ['deployer']],
  [{ tenantId: 0, table: '$moves' }, ofCluster(admin)],
  [{ tenantId: 0, table: '$revocations' }, ofCluster(admin)],
];

const commands = [
  ['CreateTenant', { tenantId: 1, name: 'one' }, ofCluster(admin)],
  ['SetQuota', { tenantId: 1, quotaRows: null }, ofCluster(admin)],
  ['SetBudget', { budgetBytes: 100_000_000 }, ofCluster(admin)],
  ['RevokeTokens', { subject: 'someone' }, ofCluster(admin)],
  ['CarryOver', { tenantId: 1, revocations: [['tokenId', 'other', 1, null]] }, ofCluster(admin)],
  ['ClaimKey', { tenantId: 0, idempotencyId: 'k', fingerprint: 'f' }, ofCluster(admin)],
  [
    'ClaimKey',
    { tenantId: 1, idempotencyId: 'k', fingerprint: 'f' },
    [...ofTable(write), ...callers(write, ...elsewhere)],
  ],
  ['SetRetention', { tenantId: 1, retainSeconds: 60 }, ofTenant(admin)],
  ['CreateTable', { ...notes, columns: { id: 'int' }, primaryKey: ['id'] }, ofTable(admin)],
  ['CreateTable', locks, ofTable(write)],
  ['CreateTable', { ...locks, columns: { name: 'text', holder: 'json' } }, ofTable(admin)],
  ['AlterTable', { ...notes, add: { text: 'text?' } }, ofTable(admin)],
  ['CreateIndex', { ...notes, index: 'by_text', columns: ['text'] }, ofTenant(admin)],
  ['CreateProjection', totals, ofTable(admin)],
  ['CreateProjection', { ...totals, table: 'secret' }, ofTenant(admin)],
  ['CreateProjection', { ...totals, projection: 'secret' }, ofTenant(admin)],
  ['Insert', { ...notes, row: key }, ofTable(write)],
  ['Upsert', { ...notes, row: key }, ofTable(write)],
  ['Update', { ...notes, key, set: { text: 'a' } }, ofTable(write)],
  ['Update', { ...notes, key, set: { text: 'a' }, returning: true }, ofTable(write)],
  ['Increment', { ...notes, key, max: { text: 'b' }, returning: true }, ofTable(write)],
  ['Increment', { ...secret, key, max: { text: 'b' }, returning: true }, ofTenant(write)],
  ['InsertMany', { ...notes, rows: [{ id: 2 }], returning: true }, ofTable(write)],
  ['InsertMany', { ...secret, rows: [{ id: 2 }] }, ofTenant(write)],
  ['UpdateWhere', { ...notes, where: {}, set: { text: 'c' }, returning: true }, ofTable(write)],
  ['UpdateWhere', { ...secret, where: {}, set: { text: 'c' } }, ofTenant(write)],
  ['DeleteWhere', { ...notes, where: { id: 2 }, returning: true }, ofTable(write)],
  ['DeleteWhere', { ...secret, where: {} }, ofTenant(write)],
  ['Delete', { ...notes, key }, ofTable(write)],
  ['Transaction', { tenantId: 1, commands: [{ type: 'DeleteWhere', ...secret, where: {} }] }, ofTenant(write)],
  ['Transaction', { tenantId: 1, if: [{ table: 'notes', key }], commands: [upsert('notes')] }, ofTable(write)],
  ['Transaction', { tenantId: 1, if: [{ table: 'secret', key }], commands: [upsert('notes')] }, ofTenant(write)],
  ['Transaction', { tenantId: 1, commands: [upsert('notes'), upsert('secret')] }, ofTenant(write)],
  [
    'Transaction',
    { tenantId: 1, reads: [{ table: 'notes', key, version: 0 }], commands: [upsert('notes')] },
    ofTable(write),
  ],
  ['Transaction', { tenantId: 1, reads: [secretRead], commands: [upsert('notes')] }, ofTenant(write)],
  ['Transaction', { tenantId: 1, reads: [{ query: secret, digest: 0 }], commands: [upsert('notes')] }, ofTenant(write)],
  ['Transaction', { tenantId: 1, reads: [secretRead], result: '' }, ofTenant(write)],
  ['Transaction', { tenantId: 1, reads: [{ digest: 0 }], result: '' }, ofAnyTable(write)],
  ['Transaction', { tenantId: 1, result: '1', idempotencyId: 'call', fingerprint: 'f' }, ofAnyTable(write)],
  ['Invoke', { tenantId: 1, name: 'notes', input: '' }, ofTable(mayMutate)],
  ['Invoke', { tenantId: 1, name: 'secret', input: '' }, ofTenant(mayMutate)],
  ['Schedule', { tenantId: 1, ...laterCall }, ofTenant(admin)],
  ['Transaction', { tenantId: 1, commands: [{ type: 'Schedule', ...laterCall }] }, ofTenant(admin)],
  ...topics.map(([topic, users]) => ['Publish', { tenantId: 1, topic, message: 1 }, users(write)]),
  ['Publish', { tenantId: 1, topic: 'secret', message: 1 }, ofTenant(write)],
  ['Send', { tenantId: 1, inbox: 'notes', message: 1 }, ofTenant(write)],
  ['Schedule', { tenantId: 1, ...later }, ofTenant(write)],
  ['Schedule', { tenantId: 1, ...later, everyMs: 1000 }, ofTenant(admin)],
  ...topics.map(([topic, users]) => [
    'Transaction',
    { tenantId: 1, commands: [{ type: 'Publish', topic, message: 1 }] },
    users(write),
  ]),
  ['Transaction', { tenantId: 1, commands: [{ type: 'Publish', topic: 'secret', message: 1 }] }, ofTenant(write)],
  ['Transaction', { tenantId: 1, commands: [{ type: 'Schedule', ...later, everyMs: 1000 }] }, ofTenant(admin)],
  ['Cancel', { tenantId: 1, timer: 'a' }, ofTenant(write)],
  ['StartAction', { tenantId: 1, name: 'a', input: '' }, ofTenant(admin)],
  ['RetryAction', { tenantId: 1, runId: 'a' }, ofTenant(admin)],
  ['CancelAction', { tenantId: 1, runId: 'a' }, ofTenant(admin)],
  ['CarryOver', { tenantId: 1, lastIds: [['later', 7]] }, ofTenant(admin)],
  ['RetryTimer', { tenantId: 1, timer: 'a' }, ofTenant(admin)],
  ['SkipTimer', { tenantId: 1, timer: 'a', dueAt: 1 }, ofTenant(admin)],
  ['HoldWork', { tenantId: 1, held: false }, ofCluster(admin)],
  ['SignOut', { tenantId: 1, subject: 'nobody' }, ofTenant(admin)],
  ...queries.map(([query, allowed]) => ['Query', { query }, allowed]),
  ['DropProjection', { tenantId: 1, projection: 'totals' }, ofTable(admin)],
  ['DropIndex', { tenantId: 1, index: 'by_text' }, ofTenant(admin)],
  ['DropTable', notes, ofTable(admin)],
  ['FreezeTenant', { tenantId: 1, frozen: false }, ofCluster(admin)],
  ['MoveTenant', { tenantId: 1, move: '1'.repeat(32), step: 'cancel' }, ofCluster(admin)],
  ['DeleteTenant', { tenantId: 1 }, ofCluster(admin)],
  ['StoreRelease', { ifHead: 0, put: [], remove: [] }, ['deployer']],
  ['Checkpoint', {}, ofCluster(admin)],
  ['Compact', {}, ofCluster(admin)],
];

const watch = (table, source) => ({
  type: 'watch',
  watch: 1,
  after: 0,
  credit: 1,
  body: encodeChangeFilter({ ...notes, table, ...source }),
});
const callBody = (name) => encodeQueryCall({ tenantId: 1, name, input: '' });
const queryCall = (name) => ({ type: 'query', query: { ...question(1, notes).query, body: callBody(name) } });
const liveCall = (name) => ({ ...watch(null), body: callBody(name) });
const status = { type: 'status' };
/** A message without an answer is followed by `status`, which shows that the connection survived it. */
const messages = [
  ['hello', [status], valid],
  ['request', [request(0, 0, new Uint8Array(0))], valid],
  ['request', [request(0, 0, encodeCommands([{ type: 'Compact' }]))], []],
  ['query', [question(1, notes)], ofTable(read)],
  ['query', [queryCall('notes')], ofTable(everyRole)],
  ['query', [queryCall('secret')], ofTenant(everyRole)],
  ['query', [queryCall(null)], ofAnyTable(everyRole)],
  ['watch', [liveCall('notes'), status], ofTable(everyRole)],
  ['watch', [liveCall('secret'), status], ofTenant(everyRole)],
  ['watch', [watch(null, { inbox: 'tenant call' }), status], ofTenant(read)],
  ['queries', [question(1, notes), question(2, notes), question(3, notes)], ofTable(read)],
  ['watch', [watch('notes'), status], ofTable(read)],
  ['watch', [{ ...watch('notes'), set: 1 }, status], ofTable(read)],
  ['watch', [{ ...watch('secret'), set: 1 }, status], ofTenant(read)],
  ['watch', [{ ...liveCall('secret'), set: 1 }, status], ofTenant(everyRole)],
  ['watch', [watch(null), status], ofTenant(read)],
  ...topics.map(([topic, users]) => ['watch', [watch(null, { topic }), status], users(read)]),
  ['watch', [watch(null, { topic: 'secret' }), status], ofTenant(read)],
  ['watch', [watch(null, { inbox: 'notes' }), status], ofTenant(read)],
  ['watch', [watch(null, { inbox: 'table read' }), status], [...ofTenant(read), 'table read']],
  ['watch', [watch(null, { inbox: 'other tenant read' }), status], ofTenant(read)],
  ['watch-more', [{ type: 'watch-more', watch: 1, credit: 1 }, status], valid],
  ['live-next', [{ type: 'live-next', set: 1, after: 0, credit: 1 }, status], valid],
  ['presence', [{ type: 'presence', watch: 1, attempt: 1, value: null }, status], valid],
  ['unwatch', [{ type: 'unwatch', watch: 1 }, status], valid],
  ['cancel-query', [{ type: 'cancel-query', query: 1 }, status], valid],
  ['status', [status], valid],
];

const anyone = [...valid, ...invalid];
const pages = [
  ...['/', '/livez', '/readyz', '/startupz', '/metrics'].map((path) => [path, anyone]),
  ['/status', ofCluster(read)],
  ['/unknown', ofCluster(read)],
];
const memberActions = ['replace', 'add', 'promote', 'remove', 'hand-over'];
const nodeActions = ['/transfer', '/certificate/renew'];
const actions = [
  ...nodeActions,
  ...memberActions.map((kind) => `/members/1/${kind}?dryRun&to=2`),
  '/unknown',
  '/metrics',
];

let cluster;
const tokens = {};

beforeAll(async () => {
  // Thousands of TLS handshakes would take most of the time.
  cluster = await SecureCluster.start(1, { tlsMode: 'allow', deploys: 'allow' });
  cluster.scheme = 'ws';
  for (const [scope, limits] of Object.entries(scopes)) {
    for (const role of everyRole)
      tokens[`${scope} ${role}`] = await cluster.token({ role, subject: `${scope} ${role}`, ...limits });
  }
  tokens.deployer = await cluster.token({ subject: 'deployer', deploy: true });
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 5000);
  const expired = cluster.token({ ttlMs: 1000 });
  clock.mockRestore();
  tokens.expired = await expired;
  tokens.revoked = await cluster.token({ subject: 'revoked' });
  tokens['wrong key'] = await cluster.token({ key: generateSigningKey().privateKey });
  tokens['wrong cluster'] = await cluster.token({ audience: randomId() });
  tokens.altered = tokens['tenant read'].replace(/\..*\./, `.${tokens['cluster admin'].split('.')[1]}.`);
  await (await cluster.connect()).exec({ type: 'RevokeTokens', subject: 'revoked' });
});
afterAll(() => cluster.close());

async function expectAllowed(allowed, attempt) {
  const expected = (name) =>
    allowed.includes(name) ? 'allowed' : invalid.includes(name) ? 'Unauthenticated' : 'PermissionDenied';
  const results = await Promise.all(anyone.map(async (name) => `${name}: ${await attempt(tokens[name])}`));
  expect(results).toEqual(anyone.map((name) => `${name}: ${expected(name)}`));
}

/** What the first answer after the welcome says. Closes the connection. */
async function verdictOf(raw) {
  const answer = await vi.waitUntil(() => raw.received.find(({ type }) => type !== 'welcome'), {
    interval: 5,
    timeout: 20_000,
  });
  raw.close();
  if (answer.type === 'error') return answer.code === 'unauthenticated' ? 'Unauthenticated' : answer.message;
  const refusal = answer.reply?.refusal;
  if ((refusal ?? answer).reason === 'denied') return 'PermissionDenied';
  return refusal === undefined ? 'allowed' : JSON.stringify(refusal);
}

const send = (more) => async (token) => verdictOf(await cluster.hello(token, { more }));

describe('the matrix has a row for', () => {
  const same = (rows, all) => expect([...new Set(rows)].sort()).toEqual([...all].sort());
  const source = (name) => readFileSync(new URL(`../../../packages/node/src/admin/${name}`, import.meta.url), 'utf8');

  it('every command', () =>
    same(
      commands.map(([type]) => type),
      commandTypes,
    ));
  it('every system table', () =>
    same(
      queries.map(([{ table }]) => table),
      [...systemTables, 'notes', 'totals'],
    ));
  it('every message', () =>
    same(
      messages.map(([type]) => type),
      clientMessageSchema.kind === 'union' ? Object.keys(clientMessageSchema.options) : [],
    ));
  it('every route', () => {
    const code = source('admin-http.ts') + source('admin-actions.ts');
    const paths = [...code.matchAll(/'(\/[\w/-]*)'/g)].map(([, path]) => path);
    same([...paths, '/unknown'], [...pages.map(([path]) => path), ...nodeActions]);
    same(/members\\\/\(\\d\)\\\/\((.*?)\)/.exec(code)[1].split('|'), memberActions);
  });
});

it.each(messages)('message %s (%#)', (_type, more, allowed) => expectAllowed(allowed, send(more)));

it.each(queries)('query %j', (query, allowed) => expectAllowed(allowed, send([question(1, query)])));

it.each(commands)('command %s %j', async (type, fields, allowed) => {
  const position = async () => JSON.parse((await cluster.http('GET', '/status', tokens['cluster read'])).body).position;
  const before = await position();
  const body = encodeCommands([{ type, ...fields }]);
  await expectAllowed(allowed, async (token) => {
    if (invalid.some((name) => tokens[name] === token)) return send([request(1, 1, body)])(token);
    const raw = await cluster.hello(token);
    raw.send([request(await raw.register(), 1, body)]);
    return verdictOf(raw);
  });
  expect((await position()) - before, 'only allowed commands reach the log').toBe(allowed.length);
});

const overHttp = (method, path) => async (token) =>
  ({ 401: 'Unauthenticated', 403: 'PermissionDenied' })[(await cluster.http(method, path, token)).status] ?? 'allowed';

const overClientPort = (route) => async (token) => {
  const target = { endpoint: cluster.endpoint(), cluster: cluster.id, replica: 0, ca: cluster.ca };
  const { json } = await requestAction({ ...target, route, token });
  return JSON.parse(json).code ?? 'allowed';
};

it.each(pages)('GET %s', (path, allowed) => expectAllowed(allowed, overHttp('GET', path)));

it.each(['/events', '/overview', '/channels', '/diagnostics'])('GET %s', (path) =>
  expectAllowed(ofCluster(read), overHttp('GET', path)),
);

it('/credentials, on the admin port and on the client port', async () => {
  await expectAllowed(ofCluster(admin), overHttp('GET', '/credentials'));
  await expectAllowed(ofCluster(admin), overClientPort('/credentials'));
});

it('/module, on the client port', () => expectAllowed(ofCluster(admin), overClientPort('/module')));

// A GET of the logs never ends.
it.each(['/releases', '/logs'])('HEAD %s', (path) => expectAllowed(['deployer'], overHttp('HEAD', path)));

it('POST /webhook/test', () => expectAllowed(ofCluster(admin), overHttp('POST', '/webhook/test')));

it('the trial of a release', () => expectAllowed(['deployer'], overClientPort(`/releases/${'0'.repeat(32)}/0`)));

it.each([{ role: 'write' }, { tenantId: 1 }, { tables: ['notes'] }, { topics: ['news'] }])(
  'a token with %j cannot have the right to deploy',
  (limit) => expect(cluster.token({ deploy: true, ...limit })).rejects.toThrow('needs the admin role for all tenants'),
);

it('hides the details of a status from a token that may only call functions', async () => {
  const raw = await cluster.hello(tokens['cluster call'], { more: [status] });
  const { row } = await vi.waitUntil(() => raw.received.find(({ type }) => type === 'status'), { timeout: 20_000 });
  expect(row).toMatchObject({ dataDir: '', pid: 0, stateHash: '', recentHashes: [], diskUsedBytes: 0 });
});

it.each(actions)('action %s, on the admin port and on the client port', async (route) => {
  await expectAllowed(ofCluster(admin), overHttp('POST', route));
  await expectAllowed(ofCluster(admin), overClientPort(route));
});

it('logs admin actions and denials with the caller, and never a token', async () => {
  const [operator, customer] = [
    await cluster.token({ subject: 'ada' }),
    await cluster.token({ subject: 'bob', tenantId: 9 }),
  ];
  await (await cluster.connect({ token: operator })).createTenant({ tenantId: 9, name: 'private' });
  for (const token of [operator, customer]) await cluster.http('POST', `/transfer?token=${token}`, token);
  expect(cluster.log.filter(({ caller }) => ['ada', 'bob'].includes(caller?.subject))).toMatchObject([
    { line: 'admin action authorized', caller: { subject: 'ada' }, commands: [{ type: 'CreateTenant', tenantId: 9 }] },
    { line: 'admin action authorized', caller: { subject: 'ada' }, route: '/transfer' },
    { line: 'access denied', caller: { subject: 'bob', tenantId: 9 } },
  ]);
  expect(JSON.stringify(cluster.log)).not.toContain('eyJ');
});

import { once } from 'node:events';
import https from 'node:https';
import { createServer } from 'node:net';
import { json } from 'node:stream/consumers';
import { readUnverifiedToken } from '@kimberlite/auth';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { NodeTls } from '../../../packages/node/src/security/node-tls.ts';
import { cli } from '../../support/cli.ts';
import { SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

// Three nodes with TLS and tokens. They advertise an address that leads to no node, as behind a one-way firewall.

let advertisedDials = 0;
const advertised = createServer((socket) => {
  advertisedDials += 1;
  socket.destroy();
});
let cluster: SecureCluster;
let settings: object;
let admin: string;

function post(replica: number, path: string, body: unknown, token: string | null = admin, more = {}, at = cluster) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }), ...more };
  const target = { host: '127.0.0.1', port: at.basePort + replica, ca: at.ca, agent: false };
  return new Promise<{ status: number | undefined; body: unknown }>((resolve, reject) => {
    https
      .request({ ...target, method: 'POST', path: `/v1/${path}`, headers }, async (response) =>
        resolve({ status: response.statusCode, body: await json(response) }),
      )
      .on('error', reject)
      .end(typeof body === 'string' ? body : JSON.stringify(body));
  });
}

const notes = { tenantId: 1, table: 'notes' };
const insert = (id: unknown, more = {}) => ({ type: 'Insert', ...notes, row: { id, ...more } });
const schema = [
  { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
  { type: 'CreateTable', ...notes, columns: { id: 'int', text: 'text?', data: 'bytes?' }, primaryKey: ['id'] },
];
const primary = async (): Promise<number> => JSON.parse((await cluster.http('GET', '/status', admin)).body).primary;
const backup = async (): Promise<number> => ((await primary()) + 1) % 3;

beforeAll(async () => {
  await once(advertised.listen(0, '127.0.0.1'), 'listening');
  settings = { advertisedClient: `wss://127.0.0.1:${advertised.address().port}` };
  cluster = await SecureCluster.start(3, settings);
  admin = await cluster.token();
  expect((await post(0, 'exec', schema)).status).toBe(200);
});
afterAll(async () => {
  await cluster?.close();
  advertised.close();
});

test('every node writes and reads, without dialling an advertised address', async () => {
  const before = advertisedDials;
  for (const replica of cluster.replicas) {
    expect(await post(replica, 'exec', insert(replica))).toMatchObject({ status: 200, body: [{ ok: true }] });
    const read = await post((replica + 1) % 3, 'query', { ...notes, select: ['id'], where: { id: replica } });
    expect(read).toMatchObject({ status: 200, body: { rows: [{ id: replica }] } });
  }
  expect(advertisedDials).toBe(before);
});

test("the responses equal the CLI's JSON output", async () => {
  cluster.write('admin.token', admin);
  const access = ['--endpoints', cluster.endpoint(await primary()), '--ca', cluster.path('ca.pem')];
  const viaCli = async (verb: string, body: unknown): Promise<string> =>
    (await cli([verb, JSON.stringify(body), '--json', ...access, '--token-file', cluster.path('admin.token')])).out;
  const masked = (text: string): unknown => JSON.parse(text.replace(/"(position|timestamp)":\d+/g, '"$1":0'));
  const large = { ...insert('9007199254740993', { text: 'é😀', data: 'AQID' }), idempotencyId: 'large' };
  await post(0, 'exec', large);
  for (const [verb, body, status] of [
    ['exec', [large, [insert('9007199254740993'), 7]], 207],
    ['query', { ...notes, orderBy: [{ column: 'id', direction: 'desc' }], limit: 1, explain: true }, 200],
    ['query', { ...notes, table: 'absent' }, 404],
  ] as const) {
    const answer = await post(await backup(), verb, body);
    expect([answer.status, masked(JSON.stringify(answer.body))]).toEqual([status, masked(await viaCli(verb, body))]);
  }
});

test('the HTTP status reflects the kind of rejection', async () => {
  const bodies = [
    insert(10),
    insert(10),
    insert('ten'),
    { type: 'Nonsense' },
    [],
    insert(11, { text: 'x'.repeat(1_100_000) }),
  ];
  const statuses = [];
  for (const body of bodies) statuses.push((await post(1, 'exec', body)).status);
  expect(statuses).toEqual([200, 409, 422, 400, 200, 413]);
});

test('JSON lines of several megabytes run in order through a backup', async () => {
  const text = 'x'.repeat(1000);
  const lines = Array.from({ length: 3000 }, (_, i) => JSON.stringify(insert(10_000 + i, { text })));
  const { status, body } = await post(await backup(), 'exec', lines.join('\n'));
  const positions = body.map(({ position }) => position - body[0].position);
  expect([status, positions]).toEqual([200, lines.map((_, i) => i)]);
});

test('an Idempotency-Key applies a request once, on whichever node', async () => {
  for (const body of [insert(20), [insert(21), insert(22)]]) {
    const key = `key-${Array.isArray(body)}`;
    const first = await post(0, 'exec', body, admin, { 'idempotency-key': key });
    const second = await post(1, 'exec', body, admin, { 'idempotency-key': `"${key}"` });
    expect(second).toEqual({ status: 200, body: first.body.map((row) => ({ ...row, isReplay: true })) });
  }
  const reused = await post(2, 'exec', insert(23), admin, { 'idempotency-key': 'key-false' });
  expect(reused).toMatchObject({ status: 409, body: [{ error: { code: 'DuplicateIdempotencyId' } }] });
});

test('an Idempotency-Key that is reused with another body refuses the whole request', async () => {
  const [a, b, c, d] = [50, 51, 52, 53].map((id) => insert(id));
  const other = [
    { type: 'CreateTenant', tenantId: 5, name: 'other' },
    { ...schema[1], tenantId: 5 },
  ];
  const cases = [
    { first: a, reused: [[a, d]] },
    { first: [b, c], reused: [b, d, [b, c, d], [b, d], [d, c], [c, b], [7, c, d], [b, c, other[0]]] },
    { first: other, reused: [[other[1], { ...d, tenantId: 5 }]] },
  ];
  for (const [i, { first, reused }] of cases.entries()) {
    const send = (replica: number, body: unknown) =>
      post(replica % 3, 'exec', body, admin, { 'idempotency-key': `reused-${i}` });
    expect((await send(0, first)).status).toBe(200);
    for (const [replica, body] of reused.entries()) expect((await send(replica + 1, body)).status).toBe(409);
    expect((await send(2, first)).body.every(({ isReplay }) => isReplay)).toBe(true);
  }
  expect((await post(0, 'query', { ...notes, where: { id: 53 } })).body.rows).toEqual([]);
});

test('concurrent requests that return large rows all succeed, each in its order', async () => {
  const text = 'x'.repeat(200_000);
  await post(0, 'exec', [insert(60, { text }), insert(61)]);
  const touch = (id: number) => ({ type: 'Update', ...notes, key: { id }, set: { data: null }, returning: true });
  const mixed = Array.from({ length: 24 }, (_, i) => touch(60 + (i % 2)));
  const bodies = [mixed, mixed, ...Array(8).fill(touch(60))];
  for (const { status, body } of await Promise.all(bodies.map((body) => post(1, 'exec', body)))) {
    const positions = body.map(({ position }) => position);
    expect([status, positions]).toEqual([200, positions.toSorted((a, b) => a - b)]);
  }
});

test('a caller has the rights of its own token, on the primary and on a backup', async () => {
  const reader = await cluster.token({ role: 'read', tenantId: 1 });
  const other = await cluster.token({ role: 'write', tenantId: 2 });
  const nodes = [await primary(), await backup()];
  for (const replica of nodes) {
    const statuses = async (token: string | null) => [
      (await post(replica, 'query', { ...notes, limit: 1 }, token)).status,
      (await post(replica, 'exec', { ...insert(30), type: 'Upsert' }, token)).status,
    ];
    expect(await statuses(admin)).toEqual([200, 200]);
    expect(await statuses(reader)).toEqual([200, 403]);
    expect(await statuses(other)).toEqual([403, 403]);
    expect(await statuses(null)).toEqual([401, 401]);
    expect(await statuses(`${admin.slice(0, -8)}AAAAAAAA`)).toEqual([401, 401]);
  }
  const { tokenId } = readUnverifiedToken(reader);
  expect((await post(0, 'exec', { type: 'RevokeTokens', tokenId })).status).toBe(200);
  for (const replica of nodes) expect((await post(replica, 'query', notes, reader)).status).toBe(401);
});

test('writes through a backup take effect once while the primary is restarted', async () => {
  const [old, through] = [await primary(), await backup()];
  let isRestarted = false;
  const restarted = cluster.restart(old, settings).then(() => {
    isRestarted = true;
  });
  const writer = async (firstId: number): Promise<void> => {
    for (let id = firstId; !isRestarted || id < firstId + 3; id++) {
      expect(await post(through, 'exec', insert(id))).toMatchObject({ status: 200 });
    }
  };
  await Promise.all([restarted, writer(100_000), writer(200_000)]);
  await until('another replica is the primary', async () => (await primary()) !== old);
});

test('a node that requires neither tokens nor TLS does not weaken what it forwards', async () => {
  const mixed = await SecureCluster.format(3);
  onTestFinished(() => mixed.close());
  // As the primary, replica 2 would serve a caller without a token. Its restart makes it a backup, and the long timeout
  // keeps a busy machine from electing it later.
  const lenient = { tlsMode: 'allow', failureTimeoutMs: '10000' };
  await Promise.all(mixed.replicas.map((replica) => mixed.restart(replica, lenient)));
  await mixed.settled();
  await mixed.restart(2, { authMode: 'allow', ...lenient });
  await mixed.settled();
  expect(JSON.parse((await mixed.http('GET', '/status', await mixed.token())).body).primary).not.toBe(2);
  const dials = vi.spyOn(NodeTls.prototype, 'dialOptions');
  onTestFinished(() => dials.mockRestore());
  expect((await post(2, 'exec', schema, await mixed.token(), {}, mixed)).status).toBe(200);
  const forwarded = dials.mock.results.filter((_, i) => dials.mock.calls[i]?.[0] !== undefined);
  expect(new Set(forwarded.map(({ value }) => value?.rejectUnauthorized))).toEqual(new Set([true]));
  expect(await post(2, 'exec', insert(1), null, {}, mixed)).toMatchObject({ status: 401 });
});

test('a write that was sent but not committed has the status 504', async () => {
  const last = await primary();
  await post(last, 'exec', insert(40));
  await Promise.all(cluster.nodes.filter((_, replica) => replica !== last).map((node) => node.stop()));
  const error = { code: 'Timeout', outcome: 'unknown', retryable: false };
  expect(await post(last, 'exec?timeoutMs=300', insert(41))).toMatchObject({ status: 504, body: [{ error }] });
});

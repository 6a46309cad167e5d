import { once } from 'node:events';
import { request } from 'node:http';
import { connect } from 'node:net';
import { clusterId, replicaId } from '@kimberlite/base';
import type { StatusRow } from '@kimberlite/wire';
import { afterEach, describe, expect, it } from 'vitest';
import { OriginCheck } from '../src/network/origin-check.ts';
import type { AdminActions } from '../src/admin/admin-actions.ts';
import { AdminHttp, type AdminOptions } from '../src/admin/admin-http.ts';
import { ListenError } from '../src/network/listen.ts';
import { SocketBudget } from '../src/network/socket-budget.ts';
import { eventually } from './eventually.ts';
import { quietMetrics, RecordingLogger } from './records.ts';

const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

const row: StatusRow = {
  cluster: clusterId('0'.repeat(32)),
  replica: replicaId(1),
  endpoint: 'ws://127.0.0.1:7002',
  adminUrl: 'http://127.0.0.1:7022',
  dataDir: '/data',
  pid: 1,
  reachable: true,
  role: 'backup',
  status: 'normal',
  view: 3,
  primary: replicaId(0),
  epoch: 0,
  voters: [0, 1, 2],
  standbys: [],
  op: 9,
  commit: 8,
  checkpoint: 0,
  position: 7,
  stateHash: 'ab',
  stateHashOp: 8,
  version: '0.1.0',
  versionInForce: 1,
  versionNewest: 1,
  clockOffsetUs: null,
  diskUsedBytes: 0,
  divergence: null,
  diskRoom: 'enough',
  damageFound: 0,
  damageRepaired: 0,
  members: [],
};

const noActions: AdminActions = {
  replace: async (replica) => ({ ok: false, reason: `replica ${replica}: nobody replaces anything here` }),
  change: async ({ type }) => ({ ok: false, reason: `nobody can ${type} anything here`, again: false }),
  transfer: () => ({ ok: true }),
};

async function admin(changes: Partial<AdminOptions> = {}) {
  const metrics = quietMetrics();
  metrics.watchGauge('replica_view', () => row.view);
  const http = new AdminHttp({
    authorize: async () => null,
    budget: new SocketBudget('admin', 256, new RecordingLogger()),
    access: new OriginCheck({ hosts: ['db-1.example.com'], origins: () => ['http://db-0.example.com:7021'] }),
    pages: { '/': '<!doctype html><title>page</title>' },
    registry: metrics.registry,
    status: () => row,
    live: () => [{ name: 'process', problem: null }],
    actions: noActions,
    ready: () => [
      { name: 'log', problem: null },
      { name: 'replica', problem: 'is in view-change' },
    ],
    started: () => [{ name: 'log', problem: 'is being read' }],
    ...changes,
  });
  const at = await http.listen({ host: '127.0.0.1', port: 0 });
  closing.push(() => http.stop());
  return at.port;
}

interface Answer {
  readonly status: number | undefined;
  readonly headers: NodeJS.Dict<string | string[]>;
  readonly body: string;
}

function get(port: number, path: string, headers: Record<string, string> = {}, method = 'GET'): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const outgoing = request({ host: '127.0.0.1', port, path, method, headers }, (response) => {
      let body = '';
      response.on('data', (chunk: Buffer) => {
        body += chunk.toString();
      });
      response.on('end', () => resolve({ status: response.statusCode, headers: response.headers, body }));
    });
    outgoing.on('error', reject);
    outgoing.end();
  });
}

describe('health', () => {
  it('lists one check per line, with 503 if one fails', async () => {
    const port = await admin();
    expect(await get(port, '/livez')).toMatchObject({ status: 200, body: '[+]process ok\n' });
    expect(await get(port, '/readyz')).toMatchObject({
      status: 503,
      body: '[+]log ok\n[-]replica is in view-change\n',
    });
    expect(await get(port, '/startupz?verbose')).toMatchObject({ status: 503, body: '[-]log is being read\n' });
  });
});

describe('routes', () => {
  it('/status returns the status row as JSON', async () => {
    const answer = await get(await admin(), '/status');
    expect(answer.headers['content-type']).toContain('application/json');
    expect(JSON.parse(answer.body)).toEqual(row);
  });

  it('/metrics describes the replica from the first scrape', async () => {
    const { body, headers } = await get(await admin(), '/metrics');
    expect(headers['content-type']).toContain('text/plain');
    expect(body).toContain('kimberlite_replica_view 3\n');
  });

  it('/ serves the page and forbids framing', async () => {
    const answer = await get(await admin(), '/');
    expect(answer.body).toContain('<title>page');
    expect(answer.headers['content-security-policy']).toContain("frame-ancestors 'none'");
  });

  it('an unknown path gets 404, and a method other than GET gets 405', async () => {
    const port = await admin();
    expect((await get(port, '/../etc/passwd')).status).toBe(404);
    for (const method of ['POST', 'PUT', 'DELETE', 'OPTIONS'])
      expect((await get(port, '/status', {}, method)).status).toBe(405);
  });
});

it('a connection that does not read its response is closed after the idle timeout', async () => {
  const port = await admin({ pages: { '/': 'x'.repeat(20_000_000) }, idleMaxMs: 100 });
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  closing.push(() => socket.destroy());
  socket.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n');
  // The server ignores empty lines between requests, and writing them fails once it has closed the socket.
  const probing = setInterval(() => socket.write('\r\n'), 400);
  closing.push(() => clearInterval(probing));
  await eventually('it is gone', () => socket.destroyed);
});

describe('operator actions', () => {
  const actionHeaders = { 'x-kimberlite-action': '1' };
  it('get 200 on success, 409 on refusal and 404 for an unknown route', async () => {
    const port = await admin();
    const transferred = await get(port, '/transfer', actionHeaders, 'POST');
    expect([transferred.status, JSON.parse(transferred.body)]).toEqual([200, { ok: true }]);
    const replaced = await get(port, '/members/2/replace', actionHeaders, 'POST');
    expect([replaced.status, JSON.parse(replaced.body)]).toMatchObject([
      409,
      { ok: false, reason: 'replica 2: nobody replaces anything here' },
    ]);
    expect((await get(port, '/members/22/replace', actionHeaders, 'POST')).status).toBe(404);
    expect((await get(port, '/transfer', actionHeaders)).status).toBe(404);
  });

  it('run only if they name this cluster', async () => {
    const done: string[] = [];
    const transfer = () => {
      done.push('transfer');
      return { ok: true } as const;
    };
    const port = await admin({ actions: { ...noActions, transfer } });
    const other = await get(port, '/transfer', { 'x-kimberlite-action': 'f'.repeat(32) }, 'POST');
    expect([other.status, JSON.parse(other.body)]).toMatchObject([409, { ok: false, again: false }]);
    expect(done).toEqual([]);
    const own = await get(port, '/transfer', { 'x-kimberlite-action': row.cluster }, 'POST');
    expect([own.status, done]).toEqual([200, ['transfer']]);
  });

  it('are refused without the action header or from a foreign origin', async () => {
    const port = await admin();
    expect((await get(port, '/transfer', {}, 'POST')).status).toBe(405);
    expect((await get(port, '/transfer', { ...actionHeaders, origin: 'http://evil.example' }, 'POST')).status).toBe(
      403,
    );
  });
});

describe('host and origin checks', () => {
  it.each<[string, Record<string, string>, number, string | undefined]>([
    ['a program', {}, 200, undefined],
    ['a known name', { host: 'db-1.example.com:7021' }, 200, undefined],
    ['a rebound name', { host: 'evil.example' }, 403, undefined],
    ["another node's dashboard", { origin: 'http://db-0.example.com:7021' }, 200, 'http://db-0.example.com:7021'],
    ['its own page', { host: 'localhost:7021', origin: 'http://localhost:7021' }, 200, 'http://localhost:7021'],
    ['a foreign page', { origin: 'http://evil.example' }, 403, undefined],
  ])('%s', async (_, headers, status, allowed) => {
    const answer = await get(await admin(), '/status', headers);
    expect([answer.status, answer.headers['access-control-allow-origin']]).toEqual([status, allowed]);
    if (status === 403) expect(answer.body).toMatch(/allowed(Hosts|Origins)/);
  });
});

it.each([
  ['db.example.com.', 'db.example.com.:7021'],
  ['db.example.com.', 'db.example.com'],
  ['FD00:0::12', '[fd00::12]:7021'],
  ['[fd00::12]', '[fd00:0:0::12]'],
])('the allowed host %s accepts the Host header %s', (name, host) => {
  expect(new OriginCheck({ hosts: [name], origins: () => [] }).hostAllowed(host, '10.0.0.1')).toBe(true);
});

it('a port in use fails with its key and the fix', async () => {
  const port = await admin();
  const second = new AdminHttp({
    authorize: async () => null,
    budget: new SocketBudget('admin', 256, new RecordingLogger()),
    access: new OriginCheck({ hosts: [], origins: () => [] }),
    pages: {},
    registry: quietMetrics().registry,
    status: () => row,
    live: () => [],
    actions: noActions,
    ready: () => [],
    started: () => [],
  });
  const failure = await second.listen({ host: '127.0.0.1', port }).catch((error: unknown) => error);
  expect(failure).toBeInstanceOf(ListenError);
  expect(String(failure)).toMatch(new RegExp(`admin port 127.0.0.1:${port} is in use.*--admin, KIMBERLITE_ADMIN`));
});

it('an offer to upgrade to HTTP/2 is served over HTTP/1.1', async () => {
  const offer = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABk' };
  expect((await get(await admin(), '/status', offer)).status).toBe(200);
});

it('keep-alive connections of admitted callers do not lock out a health check', async () => {
  const port = await admin({ budget: new SocketBudget('admin', 2, new RecordingLogger()) });
  for (let i = 0; i < 2; i++) {
    const socket = connect(port, '127.0.0.1').on('error', () => {});
    closing.push(() => socket.destroy());
    socket.write('GET /status HTTP/1.1\r\nhost: localhost\r\n\r\n');
    await once(socket, 'data');
  }
  expect((await get(port, '/livez')).status).toBe(200);
});

import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { protocolVersion, sha256Hasher } from '@kimberlite/base';
import { Flights } from '@kimberlite/client/embedded';
import { subjectLimitsDefault } from '@kimberlite/host';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Fleet } from '../src/fleet/fleet.ts';
import { Gateway } from '../src/gateway/gateway.ts';
import { SdkClients } from '../src/gateway/sdk-clients.ts';
import { Site } from '../../app-runtime/src/site/site.ts';
import { HttpApi, type HttpApiOptions } from '../src/http-api/http-api.ts';
import { bodyBytesMax, bodyBytesTotalMax, commandsMax, requestsMax } from '../src/callers/http-limits.ts';
import { InputScheduler } from '../src/network/client/input-scheduler.ts';
import { OriginCheck } from '../src/network/origin-check.ts';
import { SocketBudget } from '../src/network/socket-budget.ts';
import { Authenticator } from '../src/security/authenticator.ts';
import { Visitors } from '../src/security/visitors.ts';
import { quietMetrics, RecordingLogger } from './records.ts';

// The HTTP API in front of a node that never answers. test/e2e/http has it on real clusters.

const silentStream = (): Duplex => new Duplex({ read: () => {}, write: (_chunk, _encoding, done) => done() });
const fleet = new Fleet({ config: {}, state: () => null });
const anyQuery = '{"tenantId":1,"table":"notes"}';
const anyCommand = '{"type":"Checkpoint"}';
const wait = { timeout: 20_000 };

async function start(changes: Partial<HttpApiOptions> = {}) {
  const [logger, metrics] = [new RecordingLogger(), quietMetrics()];
  const deliver = vi.fn(() => () => {});
  const flights = new Flights({
    self: 0,
    members: () => [0],
    view: () => ({ view: 0, primary: 0 }),
    isServing: () => true,
    deliverTo: () => deliver,
    newClient: () => 'a'.repeat(32),
    hasher: sha256Hasher,
    nowMs: () => performance.now(),
    after: (ms, work) => setTimeout(work, ms),
  });
  const api = new HttpApi({
    site: new Site(() => undefined),
    gateway: new Gateway({ flights, fleet, isMutation: () => true, versionInForce: () => protocolVersion }),
    fleet,
    access: new OriginCheck({ hosts: [], origins: () => ['https://app.example'] }),
    authenticator: new Authenticator({ verifier: null, isRequired: false, logger, metrics }),
    visitors: new Visitors({ clientsMax: 10 }, { authMode: null, descriptorsMax: Infinity, metrics }),
    isPublic: () => false,
    actionCallers: { actions: { router: { isEmpty: true }, find: () => undefined } },
    revocationOf: () => null,
    inputs: new InputScheduler(),
    subjectLimits: () => subjectLimitsDefault,
    callWaitMs: () => 0,
    budget: new SocketBudget('client', 100, logger),
    versionInForce: () => protocolVersion,
    unreadBytesMax: 1_000_000,
    logger,
    metrics,
    ...changes,
  });
  const server = createServer((request, response) => api.serve(request, response)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  onTestFinished(async () => {
    vi.restoreAllMocks();
    server.close().closeAllConnections();
    await api.stop();
  });
  const call = (path: string, init: RequestInit) => fetch(`http://127.0.0.1:${port}${path}`, init);
  const post = async (path: string, body: RequestInit['body'], headers = {}) => {
    const init = { method: 'POST', body, duplex: 'half', headers: { 'content-type': 'application/json', ...headers } };
    const response = await call(path, init as RequestInit);
    return { status: response.status, body: (await response.json()) as unknown };
  };
  const raw = (text: string): Socket => {
    const socket = connect(port, '127.0.0.1').on('error', () => {});
    socket.write(text);
    return socket;
  };
  /** 503 while the node is full, and otherwise 400. */
  const probe = async (): Promise<number> => (await post('/v1/query', '1')).status;
  return { api, call, post, raw, probe, deliver };
}

const requestText = (path: string, body: string, length = body.length): string =>
  `POST ${path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${length}\r\n\r\n${body}`;

const keyed = (key: string) => ({ 'idempotency-key': key });

test.each<[string, string, RequestInit['body'], object, number]>([
  ['unknown path', '/v1/other', anyQuery, {}, 404],
  ['only URL parameter', '/v1/query?timeoutMs=0', anyQuery, {}, 400],
  ['origin https://other.example', '/v1/exec', anyCommand, { origin: 'https://other.example' }, 403],
  ['origin null', '/v1/exec', anyCommand, { origin: 'null' }, 403],
  ['"text/plain"', '/v1/exec', anyCommand, { 'content-type': 'text/plain; application/json' }, 415],
  ['use --json', '/v1/exec', anyCommand, { 'content-type': 'application/x-www-form-urlencoded' }, 415],
  ['charset=latin1', '/v1/exec', anyCommand, { 'content-type': 'application/json; charset=latin1' }, 415],
  ['uncompressed', '/v1/exec', anyCommand, { 'content-encoding': 'gzip' }, 415],
  ['is empty', '/v1/exec', ' \n', {}, 400],
  ['not UTF-8', '/v1/exec', Buffer.from('{"name":"é"}', 'latin1'), {}, 400],
  ['convert it', '/v1/exec', Buffer.from(anyCommand, 'utf16le'), {}, 400],
  ['not JSON', '/v1/query', '{"a":', {}, 400],
  ['__proto__', '/v1/exec', '{"__proto__":{}}', {}, 400],
  ['1234567890123456789 would become', '/v1/exec', '{"type":"Publish","message":[1234567890123456789]}', {}, 400],
  ['1e-400 would become 0', '/v1/query', '{"where":{"a":{"gt":1e-400}}}', {}, 400],
  ['Line 3', '/v1/exec', `${anyCommand}\r\n\r\n{`, {}, 400],
  ['a command must be', '/v1/exec', '7', {}, 400],
  ['a query must be', '/v1/query', '\ufeff[]', {}, 400],
  ['printable ASCII', '/v1/exec', anyCommand, keyed('k'.repeat(124)), 400],
  ['only one of them', '/v1/exec', '{"type":"Checkpoint","idempotencyId":"a"}', keyed('b'), 400],
  ['commands; split', '/v1/exec', `[${Array(commandsMax + 1).fill(anyCommand)}]`, {}, 413],
  ['bytes; split', '/v1/exec', ' '.repeat(bodyBytesMax + 1), {}, 413],
  ['larger than', '/v1/exec', new Blob([' '.repeat(bodyBytesMax + 1)]).stream(), {}, 413],
])('a refusal states: %s', async (message, path, body, headers, status) => {
  const { post, deliver } = await start();
  const error = { message: expect.stringContaining(message), outcome: 'not-applied', retryable: false };
  expect(await post(path, body, headers)).toMatchObject({ status, body: { ok: false, error } });
  expect(deliver).not.toHaveBeenCalled();
});

test('only an allowed origin passes the preflight, and only POST runs', async () => {
  const { call } = await start();
  const preflight = async (origin: string) => {
    const { status, headers } = await call('/v1/exec', { method: 'OPTIONS', headers: { origin } });
    return [status, headers.get('access-control-allow-origin'), headers.get('access-control-allow-headers')];
  };
  const allowed = 'authorization, content-type, idempotency-key';
  expect(await preflight('https://app.example')).toEqual([204, 'https://app.example', allowed]);
  expect(await preflight('https://other.example')).toEqual([403, null, null]);
  const { status, headers } = await call('/v1/query', {});
  expect([status, headers.get('allow')]).toEqual([405, 'OPTIONS, POST']);
});

test('a web page can read when to try again', async () => {
  const { api, call } = await start();
  api.refuseNew();
  const headers = { origin: 'https://app.example', 'content-type': 'application/json' };
  const response = await call('/v1/exec', { method: 'POST', body: anyCommand, headers });
  expect([response.status, response.headers.get('retry-after')]).toEqual([503, '1']);
  expect(response.headers.get('access-control-expose-headers')).toContain('retry-after');
});

test('a request keeps its own timeout behind a batch that is stuck', async () => {
  const { post, deliver } = await start();
  const stuck = post('/v1/exec', anyCommand).catch(() => {});
  await vi.waitUntil(() => deliver.mock.calls.length > 0, wait);
  const answer = await Promise.race([stuck, post('/v1/exec?timeoutMs=20', anyCommand)]);
  expect(answer).toMatchObject({ status: 503, body: [{ error: { code: 'Timeout', outcome: 'not-applied' } }] });
});

test('an unknown Host is refused', async () => {
  const { raw } = await start();
  const [answer] = await once(raw(requestText('/v1/query', anyQuery).replace('localhost', 'rebound.example')), 'data');
  expect(String(answer)).toMatch(/^HTTP\/1.1 403 [^]*allowedHosts/);
});

test('a command that never left the node times out as not applied', async () => {
  const { post } = await start();
  const error = { code: 'Timeout', outcome: 'not-applied', retryable: true };
  expect(await post('/v1/exec?timeoutMs=20', anyCommand)).toMatchObject({ status: 503, body: [{ ok: false, error }] });
});

test('requests are bounded, and a disconnect cancels their queries', async () => {
  const { raw, probe } = await start();
  const query = vi.spyOn(Gateway.prototype, 'query');
  const socket = raw(requestText('/v1/query', anyQuery).repeat(requestsMax));
  await vi.waitUntil(() => query.mock.calls.length === requestsMax, wait);
  expect(await probe()).toBe(503);
  socket.destroy();
  const results = await Promise.all(query.mock.results.map(({ value }) => value));
  expect(new Set(results.map((result) => result.failure?.code))).toEqual(new Set(['Aborted']));
  await vi.waitUntil(async () => (await probe()) === 400, wait);
});

test('unfinished bodies are bounded together, until their connections close', async () => {
  const { raw, probe } = await start();
  const unfinished = requestText('/v1/exec', ' '.repeat(bodyBytesMax - 1), bodyBytesMax);
  const sockets = Array.from({ length: bodyBytesTotalMax / bodyBytesMax }, () => raw(unfinished));
  await vi.waitUntil(async () => (await probe()) === 503, wait);
  for (const socket of sockets) socket.destroy();
  await vi.waitUntil(async () => (await probe()) === 400, wait);
});

test('a response beyond the bound on unread bytes is replaced by an error', async () => {
  const { post } = await start({ unreadBytesMax: 150_000 });
  const answer = (length: number) => ({
    type: 'answer',
    answer: { rows: [{ text: 'x'.repeat(length) }], position: 1, timestamp: 1 },
  });
  const query = vi.spyOn(Gateway.prototype, 'query').mockResolvedValue(answer(100_000));
  for (let i = 0; i < 3; i++) expect((await post('/v1/query', anyQuery)).status).toBe(200);
  query.mockResolvedValue(answer(200_000));
  expect(await post('/v1/query', anyQuery)).toMatchObject({ status: 503, body: { error: { code: 'Overloaded' } } });
});

test('a stopping node answers the requests that it cannot finish', async () => {
  const { api, post, deliver } = await start();
  const answer = post('/v1/exec', anyCommand);
  await vi.waitUntil(() => deliver.mock.calls.length > 0, wait);
  await api.stop();
  const error = { code: 'Unavailable', outcome: 'not-applied', retryable: true };
  expect(await answer).toMatchObject({ status: 503, body: [{ error }] });
  expect(await post('/v1/exec', anyCommand)).toMatchObject({ status: 503, body: { error } });
});

test('the pool shares a client only for equal keys, and replaces only idle ones', async () => {
  const pool = new SdkClients(
    { fleet, openStream: silentStream, capacityProblem: () => null, versionInForce: () => 1 },
    2,
  );
  onTestFinished(() => pool.close());
  const lease = (token: string, isEncrypted = false) => {
    const held = {};
    held.ended = pool.use(
      { token, isEncrypted },
      1,
      'query',
      (driver) => new Promise((release) => Object.assign(held, { driver, release })),
    );
    return held;
  };
  const [plain, again, encrypted] = [lease('a'), lease('a'), lease('a', true)];
  expect([again.driver === plain.driver, encrypted.driver === plain.driver]).toEqual([true, false]);
  plain.release();
  await plain.ended;
  expect((await lease('b').ended).failure.message).toContain('try again');
  again.release();
  await again.ended;
  expect(lease('b').driver).toBeDefined();
  expect(await plain.driver.command(new Uint8Array(1), {})).toMatchObject({ failure: { code: 'Closed' } });
});

import { once } from 'node:events';
import { request } from 'node:http';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { serve } from '@hono/node-server';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.ts';
import { web } from './routes-app.mjs';

let cluster, peer, url, peerUrl;

beforeAll(async () => {
  peer = serve({ fetch: web.fetch, port: 0, hostname: '127.0.0.1', overrideGlobalObjects: false });
  cluster = await startCluster({ nodes: 1, settings: { functions: join(import.meta.dirname, 'routes-app.mjs') } });
  url = cluster.member(0).endpoint.replace('ws', 'http');
  peerUrl = `http://127.0.0.1:${peer.address().port}`;
});

afterAll(async () => {
  peer.close().closeAllConnections();
  await cluster?.destroy();
});

/** Unlike `fetch`, it neither adds headers nor decodes the body. */
async function send(line: string, sent = {}, body = '', base = url) {
  const [method, path] = line.split(' ');
  const [response] = await once(request(base + path, { method, headers: sent }).end(Buffer.from(body)), 'response');
  const { date: _date, 'keep-alive': _keepAlive, ...headers } = response.headers;
  return { status: response.statusCode, headers, body: Buffer.concat(await response.toArray()).toString('latin1') };
}

const chunked = { 'transfer-encoding': 'chunked' };
const shop = { origin: 'https://shop.test' };

test("a process's first fetch fails if its connection closes at once", async () => {
  const closing = createServer((socket) => socket.destroy());
  onTestFinished(() => void closing.close());
  await once(closing.listen(0, '127.0.0.1'), 'listening');
  expect((await send('POST /copy', {}, `http://127.0.0.1:${closing.address().port}`)).body).toContain('fetch failed');
});

test.for([
  ['GET /web/query?tenantId=acme&q=%C3%A9', shop],
  ['GET /web/query', { 'if-none-match': '"bf21a9e8fbc5a3846fb05b4fa0859e0917b2202f"' }],
  ['HEAD /web/query', { origin: 'https://other.test' }],
  ['OPTIONS /web/form', { 'access-control-request-method': 'POST', ...shop }],
  ['GET /web/cookies', { cookie: Buffer.from('n=café').toString('latin1') }],
  ['DELETE /web/empty'],
  ['GET /web/file'],
  ['HEAD /web/file'],
  ['GET /web/events'],
  ['GET /web/packed/gzip'],
  ['GET /web/packed/deflate'],
  ['GET /web/packed/br'],
  ['GET /web/missing'],
  ['POST /web/form', { 'content-type': 'application/x-www-form-urlencoded' }, 'a=1&b=%C3%A9'],
  ['POST /web/text', {}, '\ufeffé'],
  ['POST /web/text', chunked, 'é'.repeat(100_000)],
  ['POST /web/twice', {}, '[1]'],
])('Hono answers %s as on its own server', async ([line, headers, body]) => {
  const expected = await send(line, headers, body, peerUrl);
  // That server adds a type even to a response that cannot have content.
  if ([204, 304].includes(expected.status)) delete expected.headers['content-type'];
  expect(await send(line, headers, body)).toEqual(expected);
});

test("a query's uncaught rejection is the caller's error, and shows only its code", async () => {
  const { status, body } = await send('GET /page');
  expect([status, JSON.parse(body).error]).toMatchObject([422, { code: 'FunctionRejected', reason: 'NoSuchPage' }]);
  expect(body).not.toContain('secret');
});

test('a request can be changed and passed on', async () => {
  expect((await send('POST /pass', {}, 'body')).body).toBe('["1, 2","body"]');
});

test.for(['gzip', 'deflate', 'br'])('a copy of a fetched %s response is readable', async (encoding) => {
  const { headers, body } = await send('POST /copy', {}, `${peerUrl}/web/packed/${encoding}`);
  expect([headers['content-encoding'], body]).toEqual([undefined, 'tea '.repeat(5000)]);
});

test("a stream's wrong length is dropped, or cuts the response if the route has vouched for it", async () => {
  for (const length of [1, 9]) {
    expect((await send(`GET /stated/${length}`)).body).toBe('abc');
    await expect(send(`GET /exact/${length}`)).rejects.toThrow();
  }
});

test("a route admits its site's forms and its listed origins, and sees the address", async () => {
  const own = await send('POST /about', { origin: 'null', 'sec-fetch-site': 'same-origin' });
  expect([JSON.parse(own.body).address, own.headers['access-control-allow-origin']]).toEqual(['127.0.0.1', undefined]);
  expect((await send('POST /about', { origin: 'null', 'sec-fetch-site': 'cross-site' })).status).toBe(403);
  expect((await send('POST /about', shop)).headers['access-control-allow-origin']).toBe(shop.origin);
  expect((await send('OPTIONS /about', { 'access-control-request-method': 'POST', ...shop })).status).toBe(204);
  expect((await send('POST /echo', shop)).status).toBe(403);
  expect((await send('GET /web/query', { host: 'other.test' })).status).toBe(403);
});

test("a body streams, up to its route's limit", async () => {
  const upload = request(`${url}/echo`, { method: 'POST' });
  upload.write('first');
  const [response] = await once(upload, 'response');
  await once(response, 'readable');
  upload.end(Buffer.alloc(5_000_000));
  expect(Buffer.concat(await response.toArray()).length).toBe(5_000_005);
  for (const headers of [{}, chunked]) {
    expect((await send('POST /small', headers, 'four')).status).toBe(413);
    expect((await send('POST /small', headers, 'two')).body).toBe('two');
  }
});

test('a body can be read after the response', async () => {
  expect((await send('POST /late', {}, 'x'.repeat(1_000_000))).status).toBe(202);
  expect((await send('GET /late')).body.length).toBe(1_000_000);
});

test('over HTTP/1.0, a wrong length is dropped too, and a broken stream resets the connection', async () => {
  const get = async (path: string) => {
    const socket = connect(Number(new URL(url).port), '127.0.0.1');
    socket.write(`GET ${path} HTTP/1.0\r\nHost: localhost\r\n\r\n`);
    return (await socket.toArray()).join('');
  };
  for (const length of [1, 9]) expect(await get(`/stated/${length}`)).toMatch(/^(?!.*content-length).*\nabc$/is);
  await expect(get('/exact/9')).rejects.toThrow('ECONNRESET');
});

test.for(['download', 'head-first'])(
  'unread responses delay only their caller, and end no process: %s',
  async (path) => {
    const pid = async () => {
      const [response] = await once(request(`${url}/about?tenantId=2`, { method: 'POST' }).end(), 'response');
      return JSON.parse(Buffer.concat(await response.toArray())).pid;
    };
    const before = await pid();
    await send(`GET /${path}/1`);
    const downloads = Array.from({ length: 120 }, async () => {
      const [response] = await once(request(`${url}/${path}/6000000`).end(), 'response');
      await once(response, 'readable');
      return response;
    });
    let begun = 0;
    for (const each of downloads) void each.then(() => begun++);
    await Promise.race(downloads);
    expect(await pid()).toBe(before);
    expect(begun).toBeLessThan(downloads.length / 2);
    const statuses = await Promise.all(downloads.map(async (each) => (await each).destroy().statusCode));
    expect([new Set(statuses), await pid()]).toEqual([new Set([200]), before]);
  },
);

test('a module sees one Response class from its first line on', async () => {
  expect((await send('GET /same-class')).body).toBe('true');
});

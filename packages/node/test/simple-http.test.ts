import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { Duplex } from 'node:stream';
import { setImmediate as iteration } from 'node:timers/promises';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { readBody } from '../src/http-api/read-body.ts';
import { HttpIntake } from '../src/network/client/http-intake.ts';
import { InputScheduler } from '../src/network/client/input-scheduler.ts';
import { SimpleRequest } from '../src/network/client/simple-request.ts';

const head = (line, headers = '') => `${line} HTTP/1.1\r\nHost: a\r\n${headers}\r\n`;
const post = (body, path = '/') => head(`POST ${path}`, `Content-Length: ${body.length}\r\n`) + body;
const empty = (response) => response.writeHead(200).end();

function serverOf(request, isNodeAlone = false) {
  const server = createServer(isNodeAlone ? request : undefined);
  new HttpIntake(server, { inputs: new InputScheduler(), callerOf: () => 'a', ...(!isNodeAlone && { request }) });
  return server;
}

/** Node joins the writes of one tick into one chunk, and a client cannot see where a chunk ends. */
const joinChunks = (sent) =>
  sent.replaceAll(/(?<=\r\n\r\n)(?:[\da-f]+\r\n[\xc8-\xca]+\r\n)+/g, (chunks) => {
    const parts = [...chunks.matchAll(/(\w+)\r\n(.+)\r\n/g)];
    for (const [, size, bytes] of parts) expect(size).toBe(bytes.length.toString(16));
    return `[${parts.map(([, , bytes]) => bytes).join('')}]`;
  });

/**
 * Sends the chunks on a connection that has had one request. Each write is read late, as by a full socket, or at once.
 */
async function converse(chunks, respond, isNodeAlone, isSlow) {
  const [requests, simple] = [[], []];
  let sent = '';
  const server = serverOf(async (request, response) => {
    const { method, url, headers, socket } = request;
    await Promise.resolve();
    if (url === '/first') return empty(response);
    if (socket.destroyed) return;
    if (request instanceof SimpleRequest) simple.push(url);
    const body = await readBody(request, () => null);
    requests.push([method, url, Object.entries(headers), body.value?.toString('latin1')]);
    await respond(response);
  }, isNodeAlone);
  const take = (bytes, written) => written(void (sent += bytes.toString('latin1')));
  const write = (bytes, _, written) => (isSlow ? process.nextTick(take, bytes, written) : take(bytes, written));
  const socket = Object.assign(new Duplex({ read: () => {}, write }), { destroySoon: () => socket.end() });
  server.emit('connection', socket);
  for (const chunk of [head('GET /first'), ...chunks]) {
    socket.push(chunk, 'latin1');
    for (let i = 0; i < 6; i++) await iteration();
  }
  const outcome = [[...requests], joinChunks(sent.replaceAll(/Date: .{25} GMT/g, 'Date')), socket.writable];
  socket.destroy();
  return { outcome, simple };
}

/** Returns the URLs of the requests that bypassed Node. */
async function expectAsNode(chunks, respond = empty, isSlow = false) {
  const { outcome, simple } = await converse(chunks, respond, false, isSlow);
  expect(outcome).toEqual((await converse(chunks, respond, true, isSlow)).outcome);
  return simple;
}

test('any bytes mean the requests that they mean to Node', async () => {
  const header = fc.constantFrom(
    ...['A: b', 'a: c', 'B: ', 'C:  d ', 'x_1: "y: z"', 'Cookie: a=1', 'Set-Cookie: a', '__proto__: a', '7: a'],
    ...['Connection: Keep-Alive', 'Connection: close', 'Proxy-Connection: close', 'Expect: 100-continue'],
    ...['Content-Length: 0', 'Content-Length: +0', 'Transfer-Encoding: chunked'],
  );
  const line = fc.tuple(fc.constantFrom('GET', 'HEAD', 'POST', 'TRACE'), fc.string({ maxLength: 4 }));
  const request = fc
    .tuple(line, fc.array(header, { maxLength: 2 }), fc.constantFrom('', 'x', '0\r\n\r\n', post('y')))
    .map(([[method, path], headers, body]) => {
      const lines = body === '' ? headers : [...headers, `content-length: ${body.length}`];
      return head(`${method} /${path}`, lines.map((each) => `${each}\r\n`).join('')) + body;
    });
  const damage = fc.constantFrom('', ' ', '\t', '\r', '\n', '\r\n', '\0', '\x7f', 'é', ':', '0');
  const chunks = fc.oneof(
    request.map((text) => [text]),
    request.map((text) => text.split(/(?<=\r\n\r\n)/)),
    fc.tuple(request, fc.nat(80)).map(([text, at]) => [text.slice(0, at), text.slice(at)]),
    fc
      .tuple(request, fc.nat(80), damage, fc.nat(1))
      .map(([text, at, put, cut]) => [text.slice(0, at) + put + text.slice(at + cut)]),
  );
  let simple = 0;
  const agrees = async (all) => void (simple += (await expectAsNode(all.flat())).length);
  await fc.assert(fc.asyncProperty(fc.array(chunks, { minLength: 1, maxLength: 3 }), agrees), {
    numRuns: 500,
    seed: 1,
  });
  expect(simple).toBeGreaterThan(50);
});

// The first path is answered before its body arrives.
test.each(['/first', '/'])('a body for %s that looks like a request stays a body', async (path) => {
  const inner = head('GET /inner');
  const sized = head(`POST ${path}`, `content-length: ${inner.length}\r\n`);
  expect(await expectAsNode([sized, inner, post('x', '/after')])).toEqual(['/after']);
  const chunked = `${head(`POST ${path}`, 'transfer-encoding: chunked\r\n')}${inner.length.toString(16)}\r\n`;
  expect(await expectAsNode([chunked, inner, '\r\n0\r\n\r\n'])).toEqual([]);
  expect(await expectAsNode([post('x') + sized, inner])).toEqual([]);
});

test('a request that arrives with the end of its connection is served', async () => {
  const urls = [];
  const socket = new Duplex({ read: () => {}, write: (_bytes, _, written) => written() });
  serverOf(({ url }, response) => urls.push(url) && empty(response)).emit('connection', socket);
  socket.push(head('GET /first'));
  await iteration();
  for (const chunk of [post('x'), null]) socket.push(chunk);
  await once(socket, 'close');
  expect(urls).toEqual(['/first', '/']);
});

test('a response has the bytes that Node would send', async () => {
  const cases = fc.record({
    method: fc.constantFrom('GET', 'HEAD'),
    status: fc.constantFrom(200, 204, 205, 304, 404, 599),
    headers: fc.subarray(Object.entries({ date: 'then', connection: 'close', vary: 'é', link: ['a', 'b'] })),
    sizes: fc.array(fc.constantFrom(0, 1, 300, 20_000), { maxLength: 3 }),
    hasLength: fc.boolean(),
    isSlow: fc.boolean(),
  });
  const agrees = async ({ method, status, headers, sizes, hasLength, isSlow }) => {
    const respond = (response) => {
      const parts = sizes.map((size, i) => Buffer.alloc(size, 200 + i));
      response.setHeader('vary', 'origin');
      for (const name of ['vary', 'set-cookie', 'set-cookie', 'set-cookie']) response.appendHeader(name, 'a');
      if (hasLength) response.setHeader('content-length', Buffer.concat(parts).length);
      response.writeHead(status, Object.fromEntries(headers));
      for (const part of parts.slice(0, -1)) response.write(part);
      response.end(parts.at(-1));
    };
    expect(await expectAsNode([head(`${method} /`)], respond, isSlow)).toEqual(['/']);
  };
  await fc.assert(fc.asyncProperty(cases, agrees), { numRuns: 200, seed: 1 });
});

/** A TCP connection whose simple request has no response yet. */
async function waiting() {
  const responses = [];
  const server = serverOf(({ url }, response) => (url === '/first' ? empty(response) : responses.push(response)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const client = connect(server.address().port, '127.0.0.1');
  client.write(head('GET /first'));
  await once(client, 'data');
  client.write(head('GET /'));
  await expect.poll(() => responses.length).toBe(1);
  return { server, client, responses };
}

test.each([
  ['a closing server', (server) => server.closeIdleConnections()],
  ['the timeout', (_, socket) => socket.emit('timeout')],
])('%s ends a connection only between requests', async (_, endIdle) => {
  const { server, client, responses } = await waiting();
  const [{ socket }] = responses;
  endIdle(server, socket);
  expect(socket.destroyed).toBe(false);
  empty(responses[0]);
  await once(client, 'data');
  endIdle(server, socket);
  expect([socket.destroyed, socket.timeout >= server.keepAliveTimeout]).toEqual([true, true]);
});

test('a later request waits for the response, and a caller that leaves closes its own', async () => {
  const { client, responses } = await waiting();
  client.write(head('GET /'));
  await expect.poll(() => responses[0].socket.readableLength).toBeGreaterThan(0);
  empty(responses[0]);
  await expect.poll(() => responses.length).toBe(2);
  client.destroy();
  await new Promise((resolve) => responses[1].on('close', resolve));
});

test('a header cannot end its line', async () => {
  const [response] = (await waiting()).responses;
  expect(() => response.setHeader('a', ['b', 'c\r\nd: e'])).toThrow('Invalid character');
  expect(() => response.writeHead(200, { 'a\nb': 'c' })).toThrow('valid HTTP token');
});

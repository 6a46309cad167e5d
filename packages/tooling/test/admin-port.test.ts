import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { adminAnswerBytesMax, askAdminPort, openAdminRequest } from '../src/cluster/admin-port.ts';

const { signal } = new AbortController();

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(async () => {
    server.close().closeAllConnections();
    await once(server, 'close');
  });
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('sends a token and an action only if they are given', async () => {
  const url = await serve(async (request, response) => {
    const { authorization, 'x-kimberlite-action': cluster } = request.headers;
    response.end(JSON.stringify([request.method, authorization, cluster, await text(request)]));
  });
  expect((await askAdminPort(url, { signal })).text).toBe('["GET",null,null,""]');
  const action = { cluster: 'c1', content: 'é' };
  expect((await askAdminPort(url, { signal, token: 't', action })).text).toBe('["POST","Bearer t","c1","é"]');
});

test('returns a redirect instead of following it', async () => {
  const url = await serve((_, response) => response.writeHead(307, { location: '/other' }).end('moved'));
  expect(await askAdminPort(url, { signal })).toEqual({ status: 307, text: 'moved' });
});

test('reads an answer at the size limit, and refuses a longer one before it ends', async () => {
  const url = await serve((request, response) => {
    response.write(Buffer.alloc(adminAnswerBytesMax, 'a'));
    if (request.url === '/longer') response.write('a');
    else response.end();
  });
  expect((await askAdminPort(url, { signal })).text.length).toBe(adminAnswerBytesMax);
  await expect(askAdminPort(`${url}/longer`, { signal })).rejects.toThrow('the answer exceeds 16777216 bytes');
});

test('gives up on a silent node', async () => {
  const url = await serve(() => {});
  await expect(askAdminPort(url, { signal, silenceMsMax: 20 })).rejects.toThrow('no data for 20 ms');
});

test('gives up on an unfinished answer when the signal aborts', async () => {
  const url = await serve((_, response) => void response.write('{'));
  await expect(askAdminPort(url, { signal: AbortSignal.timeout(50) })).rejects.toThrow(/aborted/);
});

test.each([
  [false, 2],
  [true, 1],
])('with keepsConnection %s, two requests use %d connections', async (keepsConnection, count) => {
  const sockets = new Set<unknown>();
  const url = await serve((request, response) => response.end(String(sockets.add(request.socket).size)));
  await askAdminPort(url, { signal, keepsConnection });
  expect((await askAdminPort(url, { signal, keepsConnection })).text).toBe(String(count));
});

test('throws at once for an invalid token, which no retry would fix', async () => {
  const url = await serve((_, response) => response.end());
  expect(() => openAdminRequest(url, { signal, token: 'a\nb' })).toThrow('Invalid character');
});

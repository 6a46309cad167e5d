import { createHash } from 'node:crypto';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, vi } from 'vitest';
import { platform } from '../src/transport/platform.ts';
import { type SocketInput, Sockets } from '../src/transport/sockets.ts';

it('takes an endpoint that the platform refuses to dial for one that cannot be reached', async () => {
  const { dial } = await platform();
  let isDialled = false;
  const reason = await new Promise<string>((resolve) => {
    const listener = {
      onOpen: () => undefined,
      onFrame: () => undefined,
      onClose: (why: string) => {
        // Not in the middle of what else the session wants done.
        expect(isDialled).toBe(true);
        resolve(why);
      },
    };
    // As a browser does with an endpoint without TLS, on a page that came over https.
    dial('https//no-endpoint', listener);
    isDialled = true;
  });
  expect(reason).toMatch(/URL/);
});

it.each([
  ['what a node says', 'this node is not called "db"\n', 'HTTP 403: this node is not called "db"'],
  ['the status alone where nothing is said', '', 'HTTP 403'],
])('gives as the reason of a refused connection %s', async (_, body, expected) => {
  const server = createServer().on('upgrade', (_request, socket) => {
    socket.end(`HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  const { dial } = await platform();
  const listener = { onOpen: () => undefined, onFrame: () => undefined };
  const reason = await new Promise<string>((onClose) => {
    dial(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`, { ...listener, onClose });
  });
  server.close();
  expect(reason).toBe(expected);
});

// What was given up stayed in the socket, and more came: the client of a paused node grew until it was out of memory.
it('leaves a connection that takes nothing in, before what waits there fills the memory', async () => {
  const server = createServer().on('upgrade', (request, socket) => {
    const key = `${request.headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`;
    const accept = createHash('sha1').update(key).digest('base64');
    socket.on('error', () => undefined).pause();
    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`,
    );
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  const told: SocketInput[] = [];
  const sockets = new Sockets(await platform(), (input) => told.push(input));
  const endpoint = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`;
  sockets.execute({ type: 'connect', connection: 1, endpoint });
  await vi.waitFor(() => expect(told).toEqual([{ type: 'connected', connection: 1 }]));
  const frame = new Uint8Array(4_000_000);
  for (let i = 0; i < 50; i++) sockets.execute({ type: 'send', connection: 1, frame });
  await vi.waitFor(() => expect(told[1]).toMatchObject({ type: 'disconnected', connection: 1 }));
  await sockets.closed();
  server.closeAllConnections();
  server.close();
});

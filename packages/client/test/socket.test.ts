import { createHash } from 'node:crypto';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, vi } from 'vitest';
import { platform } from '../src/transport/platform.ts';
import { type SocketInput, Sockets } from '../src/transport/sockets.ts';

it('reports a dial that throws as a failed connection', async () => {
  const { dial } = await platform();
  let isDialled = false;
  const reason = await new Promise<string>((resolve) => {
    const listener = {
      onOpen: () => undefined,
      onFrame: () => undefined,
      onClose: (why: string) => {
        // The failure must not interrupt the session's other outputs.
        expect(isDialled).toBe(true);
        resolve(why);
      },
    };
    // This throws, as a browser does if an https page dials an endpoint without TLS.
    dial('https//no-endpoint', listener);
    isDialled = true;
  });
  expect(reason).toMatch(/URL/);
});

it.each([
  ["the node's message", 'this node is not called "db"\n', 'HTTP 403: this node is not called "db"'],
  ['only the status if there is no message', '', 'HTTP 403'],
])('the reason for a refused connection is %s', async (_, body, expected) => {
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

// Abandoned calls stay in the send buffer, so the client of a stalled node would run out of memory.
it('closes a connection whose send buffer exceeds the limit', async () => {
  const server = createServer().on('upgrade', (request, socket) => {
    const key = `${request.headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`;
    const accept = createHash('sha1').update(key).digest('base64');
    socket.on('error', () => undefined).pause();
    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`,
    );
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  const inputs: SocketInput[] = [];
  const sockets = new Sockets(await platform(), (input) => inputs.push(input));
  const endpoint = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`;
  sockets.execute({ type: 'connect', connection: 1, endpoint });
  await vi.waitFor(() => expect(inputs).toEqual([{ type: 'connected', connection: 1 }]), 30_000);
  const frame = new Uint8Array(4_000_000);
  for (let i = 0; i < 50; i++) sockets.execute({ type: 'send', connection: 1, frame });
  await vi.waitFor(() => expect(inputs[1]).toMatchObject({ type: 'disconnected', connection: 1 }), 30_000);
  await sockets.closed();
  server.closeAllConnections();
  server.close();
});

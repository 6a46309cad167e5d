import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { sendBinary } from '../src/network/send-binary.ts';

async function connect(isDialer: boolean) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  await once(server, 'listening');
  const dialer = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const [[acceptor, request], [response]] = await Promise.all([
    once(server, 'connection'),
    once(dialer, 'upgrade'),
    once(dialer, 'open'),
  ]);
  onTestFinished(() => {
    for (const socket of [dialer, acceptor]) socket.terminate();
    server.close();
  });
  return isDialer
    ? { sender: dialer, raw: response.socket, receiver: acceptor }
    : { sender: acceptor, raw: request.socket, receiver: dialer };
}

test.each([false, true])('messages stay intact and in order while the socket fills (dialer: %s)', async (isDialer) => {
  const { sender, raw, receiver } = await connect(isDialer);
  const [sent, received]: [Uint8Array[], Buffer[]] = [[], []];
  const send = (length: number): void => {
    sent.push(new Uint8Array(length).fill(sent.length));
    sendBinary(sender, raw, sent.at(-1) as Uint8Array, isDialer);
  };
  receiver.on('message', (data: Buffer) => received.push(data)).pause();
  for (const length of [0, 125, 126, 16_384, 16_385, 1]) send(length);
  do {
    await nextIteration();
    send(16_001);
  } while (raw.writableLength < 50_000);
  receiver.resume();
  for (let i = 0; i < 300; i++) await nextIteration(send(i));
  await vi.waitFor(() => expect(received.length).toBe(sent.length), 20_000);
  expect(sent.findIndex((bytes, i) => !received[i]?.equals(bytes))).toBe(-1);
});

test('a write to a connection that the other side has ended does not throw', async () => {
  const { sender, raw, receiver } = await connect(false);
  const closed = once(sender, 'close');
  receiver.terminate();
  for (let i = 0; i < 5; i++) {
    sendBinary(sender, raw, new Uint8Array(10));
    await new Promise((resolve) => process.nextTick(resolve));
  }
  await closed;
});

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Path, TcpProxy } from '../src/rig/proxy.ts';

const until = (check: () => void) => vi.waitFor(check, { timeout: 30_000, interval: 5 });

function watch(socket: Socket) {
  const end = { socket, received: '', isClosed: false };
  socket.setNoDelay();
  socket.on('data', (bytes) => (end.received += bytes.toString()));
  socket.on('close', () => (end.isClosed = true));
  socket.on('error', () => {});
  return end;
}

async function connection() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const [out, back] = [new Path(), new Path()];
  const proxy = new TcpProxy((server.address() as AddressInfo).port, out, back);
  const accepted = once(server, 'connection');
  const caller = watch(connect(await proxy.listen(), '127.0.0.1'));
  const callee = watch(((await accepted) as [Socket])[0]);
  onTestFinished(() => {
    proxy.close();
    server.close();
  });
  return { proxy, out, caller, callee };
}

test('a blocked path holds back data and the close, in one direction only', async () => {
  const { out, caller, callee } = await connection();
  out.block(true);
  caller.socket.write('held');
  await until(() => expect(out.counts.heldBytes).toBe(4));
  callee.socket.write('passes');
  await until(() => expect(caller.received).toBe('passes'));
  caller.socket.end();
  await until(() => expect(caller.isClosed).toBe(true));
  expect(callee).toMatchObject({ received: '', isClosed: false });
  out.block(false);
  await until(() => expect(callee).toMatchObject({ received: 'held', isClosed: true }));
});

test('a chunk with a short delay does not overtake one with a long delay', async () => {
  const { out, caller, callee } = await connection();
  const delaysMs = [300, 0];
  out.delay(() => delaysMs.shift() ?? 0);
  caller.socket.write('a');
  await until(() => expect(out.counts.delayedBytes).toBe(1));
  caller.socket.write('b');
  await until(() => expect(callee.received).toBe('ab'));
});

test('a blocked path stops reading, and then delivers more than it buffers', async () => {
  const { out, caller, callee } = await connection();
  const length = 12_000_000;
  out.block(true);
  caller.socket.write('x'.repeat(length));
  await until(() => expect(out.counts.heldBytes).toBeGreaterThan(4_194_304));
  expect(out.counts.heldBytes).toBeLessThan(length);
  out.block(false);
  await until(() => expect(callee.received.length).toBe(length));
});

test('dropping connections closes both ends, even on a blocked path', async () => {
  const { proxy, out, caller, callee } = await connection();
  out.block(true);
  expect(proxy.dropConnections()).toBe(1);
  await until(() => expect([caller.isClosed, callee.isClosed]).toEqual([true, true]));
});

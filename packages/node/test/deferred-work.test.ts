import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { DeferredWork } from '../src/platform/deferred-work.ts';

it('shares a busy process between slices of work and a burst of connections', async () => {
  // An accept takes 1 ms on this clock, and a slice 20.
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const work = new DeferredWork();
  let accepted = 0;
  const server = createServer((socket) => {
    work.noteAccepted();
    nowMs += 1;
    accepted += 1;
    socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const sockets = Array.from({ length: 100 }, () => connect(server.address().port, '127.0.0.1').on('error', () => {}));
  onTestFinished(() => {
    clock.mockRestore();
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  let slices = 0;
  for (let isDone = false; !isDone; slices++) {
    await new Promise(work.add);
    nowMs += 20;
    isDone = accepted === sockets.length;
  }
  expect(slices).toBeGreaterThan(3);
  expect(slices).toBeLessThan(15);
});

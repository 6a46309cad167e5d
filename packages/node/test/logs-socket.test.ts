import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { serveLogs } from '../src/admin/logs-socket.ts';
import { HandlerOutput } from '../../app-runtime/src/output/handler-output.ts';

test.each([
  [129, 'answered'],
  [2_000_000, 'closed'],
])('a reader of logs with %i unsent bytes is %s', async (bufferedAmount, expected) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const outcome = await new Promise((resolve) => {
    const ends = { send: () => resolve('answered'), terminate: () => resolve('closed') };
    const socket = Object.assign(new EventEmitter(), { bufferedAmount }, ends);
    serveLogs(socket, { output: new HandlerOutput(), authorize: async () => null, isStillAdmitted: () => true });
    socket.emit('message', Buffer.from('100'));
  });
  expect(outcome).toBe(expected);
});

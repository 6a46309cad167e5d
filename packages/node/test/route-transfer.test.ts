import { PassThrough } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Channel } from '../src/actions/protocol/channel.ts';
import { RouteMemory } from '../src/actions/route-memory.ts';
import { readBody } from '../src/http-api/read-body.ts';

it('messages share a write, and arrive however it is split', () => {
  const messages = [
    { type: 'returned', payload: '"é😀"' },
    { type: 'body', payload: Buffer.of(0, 255) },
    { type: 'reply', reply: { details: 1n } },
    { type: 'returned', payload: '' },
  ];
  const pipe = Object.assign(new PassThrough(), { write: vi.fn() });
  const received = [];
  const channel = new Channel(pipe, (message) => received.push(message));
  for (const message of messages) channel.send(message);
  channel.flush();
  const [[bytes]] = pipe.write.mock.calls;
  for (let size = 1; size <= bytes.length; size++) {
    for (let at = 0; at < bytes.length; at += size) pipe.emit('data', bytes.subarray(at, at + size));
    expect(received.splice(0)).toEqual(messages);
  }
});

it('a body times out only on silence', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const request = Object.assign(new PassThrough(), { headers: {}, socket: new PassThrough(), complete: false });
  let status;
  void readBody(request, () => null).then(({ error }) => (status = error.status));
  for (let i = 0; i < 5; i++) {
    request.write('x');
    await vi.advanceTimersByTimeAsync(20_000);
  }
  expect(status).toBeUndefined();
  await vi.advanceTimersByTimeAsync(20_000);
  expect(status).toBe(408);
});

const definition = {};
const runOf = (tenant: number) => ({
  definition,
  account: { tenant, caller: 1 },
  job: { input: { streamedBytes: 0 } },
});

it("unexpectedly large responses are dropped at the limit, but not another tenant's", () => {
  const memory = new RouteMemory(100e6);
  expect([1, 1, 1, 2].map((tenant) => memory.hold(runOf(tenant), 40e6, true))).toEqual([true, true, false, true]);
  expect([memory.admits(runOf(1)), memory.admits(runOf(3))]).toEqual([false, true]);
});

it('long polls stop counting as large responses', () => {
  const memory = new RouteMemory(100e6);
  let begun = 0;
  for (let check = 0; check < 12; check++) {
    for (; begun < 1000 && memory.admits(runOf(1)); begun++) memory.begin(runOf(1));
    memory.age();
  }
  expect(begun).toBe(1000);
});

import { PassThrough } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { RouteExchange } from '../../app-runtime/src/actions/child/route-exchange.ts';
import { Channel } from '../../app-runtime/src/actions/protocol/channel.ts';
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

it.each([2, 17])('a stream may refill its buffer of %i MiB', async (mebibytes) => {
  const buffer = Buffer.alloc(mebibytes * 2 ** 20);
  const counts = [0, 0, 0];
  const count = ({ payload }) => payload.length > 0 && (counts[payload[0]] += payload.length);
  const exchange = new RouteExchange(1, { method: 'GET' }, undefined, (part) =>
    setImmediate(() => exchange.more(count(part))),
  );
  function* chunks() {
    for (const byte of counts.keys()) yield buffer.fill(byte);
  }
  await exchange.respond(new Response(ReadableStream.from(chunks())));
  count(exchange.last());
  await new Promise(setImmediate);
  expect(counts).toEqual(counts.map(() => buffer.length));
});

it('an event stream that names no real encoding sends its head before its first event', async () => {
  const send = vi.fn();
  const exchange = new RouteExchange(1, { method: 'GET' }, undefined, send);
  void exchange.respond(new Response(new ReadableStream(), { headers: { 'content-encoding': 'none' } }));
  await new Promise(setImmediate);
  expect(send.mock.calls).toMatchObject([[{ head: { encoding: 'none' } }]]);
});

it('a request survives a change of its prototype', async () => {
  const { source } = new RouteExchange(1, { method: 'PUT', url: 'http://a/', headers: [] }, Buffer.from('x'));
  expect(await Object.setPrototypeOf(source.request(), class extends Request {}.prototype).text()).toBe('x');
});

it('a large chunk of a byte stream is sent without a copy', async () => {
  const send = vi.fn();
  const start = (controller) => controller.enqueue(new Uint8Array(new ArrayBuffer(100_008), 8));
  const exchange = new RouteExchange(1, { method: 'GET' }, undefined, send);
  void exchange.respond(new Response(new ReadableStream({ type: 'bytes', start })));
  await vi.waitFor(() => expect(send).toHaveBeenCalled());
  expect(send.mock.calls[0][0].payload.byteOffset).toBe(8);
});

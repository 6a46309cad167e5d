import { Duplex } from 'node:stream';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { receiveSmallFrames, smallFrame } from '@kimberlite/client/embedded';
import fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';

const maxPayload = 1_000;

/** The events of a WebSocket that reads these chunks, and the number of chunks that ws has parsed. */
async function receive(chunks: readonly Buffer[], isBypassed: boolean, isServer = true) {
  const raw = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  // Opens either side as ws does after a handshake.
  const socket = Object.assign(new WebSocket(null as never, undefined, {}), { _isServer: isServer });
  Reflect.get(socket, 'setSocket').call(socket, raw, Buffer.alloc(0), { maxPayload });
  const parse = vi.spyOn(Reflect.get(socket, '_receiver'), 'write');
  if (isBypassed) receiveSmallFrames(socket);
  const events: unknown[][] = [];
  for (const name of ['message', 'ping', 'error']) socket.on(name, (...values) => events.push([name, ...values]));
  for (const chunk of chunks) {
    await nextIteration();
    raw.push(Buffer.from(chunk));
  }
  await nextIteration();
  socket.terminate();
  return { events, parsed: parse.mock.calls.length };
}

const frameOf = (length: number, isMasked = true): Buffer => smallFrame(new Uint8Array(length).fill(65), isMasked);
const frame = frameOf(20);
const withByte = (at: number, byte: number): Buffer => Buffer.from(frame).fill(byte, at, at + 1);
const around = smallFrame(frame, true);

test.each<[string, Buffer[], number]>([
  ['whole frames', [frame, frameOf(125), frameOf(126), frameOf(900)], 0],
  ['an empty frame', [frameOf(0), frame], 1],
  ['two frames in one read', [Buffer.concat([frame, frame]), frame], 1],
  ['a payload that looks like a frame', [around.subarray(0, 6), around.subarray(6), frame], 2],
  ['a frame after half a header', [frame.subarray(0, 1), frame], 2],
  ['a mask that is not zero', [withByte(5, 7), frame], 1],
  ['text and a ping', [withByte(0, 0x81), withByte(0, 0x89), frame], 2],
  ['fragments', [withByte(0, 0x02), withByte(0, 0x80), frame], 2],
  ['a frame within a fragmented message', [withByte(0, 0x02), frame], 2],
  ['a missing mask', [frameOf(20, false), frame], 1],
  ['a frame above the limit', [frameOf(maxPayload + 1), frame], 1],
  ['a frame after the close frame', [frameOf(0).fill(0x88, 0, 1), frame], 1],
])('gives the events of ws for %s', async (_, chunks, parsed) => {
  const { events } = await receive(chunks, false);
  expect(await receive(chunks, true)).toEqual({ events, parsed });
});

test.each([true, false])('gives the events of ws for damaged and divided frames (server: %s)', async (isServer) => {
  const anyChunks = fc
    .record({
      length: fc.constantFrom(0, 1, 2, 5, 6, 20, 125, 126, 127, 992, 996, 1_001),
      isNested: fc.boolean(),
      damage: fc.option(fc.tuple(fc.nat(7), fc.constantFrom(0, 1, 2, 126, 127, 0x80, 0x88, 0x89, 0xc2, 254, 255)), {
        freq: 2,
      }),
      cut: fc.option(fc.nat(9), { freq: 2 }),
    })
    .map(({ length, isNested, damage, cut }) => {
      const inner = frameOf(length, isServer);
      const bytes = isNested ? smallFrame(inner, isServer) : inner;
      if (damage !== null) bytes[damage[0]] = damage[1];
      return cut === null ? [bytes] : [bytes.subarray(0, cut), bytes.subarray(cut)];
    });
  let bypassed = 0;
  for (const frames of fc.sample(fc.array(anyChunks, { minLength: 2, maxLength: 5 }), { seed: 1, numRuns: 500 })) {
    const expected = await receive(frames.flat(), false, isServer);
    const { events, parsed } = await receive(frames.flat(), true, isServer);
    expect(JSON.stringify(events)).toBe(JSON.stringify(expected.events));
    bypassed += expected.parsed - parsed;
  }
  expect(bypassed).toBeGreaterThan(100);
});

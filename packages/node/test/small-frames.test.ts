import { EventEmitter } from 'node:events';
import { Duplex } from 'node:stream';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { receiveSmallFrames, smallFrame } from '@kimberlite/client/embedded';
import { expect, test, vi } from 'vitest';
import { type WebSocket, WebSocketServer } from 'ws';

const maxPayload = 1_000;
const headers = { upgrade: 'websocket', 'sec-websocket-version': '13', 'sec-websocket-key': `${'A'.repeat(22)}==` };

/** The events of a server's WebSocket that reads these chunks, and the number of chunks that ws has parsed. */
async function receive(chunks: readonly Buffer[], isBypassed: boolean) {
  const raw = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  const request = Object.assign(new EventEmitter(), { method: 'GET', headers });
  const socket = await new Promise<WebSocket>((resolve) =>
    new WebSocketServer({ noServer: true, maxPayload }).handleUpgrade(request as never, raw, Buffer.alloc(0), resolve),
  );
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

import type { Duplex } from 'node:stream';
import { WebSocket } from 'ws';
import { cork, writeOrCork } from './cork-socket.ts';

/** Bytes up to which copying a payload after its header costs less than writing the two separately. */
const copiedBytesMax = 16_384;

const finalBinary = 0x82;
const masked = 0x80;
/** From this length on, the length follows in 16 bits. */
const extendedLength = 126;

/** Sends a binary message on `socket`, whose stream is `raw`. The side that has dialled must mask its frames. */
export function sendBinary(socket: WebSocket, raw: Duplex, payload: Uint8Array, isMasked = false): void {
  // Without compression ws queues nothing itself, so a direct write keeps its place among the frames that ws writes.
  if (payload.length <= copiedBytesMax && socket.readyState === WebSocket.OPEN)
    return writeOrCork(raw, webSocketFrame(payload, isMasked));
  cork(raw);
  socket.send(payload);
}

let last: { readonly payload: Uint8Array; readonly isMasked: boolean; readonly frame: Buffer } | undefined;

/** A frame (RFC 6455, 5.2) in one buffer; its mask is all zeros. A payload that goes to many sockets in a row is framed once. */
function webSocketFrame(payload: Uint8Array, isMasked: boolean): Buffer {
  if (last?.payload === payload && last.isMasked === isMasked) return last.frame;
  const { length } = payload;
  const maskAt = length < extendedLength ? 2 : 4;
  const headerBytes = isMasked ? maskAt + 4 : maskAt;
  const frame = Buffer.allocUnsafe(headerBytes + length);
  frame[0] = finalBinary;
  frame[1] = (isMasked ? masked : 0) | Math.min(length, extendedLength);
  if (length >= extendedLength) frame.writeUInt16BE(length, 2);
  if (isMasked) frame.writeUInt32BE(0, maskAt);
  frame.set(payload, headerBytes);
  last = { payload, isMasked, frame };
  return frame;
}

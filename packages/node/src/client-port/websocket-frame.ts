/** Bytes up to which copying a payload after its header costs less than writing the two separately. */
export const copiedBytesMax = 16_384;

const finalBinary = 0x82;
/** From this length on, the length follows in 16 bits. */
const extendedLength = 126;

let last: { readonly payload: Uint8Array; readonly frame: Buffer } | undefined;

/** A server's binary WebSocket frame (RFC 6455, 5.2) in one buffer. A payload that goes to many clients in a row is framed once. */
export function webSocketFrame(payload: Uint8Array): Buffer {
  if (last?.payload === payload) return last.frame;
  const { length } = payload;
  const headerBytes = length < extendedLength ? 2 : 4;
  const frame = Buffer.allocUnsafe(headerBytes + length);
  frame[0] = finalBinary;
  frame[1] = Math.min(length, extendedLength);
  if (length >= extendedLength) frame.writeUInt16BE(length, 2);
  frame.set(payload, headerBytes);
  last = { payload, frame };
  return frame;
}

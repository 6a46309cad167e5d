import { usesFastPaths } from './fast-paths.ts';

// Most messages are one small binary WebSocket frame (RFC 6455, 5.2) that arrives in one read. Writing and reading
// those here avoids the streams and intermediate buffers of ws, which handles everything else.

const finalBinary = 0x82;
const masked = 0x80;
/** From this length on, the length follows in 16 bits. */
const extendedLength = 126;

/**
 * Frames a payload of less than 64 KiB in one buffer. The side that has dialled must mask its frames; the mask is all
 * zeros.
 */
export function smallFrame(payload: Uint8Array, isMasked: boolean): Buffer {
  const { length } = payload;
  const maskAt = length < extendedLength ? 2 : 4;
  const headerBytes = isMasked ? maskAt + 4 : maskAt;
  const frame = Buffer.allocUnsafe(headerBytes + length);
  frame[0] = finalBinary;
  frame[1] = (isMasked ? masked : 0) | Math.min(length, extendedLength);
  if (length >= extendedLength) frame.writeUInt16BE(length, 2);
  if (isMasked) frame.writeUInt32BE(0, maskAt);
  frame.set(payload, headerBytes);
  return frame;
}

/** The offset of the payload if the chunk is exactly one frame as `smallFrame` writes it, and otherwise -1. */
function payloadAt(chunk: Buffer, isMasked: boolean): number {
  if (chunk.length < 8 || chunk[0] !== finalBinary) return -1;
  // Clear the expected mask bit. A wrong one makes `length` at least 128, which is refused below.
  const length = (chunk[1] as number) ^ (isMasked ? masked : 0);
  const maskAt = length < extendedLength ? 2 : 4;
  if (length > extendedLength || (isMasked && chunk.readInt32BE(maskAt) !== 0)) return -1;
  const at = isMasked ? maskAt + 4 : maskAt;
  return at + (length < extendedLength ? length : chunk.readUInt16BE(2)) === chunk.length ? at : -1;
}

/**
 * The undocumented fields of the frame parser in `ws`. If a later version of `ws` lacks one of them, the shortcut is
 * not taken, and `ws` parses every chunk itself.
 */
interface Receiver {
  write(chunk: Buffer): boolean;
  readonly writableLength: number;
  readonly _state?: number;
  readonly _bufferedBytes?: number;
  readonly _fragmented?: number;
  readonly _errored?: boolean;
  readonly _isServer?: boolean;
  readonly _maxPayload?: number;
}

const isBetweenMessages = (receiver: Receiver): boolean =>
  receiver._state === 0 &&
  receiver._bufferedBytes === 0 &&
  receiver._fragmented === 0 &&
  receiver._errored === false &&
  receiver.writableLength === 0;

interface OpenWebSocket {
  readonly readyState: number;
  readonly OPEN: number;
  emit(event: 'message', data: Buffer, isBinary: boolean): unknown;
}

/**
 * Makes an open WebSocket skip the parser of `ws` for a chunk that is exactly one small binary frame. It emits the same
 * events either way.
 */
export function receiveSmallFrames(socket: OpenWebSocket): void {
  const receiver = (socket as { readonly _receiver?: Receiver | null })._receiver;
  const isMasked = receiver?._isServer;
  if (!usesFastPaths || !receiver || isMasked === undefined) return;
  const parse = receiver.write;
  receiver.write = (chunk) => {
    const mayBypass =
      socket.readyState === socket.OPEN && isBetweenMessages(receiver) && chunk.length <= (receiver._maxPayload ?? 0);
    const at = mayBypass ? payloadAt(chunk, isMasked) : -1;
    if (at < 0) return parse.call(receiver, chunk);
    socket.emit('message', chunk.subarray(at), true);
    return true;
  };
}

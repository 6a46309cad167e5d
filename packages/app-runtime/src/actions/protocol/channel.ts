import type { Duplex } from 'node:stream';
import { deserialize, serialize } from 'node:v8';
import { WriteBuffer } from '@kimberlite/node-base/write-buffer';
import { fromTuple, type Message, type Payload, toTuple, type Tuple } from './tuples.ts';

// The size of a frame's prefix, which holds two 32-bit lengths. The message follows as JSON, and then its `payload` as
// raw bytes. The second length is -1 without a payload. The receiver gets a function's result as text, and any other
// payload as bytes. A message that JSON cannot hold has an empty JSON part and is serialized by V8, which is several
// times slower.
//
// The drill's repeat-preload.ts also uses `Channel`.

const prefixBytes = 8;
/** The largest write buffer that is kept for reuse. */
const keptBytesMax = 1_048_576;
/**
 * A payload is copied out of its read buffer if the buffer is more than this many times its size, because a view would
 * keep the whole buffer in memory.
 */
const viewMultipleMax = 16;

type Frame = readonly [json: string, payload: Payload];

const needsV8 = (message: Message): boolean =>
  message.type === 'load' || message.type === 'reply' || (message.type === 'ask' && message.asked.type === 'sign');

function encode(message: Message): Frame {
  if (needsV8(message)) return ['', serialize(message)];
  const { payload } = message;
  return [JSON.stringify(toTuple(message) ?? (payload === undefined ? message : { ...message, payload: 0 })), payload];
}

/**
 * An upper bound on the size in bytes. A short text is assumed to be the worst case, which is cheaper than counting.
 */
function bytesAtMost(part: Payload = ''): number {
  if (typeof part !== 'string') return part.length;
  return part.length <= 1024 ? 3 * part.length : Buffer.byteLength(part);
}

/** The size of the frame at this offset. If its two lengths have not arrived yet, only the size of those. */
const frameBytesAt = (bytes: Buffer, at: number): number =>
  at + prefixBytes > bytes.length
    ? prefixBytes
    : prefixBytes + bytes.readUInt32LE(at) + Math.max(0, bytes.readInt32LE(at + 4));

function payloadOf(bytes: Buffer, from: number, to: number): Buffer {
  const view = bytes.subarray(from, to);
  return viewMultipleMax * view.length >= bytes.length ? view : Buffer.from(view);
}

function decode(bytes: Buffer, at: number, end: number): unknown {
  const start = at + prefixBytes;
  const middle = start + bytes.readUInt32LE(at);
  if (start === middle) return deserialize(bytes.subarray(middle, end));
  const hasPayload = bytes.readInt32LE(at + 4) >= 0;
  const message = JSON.parse(bytes.toString('utf8', start, middle)) as Tuple | { type: string; payload: Payload };
  if (!('type' in message)) return fromTuple(message, hasPayload ? payloadOf(bytes, middle, end) : undefined);
  if (message.type === 'returned') message.payload = bytes.toString('utf8', middle, end);
  else if (hasPayload) message.payload = payloadOf(bytes, middle, end);
  return message;
}

/** One end of the pipe between a node and its child. The messages of one event-loop iteration share a write. */
export class Channel<Sent extends Message, Received extends Message> {
  private readonly pipe: Duplex;
  private readonly receive: (message: Received) => void;
  private readonly output = new WriteBuffer(keptBytesMax);
  private unsent: Frame[] = [];
  /** The pieces of an incomplete frame, and how many more bytes it is known to need. */
  private unread: Buffer[] = [];
  private missingBytes = 0;

  /**
   * Errors of the pipe are ignored. The failure shows anyway, as the other process's exit or its missing heartbeats.
   */
  constructor(pipe: Duplex, receive: (message: Received) => void) {
    this.pipe = pipe;
    this.receive = receive;
    pipe.on('data', (chunk: Buffer) => this.read(chunk)).on('error', () => {});
  }

  send(message: Sent): void {
    if (this.unsent.push(encode(message)) === 1) setImmediate(this.flush);
  }

  readonly flush = (): void => {
    const frames = this.unsent;
    if (frames.length === 0) return;
    this.unsent = [];
    let size = 0;
    for (const [json, payload] of frames) size += prefixBytes + bytesAtMost(json) + bytesAtMost(payload);
    const bytes = this.output.take(size);
    let at = 0;
    for (const [json, payload] of frames) {
      const jsonBytes = bytes.write(json, at + prefixBytes);
      const middle = at + prefixBytes + jsonBytes;
      if (typeof payload === 'object' && payload.length > 0) bytes.set(payload, middle);
      const payloadBytes = typeof payload === 'string' ? bytes.write(payload, middle) : payload?.length;
      bytes.writeUInt32LE(jsonBytes, at);
      bytes.writeInt32LE(payloadBytes ?? -1, at + 4);
      at = middle + (payloadBytes ?? 0);
    }
    this.output.write(this.pipe, bytes, at);
  };

  /** Only a frame that spans two reads is copied. */
  private read(chunk: Buffer): void {
    let at = 0;
    while (this.missingBytes > 0 && at < chunk.length) {
      const part = chunk.subarray(at, at + this.missingBytes);
      at += part.length;
      this.unread.push(part);
      this.missingBytes -= part.length;
      if (this.missingBytes === 0) this.readFrames(Buffer.concat(this.unread.splice(0)), 0);
    }
    this.readFrames(chunk, at);
  }

  private readFrames(bytes: Buffer, from: number): void {
    for (let at = from; at < bytes.length && !this.pipe.destroyed;) {
      const end = at + frameBytesAt(bytes, at);
      if (end > bytes.length) {
        this.unread.push(bytes.subarray(at));
        this.missingBytes = end - bytes.length;
        return;
      }
      let message: unknown;
      try {
        message = decode(bytes, at, end);
      } catch {
        // Close the pipe instead of throwing. A handler can write garbage to any descriptor of its process, and that
        // must not end the node.
        return void this.pipe.destroy();
      }
      this.receive(message as Received);
      at = end;
    }
  }
}

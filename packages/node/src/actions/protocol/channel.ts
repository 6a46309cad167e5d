import type { Duplex } from 'node:stream';
import { deserialize, serialize } from 'node:v8';
import type { FromChild, Load, ToExecutor } from './messages.ts';
import type { Printed } from './printed.ts';

// A frame has two lengths, a message as JSON, and the message's `payload`, which needs no escapes there. A message that JSON
// cannot hold has no JSON part, and is serialized by V8, which is several times slower.

type Message = (Load | ToExecutor | FromChild | Printed) & { readonly payload?: Uint8Array | string | undefined };

const prefixBytes = 8;

const needsV8 = (message: Message): boolean =>
  message.type === 'load' || message.type === 'reply' || (message.type === 'ask' && message.asked.type === 'sign');

function encode(message: Message): readonly [json: string, payload: Uint8Array | string] {
  if (needsV8(message)) return ['', serialize(message)];
  const { payload } = message;
  return [JSON.stringify(payload === undefined ? message : { ...message, payload: typeof payload }), payload ?? ''];
}

function decode(bytes: Buffer, start: number, middle: number, end: number): unknown {
  if (start === middle) return deserialize(bytes.subarray(middle, end));
  const message = JSON.parse(bytes.toString('utf8', start, middle)) as { payload?: unknown };
  if (message.payload === 'string') message.payload = bytes.toString('utf8', middle, end);
  // A view would keep the whole batch in memory.
  else if (message.payload !== undefined) message.payload = Buffer.from(bytes.subarray(middle, end));
  return message;
}

/** One end of the pipe between a node and its child. The messages of one event-loop iteration share a write. */
export class Channel<Sent extends Message, Received extends Message> {
  private readonly pipe: Duplex;
  private readonly receive: (message: Received) => void;
  private unsent: ReturnType<typeof encode>[] = [];
  private unread: Buffer[] = [];
  private missingBytes = prefixBytes;

  /** A broken pipe is not reported: the other process exits, or is found to be silent. */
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
    this.unsent = [];
    let size = 0;
    for (const [json, payload] of frames) size += prefixBytes + Buffer.byteLength(json) + Buffer.byteLength(payload);
    const bytes = Buffer.allocUnsafe(size);
    let at = 0;
    for (const [json, payload] of frames) {
      const jsonBytes = bytes.write(json, at + prefixBytes);
      const middle = at + prefixBytes + jsonBytes;
      if (typeof payload !== 'string' && payload.length > 0) bytes.set(payload, middle);
      const payloadBytes = typeof payload === 'string' ? bytes.write(payload, middle) : payload.length;
      bytes.writeUInt32LE(jsonBytes, at);
      bytes.writeUInt32LE(payloadBytes, at + 4);
      at = middle + payloadBytes;
    }
    if (size > 0) this.pipe.write(bytes);
  };

  private read(chunk: Buffer): void {
    this.unread.push(chunk);
    this.missingBytes -= chunk.length;
    if (this.missingBytes > 0) return;
    const bytes = this.unread.length === 1 ? chunk : Buffer.concat(this.unread);
    for (let at = 0; ; ) {
      const start = at + prefixBytes;
      const middle = start > bytes.length ? start : start + bytes.readUInt32LE(at);
      const end = start > bytes.length ? start : middle + bytes.readUInt32LE(at + 4);
      if (end > bytes.length) {
        this.unread = at === bytes.length ? [] : [bytes.subarray(at)];
        this.missingBytes = end - bytes.length;
        return;
      }
      let message: unknown;
      try {
        message = decode(bytes, start, middle, end);
      } catch {
        // A handler can write to any descriptor of its process, which must not end the node.
        return void this.pipe.destroy();
      }
      this.receive(message as Received);
      at = end;
    }
  }
}

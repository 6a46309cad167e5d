import { chunkBytesMax } from '../protocol/limits.ts';
import type { Spool } from './spool.ts';
import type { SpoolFile } from './spool-file.ts';

// `Spool` moves large responses to disk once their handlers have returned them. That is too late if many handlers wake
// on one promise, because all construct their responses before the first is returned. So the `Response` constructor
// writes the bodies of such a burst to disk itself, and gives each response a stream that reads its file.

/**
 * Thresholds for the bytes of new bodies in memory, as fractions of the spool's capacity. Above `full`, further bodies
 * move to disk. Above `fatal`, one that cannot move is dropped.
 */
const level = { full: 1 / 4, fatal: 3 / 4 } as const;
/**
 * After each returned response, this many calls of `Response.json` skip the size check, which is slow. More calls than
 * that suggest a burst.
 */
const unmeasuredMax = 2;

type Body = string | ArrayBuffer | ArrayBufferView;

/** For each stream, a function that hands over its file, unless something has already read from the stream. */
const unread = new WeakMap<ReadableStream, () => SpoolFile | null | undefined>();
const abandoned = new FinalizationRegistry<() => void>((close) => close());
let jsonCalls = 0;

/**
 * Takes over the file of a returned response. Returns null if its body was dropped, and undefined for any ordinary
 * body.
 */
export function takeSpooledBody(stream: ReadableStream | null): SpoolFile | null | undefined {
  jsonCalls = 0;
  return stream === null ? undefined : unread.get(stream)?.();
}

/** The approximate size of a body. For text, it is the number of UTF-16 units. */
function sizeOf(body: unknown): number {
  if (typeof body === 'string') return body.length;
  return ArrayBuffer.isView(body) || body instanceof ArrayBuffer ? body.byteLength : 0;
}

function bytesOf(body: Body): Uint8Array {
  if (typeof body === 'string') return Buffer.from(body);
  return ArrayBuffer.isView(body)
    ? new Uint8Array(body.buffer, body.byteOffset, body.byteLength)
    : new Uint8Array(body);
}

/**
 * Returns a stream that reads a spooled body. No function in here may refer to the stream, or an abandoned one would
 * never be collected.
 */
function streamOf(given: SpoolFile | null, spool: Spool): ReadableStream {
  let file = given;
  const close = (): void => {
    if (file !== null) spool.close(file);
    file = null;
  };
  const pull = (controller: ReadableByteStreamController): void => {
    if (file === null) throw new Error("the response's body fits neither in memory nor on disk; try again shortly");
    controller.enqueue(new Uint8Array(file.read(Math.min(chunkBytesMax, file.unreadBytes))));
    if (file.unreadBytes > 0) return;
    close();
    controller.close();
    controller.byobRequest?.respond(0);
  };
  const stream = new ReadableStream({ type: 'bytes', pull, cancel: close });
  abandoned.register(stream, close);
  unread.set(stream, () => {
    if (file !== given || file?.unreadBytes !== file?.bytes) return undefined;
    file = null;
    return given;
  });
  return stream;
}

/**
 * Patches the global `Response` to write bursts of large bodies to disk. Call it only in the child process that runs
 * actions and routes.
 */
export function spoolLargeBodies(spool: Spool): void {
  const Native = Response;
  /** The large bodies that the current run of microtasks has left in memory. */
  let newBytes = 0;
  const reset = (): void => void (newBytes = 0);

  /**
   * Writes a large body to disk if memory is scarce, and returns the stream that replaces it. Returns null if the body
   * stays in memory.
   */
  function move(body: unknown): ReadableStream | null {
    const size = sizeOf(body);
    if (size <= 2 * chunkBytesMax) return null;
    if (newBytes === 0) process.nextTick(reset);
    const file = newBytes > level.full * spool.capacity ? spool.write([bytesOf(body as Body)], null) : null;
    if (file === null && newBytes <= level.fatal * spool.capacity) {
      newBytes += size;
      return null;
    }
    spool.noteGarbage(size);
    return streamOf(file, spool);
  }

  function withType(response: Response, type: string, init: ResponseInit | undefined): Response {
    if (init?.headers === undefined || !new Headers(init.headers).has('content-type'))
      response.headers.set('content-type', type);
    return response;
  }

  const Spooling: typeof Response = new Proxy(Native, {
    construct(_, args: ConstructorParameters<typeof Response>, target) {
      if (target !== Spooling) return Reflect.construct(Native, args, target);
      const stream = move(args[0]);
      if (stream === null) return new Native(args[0], args[1]);
      const response = new Native(stream, args[1]);
      return typeof args[0] === 'string' ? withType(response, 'text/plain;charset=UTF-8', args[1]) : response;
    },
  });
  const { json } = Native;
  Native.json = (data, init) => {
    const text: string | undefined = ++jsonCalls > unmeasuredMax ? JSON.stringify(data) : undefined;
    return text === undefined
      ? json(data, init)
      : withType(new Native(move(text) ?? text, init), 'application/json', init);
  };
  if (Reflect.set(globalThis, 'Response', Spooling)) Native.prototype.constructor = Spooling;
}

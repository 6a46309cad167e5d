import type { RouteRequest } from '../protocol/messages.ts';
import { allowStandIns, type Answer } from './stand-ins.ts';

// Creating the stream and the signal of a `Request` costs more than the rest of a small route, and most handlers use
// neither. So a handler gets a stand-in: an object that builds the real `Request` on demand.

type Body = Uint8Array | ReadableStream<Uint8Array> | null;
type Head = Pick<RouteRequest, 'method' | 'url' | 'headers'>;

const decoder = new TextDecoder();

/**
 * What a handler's `Request` is made from. Keep it during the run: a request's signal fires only while the request is
 * reachable.
 */
export class RequestSource {
  readonly head: Head;
  private readonly body: Body;
  private readonly signal: () => AbortSignal | null;
  private built: Request | undefined;
  private earlyHeaders: Headers | undefined;
  private isTaken = false;
  /** The class whose instance the handler has got. An application may replace the global during the run. */
  private readonly Class = Request;

  constructor(head: Head, body: Body, signal: () => AbortSignal | null) {
    this.head = head;
    this.body = body;
    this.signal = signal;
  }

  request(): Request {
    // Use this stand-in only if the application has not replaced the global `Request`, whose own class it would expect.
    return allowed?.Request === this.Class ? allowed.create(this) : this.real();
  }

  headers(): Headers {
    return this.earlyHeaders ?? this.built?.headers ?? (this.earlyHeaders = new Headers(this.head.headers));
  }

  /** Returns the body's bytes and marks them as used. Null if the body must be read through the real `Request`. */
  take(): Uint8Array | null {
    if (this.built !== undefined || this.isTaken || !(this.body instanceof Uint8Array)) return null;
    this.isTaken = true;
    return this.body;
  }

  real(): Request {
    if (this.built !== undefined) return this.built;
    const { head, body, earlyHeaders } = this;
    const headers = earlyHeaders ?? head.headers;
    this.built = new this.Class(head.url, {
      method: head.method,
      headers,
      body,
      duplex: 'half',
      signal: this.signal(),
    });
    if (this.isTaken) this.built.arrayBuffer().catch(() => {});
    if (earlyHeaders !== undefined) mirror(earlyHeaders, this.built.headers);
    return this.built;
  }
}

/**
 * Patches `held`, the headers object that the handler already has, so that every later change also applies to `copy`.
 */
function mirror(held: Headers, copy: Headers): void {
  for (const name of ['append', 'delete', 'set'] as const) {
    const value = (...args: unknown[]): void => {
      for (const each of [held, copy]) Reflect.apply(copy[name], each, args);
    };
    Object.defineProperty(held, name, { value, configurable: true, writable: true });
  }
}

const readers: Readonly<Record<string, (bytes: Uint8Array) => Promise<unknown>>> = {
  arrayBuffer: async (bytes) => new Uint8Array(bytes).buffer,
  text: async (bytes) => decoder.decode(bytes),
  json: async (bytes) => JSON.parse(decoder.decode(bytes)),
};

const getters: Readonly<Record<string, (from: RequestSource) => unknown>> = {
  method: (from) => from.head.method,
  url: (from) => from.head.url,
  headers: (from) => from.headers(),
};

/** Returns the lazy implementation of the `Request` member `name`, which builds the real request only if it must. */
function answerFor(name: string, original: (...args: unknown[]) => unknown): Answer<RequestSource> {
  const read = readers[name];
  if (read === undefined) return getters[name] ?? ((from, args) => original.apply(from.real(), args));
  return (from) => {
    const bytes = from.take();
    return bytes === null ? original.call(from.real()) : read(bytes);
  };
}

let allowed: { readonly Request: typeof Request; readonly create: (from: RequestSource) => Request } | undefined;

/**
 * Makes the `Request` constructor and `fetch` accept stand-ins. Apart from a request's own members, only they read its
 * private state. This changes globals, so call it only in the child process that runs routes, before the application
 * can see them.
 */
export function allowRequestStandIns(): void {
  const Native = Request;
  const { create, sourceOf } = allowStandIns(Native.prototype, answerFor);
  const withReal = (args: unknown[]): unknown[] => {
    const from = sourceOf(args[0]);
    return from === undefined ? args : [from.real(), ...args.slice(1)];
  };
  const Accepting: typeof Request = new Proxy(Native, {
    construct: (_, args, target) => Reflect.construct(Native, withReal(args), target === Accepting ? Native : target),
  });
  globalThis.Request = Native.prototype.constructor = Accepting;
  globalThis.fetch = new Proxy(fetch, {
    apply: (original, self, args) => Reflect.apply(original, self, withReal(args)),
  });
  allowed = { Request: Accepting, create };
}

import type { RouteRequest } from '../protocol/messages.ts';

// The stream and the signal of a `Request` cost more than the rest of a small route, and most handlers use neither. Up to Node 22, a
// `Request` keeps its state under symbols, so an object that builds the real one when a symbol is read passes for it, even in `fetch`.

type Body = Uint8Array | ReadableStream<Uint8Array> | null;
type Head = Pick<RouteRequest, 'method' | 'url' | 'headers'>;

const decoder = new TextDecoder();
const source = Symbol('source');

/** What a handler's `Request` is made from. Keep it during the run: a request's signal fires only while the request is reachable. */
export class RequestSource {
  readonly head: Head;
  private readonly body: Body;
  private readonly signal: () => AbortSignal | null;
  private built: Request | undefined;
  private earlyHeaders: Headers | undefined;
  private isTaken = false;

  constructor(head: Head, body: Body, signal: () => AbortSignal | null) {
    this.head = head;
    this.body = body;
    this.signal = signal;
  }

  request(): Request {
    if (prototype === undefined) prototype = lazyPrototype();
    return prototype === null ? this.real() : standIn(prototype, this);
  }

  headers(): Headers {
    return this.earlyHeaders ?? this.built?.headers ?? (this.earlyHeaders = new Headers(this.head.headers));
  }

  /** Uses up the body, unless the real request must read it. */
  take(): Uint8Array | null {
    if (this.built !== undefined || this.isTaken || !(this.body instanceof Uint8Array)) return null;
    this.isTaken = true;
    return this.body;
  }

  real(): Request {
    if (this.built !== undefined) return this.built;
    const { head, body, earlyHeaders } = this;
    const headers = earlyHeaders ?? head.headers;
    this.built = new Request(head.url, { method: head.method, headers, body, duplex: 'half', signal: this.signal() });
    if (this.isTaken) this.built.arrayBuffer().catch(() => {});
    if (earlyHeaders !== undefined) mirror(earlyHeaders, this.built.headers);
    return this.built;
  }
}

/** Applies later changes of the headers that the handler holds to their copy. */
function mirror(held: Headers, copy: Headers): void {
  for (const name of ['append', 'delete', 'set'] as const) {
    const value = (...args: unknown[]): void => {
      for (const each of [held, copy]) Reflect.apply(copy[name], each, args);
    };
    Object.defineProperty(held, name, { value, configurable: true, writable: true });
  }
}

class LazyRequest {
  declare [source]: RequestSource;

  get method(): string {
    return this[source].head.method;
  }

  get url(): string {
    return this[source].head.url;
  }

  get headers(): Headers {
    return this[source].headers();
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    const bytes = this[source].take();
    return bytes === null ? this[source].real().arrayBuffer() : new Uint8Array(bytes).buffer;
  }

  async text(): Promise<string> {
    const bytes = this[source].take();
    return bytes === null ? this[source].real().text() : decoder.decode(bytes);
  }

  async json(): Promise<unknown> {
    const bytes = this[source].take();
    return bytes === null ? this[source].real().json() : JSON.parse(decoder.decode(bytes));
  }
}

let prototype: object | null | undefined;
/** Each stand-in has them itself, because a framework may replace its prototype. */
const symbols: PropertyDescriptorMap = {};

function standIn(members: object, from: RequestSource): Request {
  const request = Object.create(members, symbols) as Request & LazyRequest;
  request[source] = from;
  return request;
}

/** Null if this runtime's `Request` does not accept a stand-in. */
function lazyPrototype(): object | null {
  const members = Object.create(Request.prototype) as object;
  for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(LazyRequest.prototype)))
    if (name !== 'constructor') Object.defineProperty(members, name, { ...member, enumerable: true });
  const probe = new RequestSource({ method: 'PUT', url: 'http://localhost/', headers: [] }, null, () => null);
  for (const key of Object.getOwnPropertySymbols(probe.real())) {
    symbols[key] = {
      get(this: LazyRequest): unknown {
        return Reflect.get(this[source].real(), key);
      },
    };
  }
  try {
    const request = standIn(members, probe);
    return new Request(request).method === request.clone().method && !request.signal.aborted ? members : null;
  } catch {
    return null;
  }
}

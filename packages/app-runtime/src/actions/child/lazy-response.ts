// The stream of a `Response` takes a third of a small route's time in this process. Up to Node 22, a `Response` keeps
// its body in a record under a symbol. A real response with a text can therefore get a record that makes its stream
// when something reads it.

type State = { body: unknown } | undefined;

/** The statuses that allow no body. */
export const withoutBody: readonly number[] = [204, 205, 304];

/**
 * A response body that creates its stream on first use. It has the members of a body in the Fetch standard: `stream`,
 * `source` and `length`.
 */
class TextBody {
  readonly source: string;
  made: ReadableStream | null = null;
  private readonly Native: typeof Response;

  constructor(source: string, Native: typeof Response) {
    this.source = source;
    this.Native = Native;
  }

  get length(): number {
    return Buffer.byteLength(this.source);
  }

  get stream(): ReadableStream | null {
    return (this.made ??= new this.Native(this.source).body);
  }

  set stream(stream: ReadableStream | null) {
    this.made = stream;
  }
}

let stateKey: symbol | undefined;

const stateOf = (response: Response, key = stateKey): State => key && (Reflect.get(response, key) as State);

/** The body of a response, if it is a text whose stream nothing has used. */
export function unreadTextOf(response: Response): string | undefined {
  const body = Object.hasOwn(response, 'body') ? undefined : stateOf(response)?.body;
  return body instanceof TextBody && body.made === null ? body.source : undefined;
}

/**
 * On Node 20, patches the global `Response` so that a text body creates its stream on demand. Call it only in the child
 * process that runs routes, before the application loads. The patch waits for the first use of `Response`, because that
 * loads undici (see prepare-fetch.ts). Later runtimes load undici even to read the property descriptor; see
 * lazy-bodies.ts.
 */
export function deferResponseStreams(): void {
  if (!process.version.startsWith('v20.')) return;
  const lazy = Object.getOwnPropertyDescriptor(globalThis, 'Response');
  if (lazy?.get === undefined) return deferStreamsNow();
  const get = (): typeof Response => {
    Object.defineProperty(globalThis, 'Response', lazy);
    deferStreamsNow();
    return Response;
  };
  Object.defineProperty(globalThis, 'Response', { ...lazy, get });
}

/** Like `deferResponseStreams`, but changes `Response` at once instead of at its first use. */
export function deferStreamsNow(): void {
  const Native = Response;
  const probe = new Native('probe');
  stateKey = Object.getOwnPropertySymbols(probe).find(
    (key) => Object.keys(stateOf(probe, key)?.body ?? {}).join() === 'stream,source,length',
  );
  if (stateKey === undefined) return;
  replaceTextConstructors((text, type, init) => {
    const response = new Native(null, init);
    const state = stateOf(response);
    if (state === undefined || withoutBody.includes(response.status)) return new Native(text, init);
    state.body = new TextBody(text, Native);
    if (!response.headers.has('content-type')) response.headers.set('content-type', type);
    return response;
  });
}

/** Has `new Response(text)` and `Response.json` call `withText`, with the default content type. */
export function replaceTextConstructors(withText: (text: string, type: string, init?: ResponseInit) => Response): void {
  const Native = Response;
  const Deferring: typeof Response = new Proxy(Native, {
    construct: (_, args: [unknown, ResponseInit?], target) =>
      typeof args[0] === 'string' && target === Deferring
        ? withText(args[0], 'text/plain;charset=UTF-8', args[1])
        : Reflect.construct(Native, args, target === Deferring ? Native : target),
  });
  const { json } = Native;
  Native.json = (data, init) => {
    const text: string | undefined = JSON.stringify(data);
    return text === undefined ? json(data, init) : withText(text, 'application/json', init);
  };
  globalThis.Response = Native.prototype.constructor = Deferring;
}

import { chunkBytesMax } from '../protocol/limits.ts';
import { allowStandIns, type StandIns } from './stand-ins.ts';

// The stream of a `Response` takes a third of a small route's time in this process. So `new Response(shortText)` returns
// a cheap substitute (see stand-ins.ts). Most are sent without a real `Response` ever being built.

/** The statuses that allow no body. */
const withoutBody: readonly number[] = [204, 205, 304];

/** The members that do not depend on the body. */
const headMembers = ['type', 'url', 'redirected', 'status', 'ok', 'statusText', 'headers'];

export class TextResponse {
  readonly text: string;
  readonly contentType: string;
  private readonly Native: typeof Response;
  private builtHead: Response | undefined;
  private built: Response | undefined;

  constructor(Native: typeof Response, text: string, contentType: string) {
    this.Native = Native;
    this.text = text;
    this.contentType = contentType;
  }

  /** Whether it is known to have status 200, and no header but its type. */
  get isPlain(): boolean {
    return this.builtHead === undefined;
  }

  get hasStream(): boolean {
    return this.built !== undefined;
  }

  /**
   * Returns a real response with the status and headers but no body. It is built once, from the `init` of the first
   * call.
   */
  head(init?: ResponseInit): Response {
    if (this.builtHead !== undefined) return this.builtHead;
    const { headers } = (this.builtHead = new this.Native(null, init));
    if (!headers.has('content-type')) headers.set('content-type', this.contentType);
    return this.builtHead;
  }

  /**
   * Returns a real `Response` with the body. Its headers are kept equal to those of `head()`, because `clone`, `blob`
   * and `formData` read them.
   */
  real(): Response {
    const head = this.builtHead;
    if (head === undefined) {
      this.built = this.builtHead = new this.Native(Buffer.from(this.text));
      this.built.headers.set('content-type', this.contentType);
      return this.built;
    }
    if (this.built === undefined) return (this.built = new this.Native(Buffer.from(this.text), head));
    if (this.built === head) return head;
    const { headers } = this.built;
    for (const name of Array.from(headers.keys())) headers.delete(name);
    for (const [name, value] of head.headers) headers.append(name, value);
    return this.built;
  }
}

let standIns: StandIns<Response, TextResponse> | undefined;

/**
 * Returns the `TextResponse` behind a stand-in. Returns undefined for a real response, or if the stand-in's stream was
 * used or a member overridden.
 */
export function unreadResponseOf(response: unknown): TextResponse | undefined {
  const source = standIns?.sourceOf(response);
  if (source === undefined || source.hasStream) return undefined;
  const isUnchanged =
    Object.getPrototypeOf(response) === Response.prototype && Object.getOwnPropertyNames(response).length === 0;
  return isUnchanged ? source : undefined;
}

/** Has `new Response(text)` and `Response.json` call `withText`, with the default content type. */
function replaceTextConstructors(withText: (text: string, type: string, init?: ResponseInit) => Response): void {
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

/**
 * Patches the global `Response` to return stand-ins for short texts. Call it only in the child process that runs
 * routes, before the application loads.
 */
export function allowResponseStandIns(): void {
  const Native = Response;
  const { create } = (standIns = allowStandIns<Response, TextResponse>(Native.prototype, (name, original) =>
    headMembers.includes(name)
      ? (source) => original.call(source.head())
      : (source, args) => original.apply(source.real(), args),
  ));
  replaceTextConstructors((text, type, init) => {
    const source = new TextResponse(Native, text, type);
    // If the status allows no body, call the real constructor, so that it throws its usual error.
    if (init !== undefined && withoutBody.includes(source.head(init).status)) return source.real();
    // Build a real response for a long text. That moves the text off the heap, which has a lower limit than the
    // process.
    return text.length > chunkBytesMax ? source.real() : create(source);
  });
}

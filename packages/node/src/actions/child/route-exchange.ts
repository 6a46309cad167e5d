import { validateHeaderValue } from 'node:http';
import { chunkBytesMax, responseHeaderBytesMax } from '../protocol/limits.ts';
import type { HeaderList, ResponsePart, RouteRequest } from '../protocol/messages.ts';

/** The node frames the response itself. A wrong length from a handler would corrupt the next response on the connection. */
const framingHeaders = ['connection', 'content-length', 'keep-alive', 'trailer', 'transfer-encoding', 'upgrade'];

function headersOf({ headers, type }: Response): HeaderList {
  // `fetch` has decoded the body of a response that the handler passes on.
  const dropped = type === 'default' ? framingHeaders : [...framingHeaders, 'content-encoding'];
  const kept = [...headers].filter(([name]) => !dropped.includes(name));
  for (const [name, value] of kept) validateHeaderValue(name, value);
  if (kept.join().length <= responseHeaderBytesMax) return kept;
  throw new RangeError(`the response has more than ${responseHeaderBytesMax} bytes of headers; send fewer`);
}

/** Gives a route its `Request`, and sends its `Response` to the node no faster than the caller reads. */
export class RouteExchange {
  private readonly given: RouteRequest;
  private readonly send: (part: ResponsePart) => void;
  private readonly controller = new AbortController();
  /** Kept, because its signal follows the controller only while the request is reachable. */
  private made: Request | undefined;
  private reader: ReadableStreamDefaultReader<unknown> | undefined;
  /** Lets the next chunk go. */
  more: () => void = () => {};

  constructor(given: RouteRequest, send: (part: ResponsePart) => void) {
    this.given = given;
    this.send = send;
  }

  request(): Request {
    const { method, url, headers, body } = this.given;
    const hasBody = body.length > 0 && method !== 'GET' && method !== 'HEAD';
    this.made ??= new Request(url, { method, headers, body: hasBody ? body : null, signal: this.controller.signal });
    return this.made;
  }

  /** The rest of the response has no reader. */
  cancel(): void {
    this.controller.abort();
    this.reader?.cancel().catch(() => {});
    this.more();
  }

  async respond(response: unknown): Promise<void> {
    if (!(response instanceof Response) || response.type === 'error')
      throw new TypeError("a route must return a Response, such as new Response('ok')");
    const { signal } = this.controller;
    const reader = (this.reader = response.body?.getReader());
    this.send({ type: 'head', status: response.status, headers: headersOf(response) });
    if (reader === undefined) return;
    if (signal.aborted || this.given.method === 'HEAD') return this.cancel();
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      const bytes: unknown = typeof read.value === 'string' ? Buffer.from(read.value) : read.value;
      if (!(bytes instanceof Uint8Array)) throw new TypeError("a response's stream must yield bytes or text");
      for (let at = 0; at < bytes.length && !signal.aborted; at += chunkBytesMax) {
        this.send({ type: 'chunk', bytes: bytes.subarray(at, at + chunkBytesMax) });
        await new Promise<void>((resolve) => (this.more = resolve));
      }
    }
  }
}

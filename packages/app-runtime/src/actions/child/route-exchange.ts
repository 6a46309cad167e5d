import { chunkBytesMax } from '../protocol/limits.ts';
import type { FromExecutor, ResponseHead, ResponsePart, RouteRequest } from '../protocol/messages.ts';
import { takeSpooledBody } from './large-bodies.ts';
import { RequestSource } from './lazy-request.ts';
import { headOf, isTestedEncoding, mayBeEncoded, plainHead } from './response-head.ts';
import type { Spool } from './spool.ts';
import { unreadResponseOf } from './text-response.ts';
import { UnsentBytes } from './unsent-bytes.ts';

/** Chunks of a stream that are joined into one part. An endless stream of empty ones must not block the process. */
const chunksMax = 256;
/**
 * Chunks up to this size are copied, because a stream may reuse their buffer for its next read. A larger chunk is sent
 * before the next read instead.
 */
const copiedBytesMax = 16_777_216;

/**
 * Whether a text body can be sent as one chunk, counting three bytes for each UTF-16 unit. A body with a content
 * encoding cannot, because that must be tested. Nor can an empty one, because the response to a HEAD keeps the
 * handler's length.
 */
const isSentWhole = (text: string, { encoding }: ResponseHead): boolean =>
  text !== '' && 3 * text.length <= chunkBytesMax && encoding === undefined;

/** Gives a route its `Request`, and sends its `Response` to the node no faster than the caller reads. */
export class RouteExchange {
  readonly source: RequestSource;
  private readonly run: number;
  private readonly given: RouteRequest;
  private readonly send: (message: FromExecutor) => void;
  private controller: AbortController | undefined;
  private isCancelled = false;
  /** Set while more of the request's body is to come. */
  private upload: ReadableByteStreamController | undefined;
  private pulling: Promise<void> | undefined;
  private pulled: (() => void) | undefined;
  /** Set until the response's body has been read. */
  private reader: ReadableStreamDefaultReader<unknown> | undefined;
  /**
   * The response's body, until `ownsChunks` has tested whether it is a byte stream. The first large chunk causes that.
   */
  private untested: ReadableStream | null = null;
  private isByteStream = false;
  /** The response's status and headers, until they have been sent. */
  private head: ResponseHead | undefined;
  /** The response's body, if it is a short text that is sent in one piece with the last message. */
  private wholeText: string | undefined;
  private readonly unsent: UnsentBytes;
  /** The chunks that the response's body has yielded. */
  private chunksRead = 0;
  /** Why the response could not be read back from disk. */
  private failure: unknown;
  private flushing: NodeJS.Immediate | undefined;
  private isBorrowed = false;
  private isInFlight = false;
  private wake: (() => void) | undefined;

  constructor(
    run: number,
    given: RouteRequest,
    body: Uint8Array | undefined,
    send: RouteExchange['send'],
    spool?: Spool,
  ) {
    this.run = run;
    this.given = given;
    this.send = send;
    this.unsent = new UnsentBytes(spool, () => send({ type: 'spooled', run }));
    this.source = new RequestSource(given, given.streamedBytes > 0 ? this.stream() : (body ?? null), () => {
      this.controller = new AbortController();
      if (this.isCancelled) this.controller.abort();
      return this.controller.signal;
    });
  }

  /** Whether no request body is still arriving, and the response has produced no chunk yet. */
  get isQuiet(): boolean {
    return this.upload === undefined && this.chunksRead === 0;
  }

  /** Takes the next chunk of the request's body, or its end. */
  received(bytes: Uint8Array | undefined): void {
    const { upload } = this;
    this.pulling = undefined;
    this.pulled?.();
    if (bytes !== undefined) return upload?.enqueue(new Uint8Array(bytes));
    this.upload = undefined;
    upload?.close();
    upload?.byobRequest?.respond(0);
  }

  /** Sends the next part of the response. Called once the node has written the previous part to the client. */
  more(): void {
    this.isInFlight = false;
    this.flush();
    this.wake?.();
  }

  /**
   * Aborts the request's signal and cancels both bodies. Called when the client has left, the run was aborted or has
   * thrown, or the response has ended before the upload.
   */
  cancel(): void {
    this.isCancelled = true;
    this.controller?.abort();
    this.reader?.cancel().catch(() => {});
    this.upload?.error(new DOMException('the request has ended before its body was read', 'AbortError'));
    this.upload = undefined;
    this.wholeText = undefined;
    this.unsent.clear();
    this.pulled?.();
    this.wake?.();
  }

  /**
   * Sends a response, and resolves once the rest of its body fits in the one message that `last` returns. It keeps no
   * reference to the `Response`, so that the copy of the body in that object can be garbage-collected.
   *
   * @param endsRun Whether the run has no calls to wait for, so that the last part follows at once.
   */
  respond(response: unknown, endsRun = false): Promise<void> | undefined {
    const unread = unreadResponseOf(response);
    if (!(response instanceof Response) || (unread === undefined && response.type === 'error'))
      throw new TypeError("a route must return a Response, such as new Response('ok')");
    const text = unread?.text;
    if (text === undefined) this.reader = (this.untested = response.body)?.getReader();
    this.adoptSpooledBody();
    this.head = unread?.isPlain === true ? plainHead(unread.contentType) : headOf(response);
    if (this.isCancelled) this.cancel();
    else if (text !== undefined) {
      if (endsRun && isSentWhole(text, this.head)) return void (this.wholeText = text);
      this.keep({ done: false, value: text });
    }
    return this.pump();
  }

  /** The part that completes the response. It also ends the request's body. */
  last(): ResponsePart<Uint8Array | string> {
    clearImmediate(this.flushing);
    const part = this.wholeText === undefined ? this.take(true) : this.takeWhole(this.wholeText);
    if (this.upload !== undefined) this.cancel();
    return part;
  }

  private stream(): ReadableStream<Uint8Array> {
    return new ReadableStream({
      type: 'bytes',
      start: (controller) => void (this.upload = controller),
      pull: () => this.pull(),
      cancel: () => (this.upload = undefined),
    });
  }

  private pull(): Promise<void> {
    if (this.pulling === undefined) this.send({ type: 'pull', run: this.run });
    return (this.pulling ??= new Promise((resolve) => (this.pulled = resolve)));
  }

  private async pump(): Promise<void> {
    while (!this.isCancelled) {
      this.flushing ??= setImmediate(() => {
        this.flushing = undefined;
        this.flush();
      });
      // Always read once past the first chunk. For a body in memory that finds its end, so the response can have a
      // length.
      const looksAhead = this.head !== undefined && this.reader !== undefined && this.chunksRead === 1;
      this.isBorrowed &&= this.unsent.length > 0 || this.isInFlight;
      if (this.isBorrowed || (this.unsent.length > chunkBytesMax && !looksAhead) || this.unsent.chunkCount > chunksMax)
        await new Promise<void>((resolve) => (this.wake = resolve));
      else if (this.reader === undefined) return;
      else this.keep(await this.reader.read());
    }
    if (this.failure !== undefined) throw this.failure;
  }

  private keep({ done, value }: { readonly done: boolean; readonly value?: unknown }): void {
    if (this.isCancelled) return;
    if (done) return (this.reader = undefined);
    if (typeof value !== 'string' && !(value instanceof Uint8Array))
      throw new TypeError("a response's stream must yield bytes or text");
    const isOwn = value.length > chunkBytesMax && this.ownsChunks();
    const bytes = typeof value === 'string' || (!isOwn && value.length <= copiedBytesMax) ? Buffer.from(value) : value;
    this.isBorrowed = bytes === value && !isOwn;
    this.chunksRead += 1;
    if (!this.unsent.add(bytes)) this.drop();
  }

  /**
   * If the patched `Response` constructor has moved the body to disk, sends it straight from that file, so that the
   * response keeps its `Content-Length`.
   */
  private adoptSpooledBody(): void {
    const file = takeSpooledBody(this.untested);
    if (file === undefined) return;
    if (file === null) return this.drop();
    this.unsent.adopt(file);
    this.chunksRead = 1;
    this.reader = undefined;
  }

  private drop(): void {
    this.send({ type: 'dropped', run: this.run });
    this.cancel();
  }

  /**
   * Whether chunks can be kept without a copy. That holds for a byte stream, which never reuses their buffers, and
   * which is recognised by accepting a BYOB reader.
   */
  private ownsChunks(): boolean {
    const { untested } = this;
    if (untested === null) return this.isByteStream;
    this.untested = null;
    this.reader?.releaseLock();
    try {
      untested.getReader({ mode: 'byob' }).releaseLock();
      this.isByteStream = true;
    } catch {
      this.isByteStream = false;
    }
    this.reader = untested.getReader();
    return this.isByteStream;
  }

  private flush(): void {
    if (this.isInFlight || this.isCancelled) return;
    const isHead = this.given.method === 'HEAD';
    // Hold back headers that name a content encoding until the first bytes of the body confirm it.
    if (this.unsent.chunkCount === 0 && (this.head === undefined || (isTestedEncoding(this.head.encoding) && !isHead)))
      return;
    this.isInFlight = true;
    try {
      this.send(this.take(false));
    } catch (error) {
      this.failure = error;
    }
    if (isHead || this.failure !== undefined) this.cancel();
  }

  private takeWhole(payload: string): ResponsePart<string> {
    const { run, head } = this;
    if (head !== undefined) head.length = Buffer.byteLength(payload);
    return { type: 'part', run, head, payload, heldBytes: 0, spooledBytes: 0, isLast: true };
  }

  private take(isLast: boolean): ResponsePart {
    const { run, head, unsent, given } = this;
    const unsentBytes = unsent.length;
    const payload = unsent.take();
    this.head = undefined;
    if (head !== undefined) {
      const isRead = this.reader === undefined;
      if (head.encoding !== undefined && unsentBytes > 0 && !mayBeEncoded(head.encoding, payload, isRead))
        head.encoding = head.length = undefined;
      const isOmitted = (given.method === 'HEAD' && unsentBytes === 0) || head.status === 304;
      // If the whole body leaves before the last part, the run still has calls in flight. Omit the length then, so that
      // the caller sees the response end only after those calls.
      if (isRead && !isOmitted) head.length = isLast || unsent.length > 0 ? unsentBytes : undefined;
      else if (!isOmitted && !given.trustsLength) head.length = undefined;
    }
    const { heldBytes, spooledBytes } = unsent;
    return { type: 'part', run, head, payload, heldBytes, spooledBytes, isLast };
  }
}

import type {
  AdmittedCall,
  ResponseHead,
  ResponsePart,
  RouteCaller,
  RouteRequest,
  RunEnd,
  RunHandle,
} from '@kimberlite/app-runtime';
import { decodeFailure, KimberliteError } from '@kimberlite/client/internal';
import type { Answer } from '@kimberlite/node-base/answers';
import { bodyBytesMax } from '../callers/http-limits.ts';
import { forwardedHeader } from '../fleet/forwarded.ts';
import type { NodeMetrics } from '../metrics/metrics.ts';
import { transferTimeoutMs } from '../network/socket-limits.ts';
import type { Awaitable } from '../platform/awaitable.ts';
import { resetConnection } from '../security/node-tls.ts';
import { failed } from './call.ts';
import { discardBody, readChunk, tooLarge } from './read-body.ts';
import type { Exchange } from './exchange.ts';

/** Moves the bytes of one run of a route between the HTTP connection and the handler. */
export class RouteTransfer implements RouteCaller {
  readonly body: Uint8Array | undefined;
  private readonly exchange: Exchange;
  private readonly call: AdmittedCall;
  private readonly input: RouteRequest;
  private readonly metrics: NodeMetrics;
  /** Set during the run. */
  private handle: RunHandle | undefined;
  private refusal: Answer | undefined;
  private unread: NodeJS.Timeout | undefined;
  private receivedBytes = 0;
  /** What is left of the response's `Content-Length`. */
  private owedBytes: number | undefined;

  constructor(
    exchange: Exchange,
    call: AdmittedCall,
    input: RouteRequest,
    body: Uint8Array | undefined,
    metrics: NodeMetrics,
  ) {
    this.exchange = exchange;
    this.call = call;
    this.input = input;
    this.body = body;
    this.metrics = metrics;
  }

  /** Resolves with the node's own answer, or with null once the handler has responded. */
  run(): Promise<Answer | null> {
    const { response } = this.exchange;
    const handle = (this.handle = this.call.run(this.input, undefined, this));
    this.exchange.onEnd(() => {
      clearTimeout(this.unread);
      if (!response.writableEnded) handle.left();
    });
    return handle.ended.then((end) => this.finish(end));
  }

  private finish(end: RunEnd): Awaitable<Answer | null> {
    const { response } = this.exchange;
    this.handle = undefined;
    if (this.input.streamedBytes > 0) this.dropUpload();
    if (response.writableEnded || end.type === 'ok') {
      // Wait until the caller has read the last part, so that it counts against the caller's limits until then.
      return response.writableLength > 0 ? this.exchange.ended.then(() => null) : null;
    }
    if (!response.headersSent)
      return this.refusal ?? failed(new KimberliteError(decodeFailure(this.call.failureOf(end))));
    this.cut();
    return null;
  }

  async pull(): Promise<Uint8Array | undefined> {
    const chunk = await readChunk(this.exchange.request);
    if (this.handle === undefined) return undefined;
    const refusal = chunk.ok ? this.count(chunk.value?.length ?? 0) : chunk.error;
    if (refusal !== null) this.refuse(refusal);
    return chunk.ok ? chunk.value : undefined;
  }

  refuse(answer: Answer): void {
    this.refusal = answer;
    this.handle?.abort(String(answer.error?.message));
  }

  respond({ head, payload, isLast }: ResponsePart): void {
    const { request, response } = this.exchange;
    const { socket } = request;
    if (socket.destroyed) return;
    if (head !== undefined) this.writeHead(head);
    if (this.owedBytes !== undefined) {
      this.owedBytes -= payload.length;
      // Abort if the body does not match its `Content-Length`, which would corrupt the next response on the connection.
      if (this.owedBytes < 0 || (isLast && this.owedBytes > 0))
        return this.handle?.abort("the response's body does not have the length in its Content-Length");
    }
    // Write even an empty payload, to send the headers. `flushHeaders` would encode their bytes as UTF-8.
    if (isLast) response.end(payload);
    else response.write(payload, () => this.written());
    if (!isLast || response.writableLength > 0)
      this.unread ??= setTimeout(() => this.cut(socket), transferTimeoutMs).unref();
  }

  /**
   * Aborts a response. An HTTP/1.0 connection is reset, because without chunks an orderly close would look like the end
   * of the body.
   */
  private cut(target: { destroy(): unknown } = this.exchange.response): void {
    const { httpVersion, socket } = this.exchange.request;
    if (httpVersion === '1.0') resetConnection(socket);
    else target.destroy();
  }

  private written(): void {
    if (this.exchange.response.writableEnded) return;
    clearTimeout(this.unread);
    this.unread = undefined;
    this.handle?.more();
  }

  private writeHead({ status, headers, length, encoding }: ResponseHead): void {
    const { request, response } = this.exchange;
    for (const [name, value] of headers) {
      if (name === 'set-cookie' || name === 'vary') response.appendHeader(name, value);
      else if (name !== forwardedHeader) response.setHeader(name, value);
    }
    if (encoding !== undefined) response.setHeader('content-encoding', encoding);
    // Set the length last, because Node.js re-encodes a `Content-Disposition` that follows it.
    if (length !== undefined && status !== 204) response.setHeader('content-length', length);
    if (request.method !== 'HEAD' && status !== 304) this.owedBytes = length;
    this.metrics.countResponse(status);
    response.writeHead(status);
  }

  /**
   * Charges received body bytes to the caller's quota, because the handler may keep them. Returns a refusal or null.
   * Bytes beyond `bodyBytesMax` are not charged here, because `RouteMemory` has already charged for them.
   */
  private count(bytes: number): Answer | null {
    this.receivedBytes += bytes;
    if (this.receivedBytes > this.input.streamedBytes) return tooLarge(this.input.streamedBytes);
    return this.call.reserve(this.receivedBytes > bodyBytesMax ? 0 : bytes);
  }

  /**
   * Discards the rest of the request's body. Closing the connection at once could lose the response while the caller is
   * still sending.
   */
  private dropUpload(): void {
    const { request } = this.exchange;
    discardBody(request);
    if (request.complete) return;
    const timer = setTimeout(() => request.socket.destroy(), transferTimeoutMs).unref();
    request.once('close', () => clearTimeout(timer));
  }
}

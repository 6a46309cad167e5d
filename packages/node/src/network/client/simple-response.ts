import { type OutgoingHttpHeaders, STATUS_CODES, validateHeaderName, validateHeaderValue } from 'node:http';
import type { Socket } from 'node:net';
import { WriteBuffer } from '@kimberlite/node-base/write-buffer';
import type { HttpRequest, SimpleRequest } from './simple-request.ts';

type HeaderValue = string | number | readonly string[];

/**
 * What the client port uses of a `ServerResponse`. Header names are in lower case, and `writeHead` comes before the
 * body. The only headers about framing that a caller may set are `content-length` and `connection: close`.
 */
export interface HttpResponse {
  /** Null until the event `socket`, while earlier responses of its connection are being sent. */
  readonly socket: Socket | null;
  readonly headersSent: boolean;
  readonly writableEnded: boolean;
  readonly writableLength: number;
  setHeader(name: string, value: HeaderValue): unknown;
  appendHeader(name: string, value: string): unknown;
  writeHead(status: number, headers?: OutgoingHttpHeaders): this;
  write(bytes: Uint8Array, written?: () => void): unknown;
  end(bytes?: Uint8Array): unknown;
  destroy(): unknown;
  on(event: 'close' | 'socket', listener: () => void): unknown;
}

export type HttpListener = (request: HttpRequest, response: HttpResponse) => void;

/** Up to this size, a copy costs less than a write of several buffers. */
const joinedBytesMax = 16_384;
const joined = new WriteBuffer(joinedBytesMax);
const noBytes = new Uint8Array(0);

let date = { second: 0, line: '' };

function dateLine(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== date.second) date = { second, line: `Date: ${new Date(second * 1000).toUTCString()}\r\n` };
  return date.line;
}

function send(socket: Socket, before: string, bytes: Uint8Array, after: string, written?: () => void): void {
  const size = before.length + bytes.length + after.length;
  if (size > joinedBytesMax) {
    socket.cork();
    socket.write(before, 'latin1');
    socket.write(bytes);
    socket.write(after, 'latin1', written);
    return socket.uncork();
  }
  const buffer = joined.take(size);
  buffer.set(bytes, buffer.write(before, 0, 'latin1'));
  if (after !== '') buffer.write(after, size - after.length, 'latin1');
  joined.write(socket, buffer, size, written);
}

/**
 * The response to a `SimpleRequest`. It sends the bytes that a `ServerResponse` would, and has its connection to
 * itself.
 */
export class SimpleResponse implements HttpResponse {
  readonly socket: Socket;
  headersSent = false;
  writableEnded = false;
  private readonly keepAliveMs: number;
  private readonly headers = new Map<string, HeaderValue>();
  private listeners: (() => void)[] = [];
  /** The status line and headers, which are sent with the first bytes of the body. */
  private unsentHead = '';
  private framing: 'no-body' | 'length' | 'chunks';

  constructor({ socket, method }: SimpleRequest, keepAliveMs: number) {
    this.socket = socket;
    this.keepAliveMs = keepAliveMs;
    this.framing = method === 'HEAD' ? 'no-body' : 'chunks';
  }

  get writableLength(): number {
    return this.socket.writableLength;
  }

  on(event: 'close' | 'socket', listener: () => void): void {
    if (event === 'close') this.listeners.push(listener);
  }

  setHeader(name: string, value: HeaderValue): void {
    validateHeaderName(name);
    if (typeof value !== 'number') validateHeaderValue(name, String(value));
    this.headers.set(name, value);
  }

  appendHeader(name: string, value: string): void {
    const before = this.headers.get(name);
    this.setHeader(name, value);
    if (before !== undefined) this.headers.set(name, [...(typeof before === 'object' ? before : [`${before}`]), value]);
  }

  writeHead(status: number, further?: OutgoingHttpHeaders): this {
    const { headers } = this;
    for (const name in further) this.setHeader(name, further[name] ?? []);
    if (status === 204 || status === 304) this.framing = 'no-body';
    if (this.framing === 'chunks' && headers.has('content-length')) this.framing = 'length';
    let head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? 'unknown'}\r\n`;
    for (const [name, value] of headers) {
      if (typeof value !== 'object') head += `${name}: ${value}\r\n`;
      else for (const each of value) head += `${name}: ${each}\r\n`;
    }
    if (!headers.has('date')) head += dateLine();
    if (!headers.has('connection'))
      head += `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(this.keepAliveMs / 1000)}\r\n`;
    this.unsentHead = head + (this.framing === 'chunks' ? 'Transfer-Encoding: chunked\r\n\r\n' : '\r\n');
    this.headersSent = true;
    return this;
  }

  write(bytes: Uint8Array, written?: () => void): void {
    if (this.framing !== 'no-body') this.sendPart(bytes, '', written);
    else if (written !== undefined) process.nextTick(written);
  }

  end(bytes: Uint8Array = noBytes): void {
    const { framing } = this;
    this.sendPart(framing === 'no-body' ? noBytes : bytes, framing === 'chunks' ? '0\r\n\r\n' : '', this.close);
    this.writableEnded = true;
  }

  destroy(): void {
    this.socket.destroy();
  }

  /** The response has been sent, or its connection has closed. */
  readonly close = (): void => {
    const { listeners } = this;
    this.listeners = [];
    if (this.headers.has('connection')) this.socket.destroySoon();
    for (const listener of listeners) listener();
  };

  private sendPart(bytes: Uint8Array, ending: string, written?: () => void): void {
    const { socket, unsentHead } = this;
    // Drop bytes after the end, because the caller would read them as the next response.
    if (this.writableEnded || !socket.writable) return;
    this.unsentHead = '';
    if (this.framing !== 'chunks' || bytes.length === 0) send(socket, unsentHead, bytes, ending, written);
    else send(socket, `${unsentHead}${bytes.length.toString(16)}\r\n`, bytes, `\r\n${ending}`, written);
  }
}

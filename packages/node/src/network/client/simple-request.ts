import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';

// Node's parser and its two streams cost a request as much as a small query does. Most requests need neither: they
// arrive in one read, and are plain HTTP/1.1. This file recognizes those, and refuses nothing. Whatever is unusual or
// could be read in two ways is left to Node, which thus decides alone what is valid.

export type HttpRequest = IncomingMessage | SimpleRequest;

/** The limits on the head of a simple request. Both are well within Node's own. */
const headMax = { bytes: 8192, headers: 64 } as const;

export const blankLine: Buffer = Buffer.from('\r\n\r\n');

/**
 * Matches a request head of only printable ASCII, with a space after each header's colon. Matching takes linear time,
 * because each repetition ends at a character that it excludes.
 */
const simpleHead = /^(?:GET|POST|PUT|PATCH|DELETE|HEAD|OPTIONS) \/[!-~]* HTTP\/1\.1\r\n(?:[\w-]+: [ -~]*\r\n)+$/;

/**
 * Whether a header may take the fast path. Headers that Node.js treats specially, such as `transfer-encoding`, must go
 * through its parser.
 */
function isSimpleHeader(name: string, value: string): boolean {
  switch (name) {
    case 'content-length':
      return /^\d{1,9}$/.test(value);
    case 'connection':
      return value.toLowerCase() === 'keep-alive';
    case 'transfer-encoding':
    case 'expect':
    case 'upgrade':
    case 'proxy-connection':
    case 'set-cookie':
      return false;
    default:
      return !value.startsWith(' ') && !value.endsWith(' ');
  }
}

function readHeaders(head: string, from: number): IncomingHttpHeaders | null {
  const headers: IncomingHttpHeaders = {};
  for (let at = from, count = 0; at < head.length; count++) {
    const colon = head.indexOf(':', at);
    const end = head.indexOf('\r', colon);
    const name = head.slice(at, colon).toLowerCase();
    const value = head.slice(colon + 2, end);
    // Leave repeated headers to Node's parser. The `undefined` test also catches inherited names such as `__proto__`.
    if (headers[name] !== undefined || count === headMax.headers || !isSimpleHeader(name, value)) return null;
    headers[name] = value;
    at = end + 2;
  }
  return headers.host === undefined ? null : headers;
}

export interface SimpleHead {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly bodyAt: number;
  /** The size of the request with its body, which may not have arrived yet. */
  readonly totalBytes: number;
}

/** Reads the head with which the bytes start. Null if it is incomplete, or not simple. */
export function readSimpleHead(bytes: Buffer): SimpleHead | null {
  const end = bytes.indexOf(blankLine);
  if (end < 0 || end > headMax.bytes) return null;
  const head = bytes.toString('latin1', 0, end + 2);
  const headers = simpleHead.test(head) ? readHeaders(head, head.indexOf('\n') + 1) : null;
  if (headers === null) return null;
  const urlAt = head.indexOf('/');
  const bodyAt = end + blankLine.length;
  return {
    method: head.slice(0, urlAt - 1),
    url: head.slice(urlAt, head.indexOf(' ', urlAt)),
    headers,
    bodyAt,
    totalBytes: bodyAt + Number(headers['content-length'] ?? 0),
  };
}

/** A request that has arrived completely. Its members mean what those of an `IncomingMessage` do. */
export class SimpleRequest {
  readonly httpVersion = '1.1';
  readonly complete = true;
  readonly socket: Socket;
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  private unread: Buffer | null;

  constructor(socket: Socket, { method, url, headers, bodyAt, totalBytes }: SimpleHead, bytes: Buffer) {
    this.socket = socket;
    this.method = method;
    this.url = url;
    this.headers = headers;
    this.unread = bodyAt === totalBytes ? null : bytes.subarray(bodyAt, totalBytes);
  }

  read(): Buffer | null {
    const { unread } = this;
    this.unread = null;
    return unread;
  }
}

import { type IncomingMessage, STATUS_CODES } from 'node:http';
import type { Duplex } from 'node:stream';
import { closeGraceMs } from './socket-limits.ts';

/** A request for a WebSocket that has not been answered yet. */
export interface Upgrade {
  readonly request: IncomingMessage;
  readonly socket: Duplex;
  /** Bytes that arrived after the request. */
  readonly head: Buffer;
}

/**
 * Only a request without a body may be upgraded. With a body, Node would give the `upgrade` listener a stream in place
 * of the socket, and that tells neither the peer's address nor whether it uses TLS.
 */
export const hasNoBody = ({ headers }: IncomingMessage): boolean =>
  headers['transfer-encoding'] === undefined && Number(headers['content-length'] ?? 0) === 0;

/**
 * A server's `shouldUpgradeCallback`. Node otherwise hands every offer, such as `h2c`, to the `upgrade` listener, which
 * cannot serve it over HTTP/1.1.
 */
export const asksForWebSocket = (request: IncomingMessage): boolean =>
  /websocket/i.test(request.headers.upgrade ?? '') && hasNoBody(request);

/** Answers an upgrade request with an HTTP error that says why, and ends the connection. */
export function refuseUpgrade(socket: Duplex, status: number, why: string): void {
  const body = `${why}\n`;
  // The other side may have gone already.
  socket.on('error', () => socket.destroy());
  socket.end(
    `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8\r\n` +
      (status === 503 ? 'Retry-After: 1\r\n' : '') +
      `Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
  );
  // Destroy the socket after a grace period. The other side may never close it, and the HTTP server's timeouts ended
  // with the upgrade.
  setTimeout(() => socket.destroy(), closeGraceMs).unref();
}

import type { Server, Socket } from 'node:net';
import type { Logger } from '@kimberlite/host';
import { LogThrottle } from '../../logging/log-throttle.ts';
import { parseProxyHeader } from './proxy-header.ts';

/** From accepting a proxy's connection to the end of its header. Allows for a retransmission. */
export const proxyHeaderTimeoutMs = 5000;

const proxiedAddresses = new WeakMap<Socket, string>();

/** The address that a trusted proxy's PROXY header named, or else the address of the socket's other end. */
export const remoteAddressOf = (socket: Socket): string | undefined =>
  proxiedAddresses.get(socket) ?? socket.remoteAddress;

/** Gives a TLS socket the address of the TCP socket that it wraps. */
export function inheritAddress(inner: Socket, outer: Socket): void {
  const address = proxiedAddresses.get(inner);
  if (address !== undefined) proxiedAddresses.set(outer, address);
}

export interface ProxyProtocolOptions {
  readonly isFromProxy: (socket: Socket) => boolean;
  readonly logger: Logger;
}

/**
 * Takes one PROXY header off each connection of a trusted proxy. The header is optional, because a listed proxy may set
 * `X-Forwarded-For` instead, and a listed subnet may hold clients too. Only the first header is read: a second one
 * would be forged by the client, and is rejected as invalid HTTP.
 */
export class ProxyProtocol {
  private readonly logger: Logger;
  private readonly throttle = new LogThrottle();
  private readonly waiting = new Set<Socket>();

  /**
   * Wraps the server's connection listeners. Construct this after putting TLS in front of the server, and before
   * `budget.guard`.
   */
  constructor(server: Server, { isFromProxy, logger }: ProxyProtocolOptions) {
    this.logger = logger;
    const listeners = server.listeners('connection');
    server.removeAllListeners('connection').on('connection', (socket: Socket) => {
      const serve = (): void => {
        for (const listener of listeners) listener.call(server, socket);
      };
      if (isFromProxy(socket)) return this.readHeader(socket, serve);
      serve();
      // Warn if an untrusted sender begins with a PROXY header. HTTP or TLS refuses it, but would not show the operator
      // why.
      socket.prependOnceListener('data', (first: Buffer) => {
        if (parseProxyHeader(first).kind === 'complete')
          this.warn(socket, 'the sender is not trusted; if it is your balancer, list it in trustedProxies');
      });
    });
  }

  /**
   * Destroys the connections that are still waiting for their PROXY header, because the HTTP server has not received
   * them and so cannot close them.
   */
  close(): void {
    for (const socket of this.waiting) socket.destroy();
  }

  private readHeader(socket: Socket, serve: () => void): void {
    const chunks: Buffer[] = [];
    let neededBytes = 1;
    const destroy = (): void => void socket.destroy();
    const deadline = setTimeout(destroy, proxyHeaderTimeoutMs).unref();
    const done = (): void => {
      clearTimeout(deadline);
      socket.off('data', receive).off('end', destroy).off('close', done);
      this.waiting.delete(socket);
    };
    const receive = (chunk: Buffer): void => {
      chunks.push(chunk);
      if (socket.bytesRead < neededBytes) return;
      const start = Buffer.concat(chunks);
      const header = parseProxyHeader(start);
      if (header.kind === 'partial') {
        neededBytes = header.bytes;
        return;
      }
      done();
      if (header.kind === 'invalid') {
        this.warn(socket, header.why);
        return destroy();
      }
      if (header.kind === 'complete' && header.address !== null) proxiedAddresses.set(socket, header.address);
      socket.pause().unshift(header.kind === 'complete' ? start.subarray(header.bytes) : start);
      serve();
      socket.resume();
    };
    this.waiting.add(socket);
    socket.on('error', destroy).once('end', destroy).once('close', done).on('data', receive);
  }

  private warn(socket: Socket, why: string): void {
    const message = `refused a PROXY header from ${socket.remoteAddress}: ${why}`;
    if (this.throttle.shouldLog(message)) this.logger.write('warn', message, {});
  }
}

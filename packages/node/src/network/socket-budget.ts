import type { Server } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Journal } from '@kimberlite/host';
import type { PortKey } from './listen.ts';
import { LogThrottle } from '../logging/log-throttle.ts';

/** Longer than a login takes over an ordinary link. */
const handshakeProtectedMs = 1000;

/**
 * Bounds the file descriptors that one port's sockets hold. At the bound, a new socket displaces the oldest one that
 * has not finished its handshake, so that idle sockets cannot lock out peers, clients or health checks.
 */
export class SocketBudget {
  private readonly port: PortKey;
  private readonly socketsMax: number;
  private readonly journal: Journal;
  private readonly sockets = new Set<Duplex>();
  /** The sockets that may be displaced, oldest first, with the time at which each was added. */
  private readonly handshaking = new Map<Duplex, number>();
  private readonly handshakingMax: number;
  private readonly logged = new LogThrottle();

  constructor(port: PortKey, socketsMax: number, journal: Journal, handshakingMax = Number.POSITIVE_INFINITY) {
    this.handshakingMax = handshakingMax;
    this.port = port;
    this.socketsMax = socketsMax;
    this.journal = journal;
  }

  /** Counts every socket that the server accepts. */
  guard(server: Server): void {
    server.on('connection', (socket) => this.add(socket));
  }

  /** Counts a socket until it closes. Destroys it if the budget is full of established sockets. */
  add(socket: Duplex): void {
    if (socket.destroyed) return;
    this.sockets.add(socket);
    this.handshaking.set(socket, performance.now());
    socket.once('close', () => this.release(socket));
    if (this.handshaking.size > this.handshakingMax) return this.shedHandshake(socket);
    if (this.sockets.size <= this.socketsMax) return;
    const [oldest = socket] = this.handshaking.keys();
    this.release(oldest);
    oldest.destroy();
    const message = `dropping connections on the ${this.port} port: its ${this.socketsMax} file descriptors are in use; close unused connections or raise the open file limit (ulimit -n)`;
    if (this.logged.shouldLog(message)) this.journal.write('warn', message, { port: this.port });
  }

  /** A fresh handshake is kept in preference to the newcomer: otherwise a reconnect storm would let none finish. */
  private shedHandshake(newcomer: Duplex): void {
    const [[oldest, sinceMs] = [newcomer, 0]] = this.handshaking;
    const shed = performance.now() - sinceMs > handshakeProtectedMs ? oldest : newcomer;
    this.release(shed);
    shed.destroy();
    const message = `dropping connections on the ${this.port} port: ${this.handshakingMax} are waiting to log in`;
    if (this.logged.shouldLog(message)) this.journal.write('warn', message, { port: this.port });
  }

  /** Counts a TLS socket in place of the TCP socket that it wraps. */
  replace(inner: Duplex, outer: Duplex): void {
    this.release(inner);
    this.add(outer);
  }

  /** The socket has finished its handshake and is never displaced. */
  established(socket: Duplex): void {
    this.handshaking.delete(socket);
  }

  /** An HTTP connection between two requests may be displaced again. */
  idle(socket: Duplex): void {
    if (this.sockets.has(socket) && !this.handshaking.has(socket)) this.handshaking.set(socket, performance.now());
  }

  /** Stops counting a socket that has closed or moves to another budget. */
  release(socket: Duplex): void {
    this.sockets.delete(socket);
    this.handshaking.delete(socket);
  }
}

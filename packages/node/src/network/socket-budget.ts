import type { Server } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Journal } from '@kimberlite/host';
import type { PortKey } from './listen.ts';
import { LogThrottle } from '../logging/log-throttle.ts';

/**
 * Bounds the file descriptors that one port's sockets hold. At the bound, a new socket displaces the oldest one that
 * has not finished its handshake, so that idle sockets cannot lock out peers, clients or health checks.
 */
export class SocketBudget {
  private readonly port: PortKey;
  private readonly socketsMax: number;
  private readonly journal: Journal;
  private readonly sockets = new Set<Duplex>();
  /** The sockets that may be displaced, oldest first. */
  private readonly handshaking = new Set<Duplex>();
  private readonly logged = new LogThrottle();

  constructor(port: PortKey, socketsMax: number, journal: Journal) {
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
    this.handshaking.add(socket);
    socket.once('close', () => this.release(socket));
    if (this.sockets.size <= this.socketsMax) return;
    const [oldest = socket] = this.handshaking;
    this.release(oldest);
    oldest.destroy();
    const message = `dropping connections on the ${this.port} port: its ${this.socketsMax} file descriptors are in use; close unused connections or raise the open file limit (ulimit -n)`;
    if (this.logged.shouldLog(message)) this.journal.write('warn', message, { port: this.port });
  }

  /** The socket has finished its handshake and is never displaced. */
  established(socket: Duplex): void {
    this.handshaking.delete(socket);
  }

  /** Stops counting a socket that has closed or moves to another budget. */
  release(socket: Duplex): void {
    this.sockets.delete(socket);
    this.handshaking.delete(socket);
  }
}

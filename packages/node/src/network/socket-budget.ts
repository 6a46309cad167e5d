// Each socket takes a file descriptor, so each port has a limit. But if new sockets were simply refused at the limit,
// idle connections could lock out peers, clients and health checks. A new socket therefore displaces one that is idle,
// downloads a file or has not finished its handshake.
//
// For example, on a full port a connection that has not logged in after a second is closed first. One that is serving
// an admitted request is never closed.

import type { Server } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Logger } from '@kimberlite/host';
import type { PortKey } from '../config/address.ts';
import { LogThrottle } from '../logging/log-throttle.ts';
import { downloadsMax, idleAnonymousMax, idleKnownMax, loginBurstMax, openingBytesMin } from './socket-limits.ts';

/** A handshake younger than this is not considered stale. A login over an ordinary link takes less. */
const handshakeProtectedMs = 1000;

const oldestOf = (sockets: { keys(): Iterator<Duplex, undefined> }): Duplex | undefined => sockets.keys().next().value;

/** Bounds the file descriptors that one port's sockets hold. */
export class SocketBudget {
  private readonly port: PortKey;
  private readonly socketsMax: number;
  private readonly logger: Logger;
  private readonly sockets = new Set<Duplex>();
  /** New sockets, oldest first, with the time at which each was added. */
  private readonly handshaking = new Map<Duplex, number>();
  private readonly handshakingMax: number;
  /** Sockets that have not logged in yet, and were moved out of `handshaking` to make space there. Oldest first. */
  private readonly burst = new Set<Duplex>();
  /**
   * Idle HTTP connections, longest idle first. `idleKnown` has those whose last request was authorized, and
   * `idleAnonymous` the rest.
   */
  private readonly idleKnown = new Set<Duplex>();
  private readonly idleAnonymous = new Set<Duplex>();
  /** Sockets that are downloading a public file, the longest stalled first. */
  private readonly downloads = new Set<Duplex>();
  private readonly logged = new LogThrottle();

  constructor(port: PortKey, socketsMax: number, logger: Logger, handshakingMax = Number.POSITIVE_INFINITY) {
    this.handshakingMax = handshakingMax;
    this.port = port;
    this.socketsMax = socketsMax;
    this.logger = logger;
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
    if (this.handshaking.size > this.handshakingMax) this.setOldestAside();
    if (this.handshaking.size > this.handshakingMax) {
      // A fresh handshake is kept in preference to the newcomer: otherwise a reconnect storm would let none finish.
      return this.drop(this.staleHandshake() ?? socket, `${this.handshakingMax} are waiting to log in`);
    }
    if (this.sockets.size <= this.socketsMax) return;
    const unused =
      this.staleHandshake() ?? oldestOf(this.idleAnonymous) ?? oldestOf(this.burst) ?? oldestOf(this.idleKnown);
    this.drop(
      unused ?? oldestOf(this.downloads) ?? oldestOf(this.handshaking) ?? socket,
      `its ${this.socketsMax} file descriptors are in use; close unused connections or raise the open file limit (ulimit -n)`,
    );
  }

  /** Counts a TLS socket in place of the TCP socket that it wraps. */
  replace(inner: Duplex, outer: Duplex): void {
    this.release(inner);
    this.add(outer);
  }

  /** The socket has finished its handshake, or carries an HTTP request that was let in. It is never displaced. */
  established(socket: Duplex): void {
    this.takeDisplaceable(socket);
  }

  /** A download of a public file has begun or advanced. It may be displaced, because it needs no login. */
  downloading(socket: Duplex): void {
    if (!this.sockets.has(socket)) return;
    this.takeDisplaceable(socket);
    if (this.downloads.add(socket).size > downloadsMax)
      this.drop(oldestOf(this.downloads) ?? socket, `${downloadsMax} are downloading files of the site`);
  }

  /**
   * Marks an HTTP connection as idle after its last response. It may now be closed to make room, and does not count
   * against the limit on handshakes.
   */
  idle(socket: Duplex, isVisitor = false): void {
    if (!this.sockets.has(socket)) return;
    const wasLetIn = !this.takeDisplaceable(socket) && !isVisitor;
    const [idle, max] = wasLetIn ? [this.idleKnown, idleKnownMax] : [this.idleAnonymous, idleAnonymousMax];
    idle.add(socket);
    if (idle.size <= max) return;
    this.drop(oldestOf(idle) ?? socket, `${max} HTTP connections${wasLetIn ? '' : ' without a login'} are idle`);
  }

  /** Stops counting a socket that has closed or moves to another budget. */
  release(socket: Duplex): void {
    this.sockets.delete(socket);
    this.takeDisplaceable(socket);
  }

  /** Removes the socket from those that may be displaced, and returns whether it was among them. */
  private takeDisplaceable(socket: Duplex): boolean {
    return (
      this.handshaking.delete(socket) ||
      this.idleKnown.delete(socket) ||
      this.idleAnonymous.delete(socket) ||
      this.burst.delete(socket) ||
      this.downloads.delete(socket)
    );
  }

  /**
   * Moves the oldest handshake to `burst`, unless it has stalled within its first message. A connection that has sent
   * nothing, or a whole message, is probably only waiting for a busy client or for this node.
   */
  private setOldestAside(): void {
    const oldest = oldestOf(this.handshaking);
    if (oldest === undefined || !('bytesRead' in oldest)) return;
    if (oldest.bytesRead !== 0 && Number(oldest.bytesRead) < openingBytesMin) return;
    this.handshaking.delete(oldest);
    if (this.burst.add(oldest).size > loginBurstMax)
      this.drop(oldestOf(this.burst) ?? oldest, `${this.handshakingMax + loginBurstMax} are waiting to log in`);
  }

  private staleHandshake(): Duplex | undefined {
    const [[oldest, sinceMs] = [undefined, 0]] = this.handshaking;
    return performance.now() - sinceMs > handshakeProtectedMs ? oldest : undefined;
  }

  private drop(socket: Duplex, reason: string): void {
    this.release(socket);
    socket.destroy();
    const message = `dropping connections on the ${this.port} port: ${reason}`;
    if (this.logged.shouldLog(message)) this.logger.write('warn', message, { port: this.port });
  }
}

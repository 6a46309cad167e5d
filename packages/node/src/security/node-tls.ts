import { constants } from 'node:crypto';
import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ConnectionOptions, createServer, type SecureContextOptions, TLSSocket } from 'node:tls';
import { FairQueue } from '@kimberlite/base/internal';
import type { Logger } from '@kimberlite/host';
import { hasName } from '@kimberlite/node-base/certificate-name';
import type { TlsMode } from '../config/security-config.ts';
import { LogThrottle } from '../logging/log-throttle.ts';
import type { PortKey } from '../config/address.ts';
import { inheritAddress, remoteAddressOf } from '../network/client/proxy-protocol.ts';
import type { SocketBudget } from '../network/socket-budget.ts';
import { openingBytesMin, openingTimeoutMs } from '../network/socket-limits.ts';
import { refuseUpgrade } from '../network/websocket-upgrade.ts';
import type { Certificates } from './certificates.ts';

export interface NodeTlsOptions {
  readonly mode: TlsMode;
  /** The subject alternative name that a peer's certificate must have. */
  readonly peerName: string;
  /** Read for each connection, so that reloaded certificates take effect. */
  readonly certificates: () => Certificates;
  /**
   * Returns the ACME certificate for the HTTPS port. Until one is issued, that port presents the client port's
   * certificate.
   */
  readonly publicCertificate?: (() => SecureContextOptions | undefined) | undefined;
  readonly logger: Logger;
}

/** The first byte of a TLS handshake. No HTTP request starts with it. */
const handshakeRecord = 0x16;
/**
 * From accepting a connection to the end of its TLS handshake, or to a client's hello. Allows for a retransmission on a
 * slow link.
 */
const tlsHandshakeTimeoutMs = 5000;

/**
 * TLS handshakes per event-loop iteration, each of which takes a few milliseconds. Node accepts one connection per
 * iteration, so only a burst on open connections has to wait.
 */
export const handshakesPerIteration = 4;

const plainTextAdvice: Readonly<Record<PortKey, string>> = {
  client: 'use a wss:// endpoint',
  admin: 'use an https:// URL',
  peer: 'give the connecting node a certificate, and tlsMode prefer or require',
};

/** A key that is equal for a TCP socket and the TLS socket around it. Node has no public link between the two. */
const connectionKey = (socket: Socket): string =>
  `${socket.localAddress} ${socket.localPort} ${socket.remoteAddress} ${socket.remotePort}`;

/** True for a TLS socket, and for a local connection that serves a caller who came over one. */
export const isEncrypted = (socket: Duplex): boolean => 'encrypted' in socket && socket.encrypted === true;

/** The TCP socket within each TLS socket that was accepted. */
const wrapped = new WeakMap<Socket, Socket>();

const publicSockets = new WeakSet<Socket>();

/** Notes that a TCP connection has come through the HTTPS port. */
export const markPublic = (socket: Socket): void => void publicSockets.add(socket);
export const isPublic = (socket: Socket): boolean => publicSockets.has(wrapped.get(socket) ?? socket);

/** Ends a connection with a TCP reset, which the caller cannot take for an orderly close. */
export function resetConnection(socket: Socket): void {
  // Simply destroy a socket that has begun to shut down, because a reset would fail and leave its descriptor open.
  if (socket.destroyed || (socket.writableEnded && socket.writableLength === 0)) socket.destroy();
  else (wrapped.get(socket) ?? socket).resetAndDestroy();
}

/** Spreads handshakes over event-loop iterations, in turns between addresses, so that a burst delays no heartbeat. */
export function handshakeTurns(start: (socket: Socket) => void): (socket: Socket) => void {
  const queue = new FairQueue((): Socket[] => []);
  let started = 0;
  const work = (): void => {
    while (started < handshakesPerIteration) {
      const lane = queue.next();
      if (lane === undefined) return;
      if (started++ === 0) setImmediate(nextIteration);
      const socket = lane.work.shift() as Socket;
      queue.endTurn(lane);
      if (lane.work.length === 0) queue.close(lane);
      if (!socket.destroyed) start(socket);
    }
  };
  const nextIteration = (): void => {
    started = 0;
    work();
  };
  return (socket) => {
    queue.open({ tenant: null, caller: remoteAddressOf(socket) }).work.push(socket);
    work();
  };
}

/** TLS for a node's three ports and its connections to peers. */
export class NodeTls {
  private readonly options: NodeTlsOptions;
  private readonly throttle = new LogThrottle();
  private readonly handshaking = new Map<string, { readonly socket: Socket; readonly done: () => void }>();

  constructor(options: NodeTlsOptions) {
    this.options = options;
  }

  /**
   * Puts TLS in front of an HTTP server. The first byte of a connection selects the protocol, so that a port can serve
   * both during a migration, and can explain a refusal in plain text afterwards. Call it before `budget.guard`.
   */
  protect(server: Server, port: PortKey, budget: SocketBudget): void {
    const httpListeners = server.listeners('connection');
    const serveHttp = (socket: Socket): void => {
      for (const listener of httpListeners) listener.call(server, socket);
    };
    const onSecured = (secured: TLSSocket): void => {
      const pending = this.handshaking.get(`${port} ${connectionKey(secured)}`);
      if (pending === undefined) return void secured.destroy();
      pending.done();
      wrapped.set(secured, pending.socket);
      inheritAddress(pending.socket, secured);
      budget.replace(pending.socket, secured);
      serveHttp(secured);
    };
    const own = (): SecureContextOptions => this.options.certificates()[port === 'peer' ? 'peer' : 'server'];
    const startTls = this.acceptor(port, own, onSecured);
    let startPublicTls: typeof startTls | undefined;
    const takeTurn = handshakeTurns((socket) => {
      if (!isPublic(socket)) return startTls(socket);
      startPublicTls ??= this.acceptor(port, () => this.options.publicCertificate?.() ?? own(), onSecured);
      startPublicTls(socket);
    });
    server.removeAllListeners('connection').on('connection', (socket: Socket) => {
      const done = this.limitHandshake(port, socket);
      socket.once('data', (first: Buffer) => {
        socket.pause().unshift(first);
        if (first[0] === handshakeRecord) return takeTurn(socket);
        done();
        if (this.options.mode === 'require' || isPublic(socket)) this.refusePlainText(port, socket);
        else serveHttp(socket);
        socket.resume();
      });
    });
  }

  /**
   * The TLS options for dialling a peer, or null to dial in plain text. Pass `forwardsEncrypted` when forwarding a
   * client that came over TLS, which forces TLS in every mode.
   */
  dialOptions(forwardsEncrypted = false): ConnectionOptions | null {
    if (this.options.mode === 'allow' && !forwardsEncrypted) return null;
    return {
      secureContext: this.options.certificates().dialContext,
      rejectUnauthorized: true,
      // Peers are identified by cluster, not by host name: their addresses change.
      checkServerIdentity: (_host, { subjectaltname }) => {
        const problem = this.nameProblem(subjectaltname);
        return problem === null ? undefined : new Error(problem);
      },
    };
  }

  /** Like `dialOptions`, as plain data for another thread. */
  dialCredentials(): { readonly context: SecureContextOptions; readonly peerName: string } | null {
    const { mode, certificates, peerName } = this.options;
    return mode === 'allow' ? null : { context: certificates().peer, peerName };
  }

  /** Why a connection on the peer port is not from a peer, or null. */
  peerProblem(socket: Duplex): string | null {
    if (!(socket instanceof TLSSocket)) return this.options.mode === 'require' ? 'TLS is required' : null;
    if (socket.authorized) return this.nameProblem(socket.getPeerCertificate()?.subjectaltname);
    return `the peer's certificate is missing or not trusted (${socket.authorizationError}); check tlsCa on both nodes`;
  }

  close(): void {
    for (const { socket } of this.handshaking.values()) socket.destroy();
  }

  private nameProblem(names: string | undefined): string | null {
    const { peerName } = this.options;
    return hasName(names, peerName)
      ? null
      : `the peer's certificate lacks the name ${peerName}; issue it for this cluster`;
  }

  /** Returns a function that runs the server side of a handshake. */
  private acceptor(
    port: PortKey,
    certificate: () => SecureContextOptions,
    secured: (socket: TLSSocket) => void,
  ): (socket: Socket) => void {
    const isPeer = port === 'peer';
    // Let TLS accept an untrusted peer. `peerProblem` refuses it afterwards, so that both nodes can log the reason.
    const server = createServer({ requestCert: isPeer, rejectUnauthorized: false }, secured);
    server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      socket.destroy();
      if (error.code !== 'ECONNRESET') this.warn(`a TLS handshake failed on the ${port} port: ${error.code}`);
    });
    // Disable session tickets on the peer port, so that every peer connection must present its certificate.
    const secureOptions = constants.SSL_OP_NO_RENEGOTIATION | (isPeer ? constants.SSL_OP_NO_TICKET : 0);
    let inUse: SecureContextOptions | undefined;
    return (socket) => {
      const current = certificate();
      if (current !== inUse) server.setSecureContext({ ...current, secureOptions });
      inUse = current;
      // Turn off the HTTP server's half-open mode, or the socket would outlive a client that abandons the handshake.
      socket.allowHalfOpen = false;
      server.emit('connection', socket);
    };
  }

  /** Destroys the socket unless the returned function is called in time. */
  private limitHandshake(port: PortKey, socket: Socket): () => void {
    const key = `${port} ${connectionKey(socket)}`;
    const destroy = (): void => void socket.destroy();
    const expire = (): void => {
      if (this.handshaking.get(key)?.socket !== socket) return;
      if (port !== 'client' || socket.bytesRead < openingBytesMin) return destroy();
      deadline = setTimeout(destroy, openingTimeoutMs - tlsHandshakeTimeoutMs).unref();
    };
    // Expire only after the sockets have been read, so that bytes which arrived while this process was stalled still
    // count.
    let deadline = setTimeout(() => setImmediate(expire), tlsHandshakeTimeoutMs).unref();
    const done = (): void => {
      clearTimeout(deadline);
      socket.off('end', destroy).off('close', done);
      this.handshaking.delete(key);
    };
    socket.on('error', destroy).once('end', destroy).once('close', done);
    this.handshaking.set(key, { socket, done });
    return done;
  }

  private refusePlainText(port: PortKey, socket: Socket): void {
    if (isPublic(socket)) return refuseUpgrade(socket, 400, 'this port requires TLS; use an https:// URL');
    const why = `the ${port} port requires TLS; ${plainTextAdvice[port]}`;
    this.warn(`refused a plain-text connection from ${remoteAddressOf(socket)}: ${why}`, why);
    refuseUpgrade(socket, 400, why);
  }

  private warn(message: string, kind = message): void {
    if (this.throttle.shouldLog(kind)) this.options.logger.write('warn', message, {});
  }
}

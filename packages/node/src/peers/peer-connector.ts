import type { IncomingMessage } from 'node:http';
import { isInForce, type ReplicaId } from '@kimberlite/base';
import type { PeerHello } from '@kimberlite/wire';
import { WebSocket, WebSocketServer } from 'ws';
import type { NodeTls } from '../security/node-tls.ts';
import { type Address, formatAddress } from '../config/address.ts';
import { dialOptions, peerHandshakesMax, serverSocketOptions } from '../network/socket-limits.ts';
import type { Upgrade } from '../network/websocket-upgrade.ts';
import type { HandshakeOptions } from './peer-handshake.ts';
import { PeerLink, type PeerLinkEnd } from './peer-link.ts';
import type { PeerNames } from './peer-names.ts';
import type { WipedPeerCheck } from './wiped-peer-check.ts';

/** A `lasting` connection carries the protocol. A `check` ends after its handshake, and either replica may dial it. */
export type Purpose = 'lasting' | 'check';

const paths: Readonly<Record<Purpose, string>> = { lasting: '/peer', check: '/peer/check' };

export const purposeOf = ({ url }: IncomingMessage): Purpose | undefined =>
  (['lasting', 'check'] as const).find((purpose) => paths[purpose] === url);

export interface LinkListener {
  readonly accepted: (link: PeerLink, hello: PeerHello, version: number, key: Uint8Array) => void;
  readonly frame?: (link: PeerLink, frame: Uint8Array) => void;
  readonly pausing?: (pauseMs: number) => void;
  readonly arriving?: (bytes: number) => void;
  /** `link` is null if the peer's name did not resolve. */
  readonly ended: (link: PeerLink | null, why: PeerLinkEnd) => void;
}

export interface PeerConnectorOptions extends Pick<HandshakeOptions, 'secret' | 'codec'> {
  /**
   * Returns why the peer's hello contradicts its last known incarnation and view, as after a wiped data directory, or
   * null.
   */
  readonly historyProblem: (hello: PeerHello, purpose: Purpose) => string | null;
  readonly wipedPeerCheck: Pick<WipedPeerCheck, 'snapshot'>;
  readonly hello: () => PeerHello | null;
  readonly names: PeerNames;
  readonly tls: NodeTls | undefined;
  readonly queueBytesMax: number;
}

/** Opens peer connections in both directions, and owns them until their handshake ends. */
export class PeerConnector {
  private readonly options: PeerConnectorOptions;
  private readonly sockets = new WebSocketServer(serverSocketOptions);
  private readonly handshaking = new Set<PeerLink>();
  /** The peers of older releases whose last hello contradicted the peer history. */
  private readonly doubted = new Set<ReplicaId>();
  private closed = false;

  constructor(options: PeerConnectorOptions) {
    this.options = options;
  }

  get isFull(): boolean {
    return this.closed || this.handshaking.size >= peerHandshakesMax;
  }

  /** Calls nothing if the node closes meanwhile. */
  dial(expected: ReplicaId, address: Address, purpose: Purpose, listener: LinkListener): void {
    this.options.names.resolve(address.host, (resolved) => {
      const own = this.options.hello();
      if (this.closed || own === null) return;
      if (!resolved.ok)
        return listener.ended(null, { refusal: null, byThem: false, peerHello: null, reason: resolved.error });
      // The types of ws misdeclare `checkServerIdentity`; it passes these options on to `tls.connect`.
      const tls: object | null | undefined = this.options.tls?.dialOptions();
      const url = `${tls ? 'wss' : 'ws'}://${formatAddress(address)}${paths[purpose]}`;
      // Turn off the handshake timeout of ws. The link has its own, and a second would give the same outage two names
      // in the log.
      const webSocket = new WebSocket(url, { ...dialOptions, handshakeTimeout: 0, ...resolved.value, ...tls });
      const link = this.makeLink(webSocket, { side: 'dialer', own, expected }, purpose, listener);
      webSocket.on('unexpected-response', (_request, response) => link.upgradeRefused(response));
      webSocket.on('upgrade', (response) => {
        webSocket.once('open', () => link.opened(response.socket));
      });
    });
  }

  accept({ request, socket, head }: Upgrade, own: PeerHello, purpose: Purpose, listener: LinkListener): void {
    this.sockets.handleUpgrade(request, socket, head, (webSocket) =>
      this.makeLink(webSocket, { side: 'acceptor', own, expected: null }, purpose, listener).opened(socket),
    );
  }

  close(): void {
    this.closed = true;
    for (const link of this.handshaking) link.terminate();
  }

  /**
   * An older release makes its hello before it connects, so the hello may be older than anything that this node knew
   * at its challenge. Such a peer gets one more handshake before it is refused.
   */
  private grantsRetry({ replica, protocolVersion }: PeerHello): boolean {
    if (isInForce('current-hellos', protocolVersion) || this.doubted.has(replica)) return false;
    this.doubted.add(replica);
    return true;
  }

  private makeLink(
    webSocket: WebSocket,
    parties: Pick<HandshakeOptions, 'side' | 'own' | 'expected'>,
    purpose: Purpose,
    listener: LinkListener,
  ): PeerLink {
    const { secret, codec, queueBytesMax, hello: currentHello, wipedPeerCheck } = this.options;
    const historyProblem = (hello: PeerHello): string | null => this.options.historyProblem(hello, purpose);
    const earlierProblem = wipedPeerCheck.snapshot();
    const isOvertaken = (hello: PeerHello): boolean =>
      earlierProblem(hello.replica, hello) === null || this.grantsRetry(hello);
    const isCheck = purpose === 'check';
    const link: PeerLink = new PeerLink(webSocket, {
      handshake: { ...parties, isCheck, currentHello, historyProblem, isOvertaken, secret, codec },
      queueBytesMax,
      events: {
        accepted: (hello, version, key) => {
          this.doubted.delete(hello.replica);
          if (isCheck) link.refuse({ code: 'stopping', message: 'the address check is complete' });
          else this.handshaking.delete(link);
          listener.accepted(link, hello, version, key);
        },
        frame: (frame) => listener.frame?.(link, frame),
        pausing: (pauseMs) => listener.pausing?.(pauseMs),
        arriving: (bytes) => listener.arriving?.(bytes),
        ended: (why) => {
          this.handshaking.delete(link);
          listener.ended(link, why);
        },
      },
    });
    this.handshaking.add(link);
    return link;
  }
}

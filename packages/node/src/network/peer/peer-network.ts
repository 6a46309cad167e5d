import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { Duplex } from 'node:stream';
import { ownVersions, type RandomState, type ReplicaId, replicaId, replicasMax } from '@kimberlite/base';
import type { Logger, Network } from '@kimberlite/host';
import { type Codec, isProfileFrame, type PeerHello, type PeerProfile } from '@kimberlite/wire';
import { WebSocket, WebSocketServer } from 'ws';
import type { WipedPeerCheck } from './wiped-peer-check.ts';
import { type Address, formatAddress, parseAddress } from '../address.ts';
import { reconnectDelayMs } from './reconnect-backoff.ts';
import { listenOn } from '../listen.ts';
import type { NodeMetrics } from '../../admin/metrics.ts';
import { ExitProbe } from './exit-probe.ts';
import { type PeerFigures, watchPeerFigures } from './peer-figures.ts';
import { isForwarded, PeerForwarding } from './peer-forwarding.ts';
import type { HandshakeSide } from './peer-handshake.ts';
import { PeerLink, type PeerLinkEnd } from './peer-link.ts';
import { PeerNames } from './peer-names.ts';
import { LogThrottle } from '../../logging/log-throttle.ts';
import type { NodeTls } from '../../security/node-tls.ts';
import type { SocketBudget } from '../socket-budget.ts';
import { dialOptions, serverSocketOptions, peerHandshakesMax, upgradeServerOptions } from '../socket-limits.ts';
import { refuseUpgrade, type Upgrade } from '../websocket-upgrade.ts';

export interface PeerNetworkOptions {
  readonly replica: ReplicaId;
  /** Where each replica is reached, by id. Resolved again at each dial. */
  readonly addresses: readonly Address[];
  /** Null until the data directory has been read. No handshake starts before then. */
  readonly hello: () => PeerHello | null;
  readonly wipedPeerCheck: Pick<WipedPeerCheck, 'problem' | 'record'>;
  readonly secret: string | null;
  readonly tls: NodeTls | undefined;
  readonly codec: Pick<Codec, 'encodePeerHello' | 'decodePeerHello' | 'encodePeerProfile' | 'decodePeerProfile'>;
  readonly queueBytesMax: number;
  readonly budget: SocketBudget;
  /** Takes over a client connection that another node has forwarded. */
  readonly forwarded: (upgrade: Upgrade) => void;
  /** For the jitter of reconnect delays. */
  readonly random: RandomState;
  readonly receive: (from: ReplicaId, frame: Uint8Array) => void;
  /** Without it the node exchanges no profiles. */
  readonly zones?: {
    readonly profile: () => PeerProfile;
    readonly received: (from: ReplicaId, profile: PeerProfile) => void;
    /** The connection that carried the peer's last profile has ended. */
    readonly disconnected: (peer: ReplicaId) => void;
  };
  /** A peer's process appears to have ended: its connection closed, and its port refuses new ones. */
  readonly exited?: (peer: ReplicaId) => void;
  /** A handshake showed that a node of this cluster lists different replicas. */
  readonly groupMismatch?: (message: string) => void;
  readonly logger: Logger;
  readonly metrics: NodeMetrics;
}

interface Peer {
  readonly replica: ReplicaId;
  /** The id as the label of its metrics. */
  readonly name: string;
  /** Null if unknown. A peer with a higher id dials this node, so it can connect anyway. */
  address: Address | null;
  /** A second address to try if the log and the configuration disagree. Either may be out of date. */
  alternate: Address | null;
  link: PeerLink | null;
  readonly probe: ExitProbe;
  /** From the last handshake that succeeded. */
  hello: PeerHello | null;
  /** The protocol version negotiated in that handshake. */
  version: number;
  failures: number;
  redial: NodeJS.Timeout | undefined;
  /** The last problem logged for each address, so that an outage is logged once. */
  readonly logged: Map<string | null, string>;
  /** Why the connection is down, for readiness checks. */
  problem: string;
}

const addressText = ({ address }: Peer): string | null => (address === null ? null : formatAddress(address));

const addressesOf = (peer: Peer | undefined): readonly Address[] =>
  [peer?.address, peer?.alternate].flatMap((address) => address ?? []);

/** Returns false if this problem was the last one logged for the peer's address. */
function shouldLog(peer: Peer, text: string): boolean {
  const at = addressText(peer);
  if (peer.logged.get(at) === text) return false;
  peer.logged.set(at, text);
  return true;
}

const path = '/peer';

/** Failed dials before one is logged. While a cluster starts, some nodes are always a moment late. */
const failuresBeforeLog = 4;

/** The connections to the other replicas: one per pair, dialled by the higher id. Owns the peer port. */
export class PeerNetwork implements Network {
  readonly forwarding: PeerForwarding;
  private readonly options: PeerNetworkOptions;
  private readonly names: PeerNames;
  private readonly peers: readonly Peer[];
  private readonly server: Server;
  private readonly sockets = new WebSocketServer(serverSocketOptions);
  private readonly handshaking = new Set<PeerLink>();
  private readonly refusalThrottle = new LogThrottle();
  private closed = false;
  private dialling = false;

  constructor(options: PeerNetworkOptions) {
    this.options = options;
    this.names = new PeerNames(options.logger);
    this.forwarding = new PeerForwarding(options.replica, this.names, options.logger, options.tls);
    this.peers = Array.from({ length: replicasMax }, (_, index) => ({
      replica: replicaId(index),
      name: String(index),
      address: options.addresses[index] ?? null,
      alternate: null,
      link: null,
      probe: this.makeProbe(replicaId(index)),
      hello: null,
      version: ownVersions.newest,
      failures: 0,
      redial: undefined,
      logged: new Map(),
      problem: 'not connected yet',
    }));
    const server = createServer(upgradeServerOptions);
    options.tls?.protect(server, 'peer', options.budget);
    options.budget.guard(server);
    server.on('request', (_request, response) => {
      response.writeHead(426, { 'content-type': 'text/plain', connection: 'close' });
      response.end('This port is for the other replicas of the cluster.\n');
    });
    server.on('upgrade', (request, socket, head) => this.onUpgrade(request, socket, head));
    this.server = server;
    watchPeerFigures(options.metrics.registry, () => this.figures());
  }

  /** Resolves to the bound address, or rejects with a `ListenError`. */
  listen(address: Address): Promise<Address> {
    return listenOn(this.server, address, 'peer');
  }

  /** Connects to every replica with a lower id, and reconnects whenever a connection is lost. */
  dial(): void {
    this.dialling = true;
    for (const peer of this.others()) if (peer.replica < this.options.replica) this.dialOne(peer);
  }

  /** Adopts the peer addresses recorded in the log. An empty one means the configured address. */
  readonly meet = (addresses: readonly string[]): void => {
    for (const [replica, text] of addresses.entries()) {
      const peer = this.peers[replica];
      const parsed = parseAddress(text);
      if (peer === undefined || !parsed.ok || replica === this.options.replica) continue;
      const { host, port } = parsed.value;
      if ([peer.address, peer.alternate].some((known) => known?.host === host && known.port === port)) continue;
      const first = peer.address === null;
      peer.address = parsed.value;
      peer.alternate = this.options.addresses[replica] ?? null;
      peer.logged.clear();
      if (first && this.dialling && replica < this.options.replica) this.dialOne(peer);
    }
  };

  readonly send = (to: ReplicaId, frame: Uint8Array): void => {
    const { metrics } = this.options;
    const peer = this.peers[to];
    if (peer === undefined) return;
    if (peer.link?.send(frame) !== true) return metrics.countPeer('peer_frames_dropped_total', peer.name, 1);
    metrics.countPeer('peer_frames_sent_total', peer.name, 1);
    metrics.countPeer('peer_bytes_sent_total', peer.name, frame.length);
  };

  /** Sends this node's current profile to each connected peer that accepts one. */
  sendProfile(): void {
    const { zones, codec } = this.options;
    if (zones === undefined) return;
    const frame = codec.encodePeerProfile(zones.profile());
    for (const { hello, link } of this.peers) if (hello?.peerAddress !== undefined) link?.send(frame);
  }

  private onProfile(peer: Peer, frame: Uint8Array): void {
    const profile = this.options.codec.decodePeerProfile(frame);
    if (profile.ok) this.options.zones?.received(peer.replica, profile.value);
    else this.options.metrics.count('peer_frames_bad_total', 1);
  }

  readonly heard = (from: ReplicaId, incarnation: number, view: number): void =>
    this.options.wipedPeerCheck.record(from, { incarnation, view });

  readonly versionTo = (to: ReplicaId): number => this.peers[to]?.version ?? ownVersions.newest;

  /** Each replica's last handshake message; null for this replica, and for one that has never connected. */
  hellos(): readonly (PeerHello | null)[] {
    return this.peers.map((peer) => peer.hello);
  }

  isConnected(replica: number): boolean {
    return this.peers[replica]?.link?.accepted === true;
  }

  /** Whether the connection is up, for each of `members` except this replica. */
  connections(members: readonly number[]): ReadonlyMap<number, boolean> {
    const others = members.filter((member) => member !== this.options.replica);
    return new Map(others.map((member) => [member, this.isConnected(member)]));
  }

  /** The round trip and send queue for each replica known to this one. */
  figures(): ReadonlyMap<number, PeerFigures> {
    const down: PeerFigures = { roundTripMs: null, queuedBytes: 0 };
    return new Map(this.others().map(({ replica, link }) => [replica, link?.figures() ?? down]));
  }

  /** For each other replica, why its connection is down, or null if it is up. */
  problems(): ReadonlyMap<ReplicaId, string | null> {
    return new Map(this.others().map((peer) => [peer.replica, this.problemOf(peer)]));
  }

  private problemOf({ link, address, problem }: Peer): string | null {
    if (link?.accepted === true) return null;
    return address !== null && this.names.isStalled(address.host)
      ? `waiting for the DNS lookup of ${address.host}`
      : problem;
  }

  async close(): Promise<void> {
    this.closed = true;
    for (const peer of this.peers) {
      clearTimeout(peer.redial);
      peer.probe.cancel();
      peer.link?.refuse({ code: 'stopping', message: `replica ${this.options.replica} is stopping` });
    }
    for (const link of this.handshaking) link.terminate();
    await new Promise<void>((resolve) => {
      this.server.close(() => resolve());
      this.server.closeAllConnections();
    });
  }

  /** The other replicas that have a known address or have connected. */
  private others(): readonly Peer[] {
    const known = ({ address, hello }: Peer): boolean => address !== null || hello !== null;
    return this.peers.filter((peer) => peer.replica !== this.options.replica && known(peer));
  }

  private makeProbe(peer: ReplicaId): ExitProbe {
    const exited = (): void => {
      this.options.logger.write('info', 'a replica refuses connections and is presumed down', { peer });
      this.options.exited?.(peer);
    };
    return new ExitProbe({ names: this.names, addresses: () => addressesOf(this.peers[peer]), exited });
  }

  private onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const refuse = (status: number, why: string): void => {
      if (this.refusalThrottle.shouldLog(why))
        this.options.logger.write('warn', 'refused a connection on the peer port', { why });
      this.options.metrics.countReason('peer_refusals_total', 'stranger');
      refuseUpgrade(socket, status, why);
    };
    const untrusted = this.options.tls?.peerProblem(socket);
    if (untrusted) return refuse(403, untrusted);
    if (request.headers.origin !== undefined)
      return refuse(403, 'web pages cannot use the peer port; connect to the client port');
    if (isForwarded(request)) {
      const upgrade = { request, socket, head };
      if (!this.forwarding.accept(upgrade)) return refuse(403, 'only a connected replica may forward clients');
      this.options.budget.release(socket);
      return this.options.forwarded(upgrade);
    }
    if (request.url !== path) return refuse(404, 'this port is for the other replicas of the cluster');
    const own = this.options.hello();
    // This happens at every start, so it is not logged.
    if (own === null) return refuseUpgrade(socket, 503, 'this node is still opening its data directory');
    if (this.closed || this.handshaking.size >= peerHandshakesMax) return refuse(503, 'too many connections at once');
    this.sockets.handleUpgrade(request, socket, head, (webSocket) => {
      const link = this.makeLink(webSocket, 'acceptor', null, own, socket);
      link.opened(socket);
    });
  }

  private dialOne(peer: Peer): void {
    const { address } = peer;
    if (this.closed || address === null) return;
    this.options.metrics.countPeer('peer_dials_total', peer.name, 1);
    this.names.resolve(address.host, (resolved) => {
      const own = this.options.hello();
      if (this.closed || own === null) return;
      if (!resolved.ok)
        return this.onFailed(peer, { refusal: null, byThem: false, peerHello: null, reason: resolved.error });
      // The types of ws misdeclare `checkServerIdentity`; it passes these options on to `tls.connect`.
      const tls: object | null | undefined = this.options.tls?.dialOptions();
      const options = { ...dialOptions, ...resolved.value, ...tls };
      this.onDialled(peer, new WebSocket(`${tls ? 'wss' : 'ws'}://${formatAddress(address)}${path}`, options), own);
    });
  }

  private onDialled(peer: Peer, webSocket: WebSocket, own: PeerHello): void {
    const link = this.makeLink(webSocket, 'dialer', peer, own);
    webSocket.on('unexpected-response', (_request, response) => link.upgradeRefused(response));
    webSocket.on('upgrade', (response) => {
      webSocket.once('open', () => link.opened(response.socket));
    });
  }

  private makeLink(
    webSocket: WebSocket,
    side: HandshakeSide,
    dialled: Peer | null,
    own: PeerHello,
    incoming?: Duplex,
  ): PeerLink {
    const { wipedPeerCheck, secret, codec, queueBytesMax } = this.options;
    const historyProblem = (their: PeerHello): string | null => wipedPeerCheck.problem(their.replica, their);
    const known: { peer: Peer | null } = { peer: null };
    const link: PeerLink = new PeerLink(webSocket, {
      handshake: { side, own, historyProblem, expected: dialled?.replica ?? null, secret, codec },
      queueBytesMax,
      events: {
        accepted: (their, version, key) => {
          if (incoming !== undefined) this.options.budget.established(incoming);
          this.handshaking.delete(link);
          known.peer = this.peers[their.replica] ?? null;
          if (known.peer !== null) this.onAccepted(known.peer, link, their, version, key);
        },
        frame: (frame) => {
          const from = known.peer;
          // Drop frames from a replaced connection, so that a sender's frames come from one connection at a time.
          if (from === null || from.link !== link) return;
          if (isProfileFrame(frame)) return this.onProfile(from, frame);
          this.options.metrics.countPeer('peer_frames_received_total', from.name, 1);
          this.options.receive(from.replica, frame);
        },
        ended: (why) => {
          this.handshaking.delete(link);
          const claimed = why.peerHello === null ? undefined : this.peers[why.peerHello.replica];
          this.onEnded(known.peer ?? dialled ?? claimed ?? null, link, why);
        },
      },
    });
    this.handshaking.add(link);
    return link;
  }

  private onAccepted(peer: Peer, link: PeerLink, hello: PeerHello, version: number, key: Uint8Array): void {
    const old = peer.link;
    this.options.wipedPeerCheck.record(hello.replica, hello);
    peer.link = link;
    peer.hello = hello;
    peer.version = version;
    peer.failures = 0;
    peer.logged.clear();
    peer.problem = '';
    peer.probe.connected();
    this.forwarding.connected(peer.replica, { addresses: () => addressesOf(peer), version, key });
    const { endpoint } = hello;
    this.options.logger.write('info', 'connected to a replica', { peer: peer.replica, endpoint, version });
    if (old !== null) this.options.zones?.disconnected(peer.replica);
    this.sendProfile();
    // The newest connection wins, because only the other end can know that the old one is dead.
    old?.refuse({ code: 'replaced', message: 'replaced by a newer connection between the same replicas' });
  }

  private onEnded(peer: Peer | null, link: PeerLink, why: PeerLinkEnd): void {
    const { refusal, reason } = why;
    if (refusal !== null && refusal.code !== 'replaced' && refusal.code !== 'stopping') this.logRefusal(peer, why);
    if (refusal?.isGroupMismatch === true) this.options.groupMismatch?.(refusal.message);
    if (peer === null) return;
    if (peer.link === link) {
      peer.link = null;
      this.forwarding.disconnected(peer.replica);
      this.options.zones?.disconnected(peer.replica);
      if (!this.closed) {
        this.options.logger.write('info', 'lost the connection to a replica', { peer: peer.replica, reason });
        peer.probe.disconnected();
      }
      if (refusal?.code === 'replaced') this.onReplaced(peer);
    } else if (peer.link !== null) return;
    this.onFailed(peer, why);
  }

  private onFailed(peer: Peer, { refusal, byThem, reason }: PeerLinkEnd): void {
    const who = byThem ? 'refused by the peer: ' : '';
    peer.problem = refusal === null ? reason : `${who}${refusal.code}: ${refusal.message}`;
    if (refusal === null && peer.link === null && peer.failures >= failuresBeforeLog) this.logUnreachable(peer, reason);
    if (!this.closed && peer.replica < this.options.replica) this.redial(peer, reason === 'ECONNREFUSED');
  }

  /** The peer replaced a working connection, because another process presented this replica's id. */
  private onReplaced(peer: Peer): void {
    // Back off, or the two processes would keep replacing each other's connection.
    peer.failures = failuresBeforeLog * 2;
    const text = `another process runs as replica ${this.options.replica}: stop one of the two`;
    this.options.metrics.countReason('peer_refusals_total', 'replaced');
    if (shouldLog(peer, text)) this.options.logger.write('error', text, { peer: peer.replica });
  }

  private redial(peer: Peer, connectionRefused: boolean): void {
    const delayMs = reconnectDelayMs({ failures: peer.failures, connectionRefused, random: this.options.random });
    // Retry the last working address once, then alternate.
    if (peer.failures > 0 && peer.alternate !== null) {
      [peer.address, peer.alternate] = [peer.alternate, peer.address];
    }
    peer.failures += 1;
    clearTimeout(peer.redial);
    peer.redial = setTimeout(() => this.dialOne(peer), delayMs);
  }

  private logRefusal(peer: Peer | null, { refusal, byThem }: PeerLinkEnd): void {
    if (refusal === null) return;
    const { code, message } = refusal;
    this.options.metrics.countReason('peer_refusals_total', code);
    const fields = { peer: peer?.replica ?? null, code, byThem };
    const text = byThem ? `refused by a replica: ${message}` : `refused a replica: ${message}`;
    if (peer === null) {
      if (this.refusalThrottle.shouldLog(text)) this.options.logger.write('error', text, fields);
      return;
    }
    if (!shouldLog(peer, text)) return;
    this.options.logger.write('error', text, { ...fields, address: addressText(peer) });
  }

  private logUnreachable(peer: Peer, reason: string): void {
    if (!shouldLog(peer, reason)) return;
    const fields = { peer: peer.replica, address: addressText(peer), reason };
    this.options.logger.write('warn', 'cannot reach a replica; retrying', fields);
  }
}

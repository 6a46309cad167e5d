import { createServer, type Server } from 'node:http';
import type { Duplex } from 'node:stream';
import { isInForce, ownVersions, type RandomState, type ReplicaId, replicaId, replicasMax } from '@kimberlite/base';
import type { Logger, Network } from '@kimberlite/host';
import { type Codec, isProfileFrame, type PeerHello, type ZoneProfile } from '@kimberlite/wire';
import { flushCorked } from '../network/cork-socket.ts';
import type { WipedPeerCheck } from './wiped-peer-check.ts';
import { type Address, formatAddress } from '../config/address.ts';
import { reconnectDelayMs } from './reconnect-backoff.ts';
import { listenOn } from '../network/listen.ts';
import type { NodeMetrics } from '../metrics/metrics.ts';
import { AddressBook } from './address-book.ts';
import type { CrashNotices } from './crash-notices.ts';
import { ExitProbe } from './exit-probe.ts';
import { isProlonged } from './pause-notices.ts';
import { type LinkListener, PeerConnector, type Purpose, purposeOf } from './peer-connector.ts';
import { type PeerFigures, watchPeerFigures } from './peer-figures.ts';
import { isForwarded, isQuestion, PeerForwarding } from './peer-forwarding.ts';
import type { PeerLink, PeerLinkEnd } from './peer-link.ts';
import { PeerLocator } from './peer-locator.ts';
import { PeerNames } from './peer-names.ts';
import { PeerProblemLog, type Whereabouts } from './peer-problem-log.ts';
import { PeerQuestions } from './peer-questions.ts';
import type { NodeTls } from '../security/node-tls.ts';
import type { SocketBudget } from '../network/socket-budget.ts';
import { upgradeServerOptions } from '../network/socket-limits.ts';
import { hasNoBody, refuseUpgrade, type Upgrade } from '../network/websocket-upgrade.ts';

export interface PeerNetworkOptions {
  readonly replica: ReplicaId;
  /** Where each replica is reached, by id. Resolved again at each dial. */
  readonly addresses: readonly Address[];
  /** Where learned addresses are saved. Without it they last until the node stops. */
  readonly directory?: string | null;
  /** Whether a replica belongs to the current group. By default, every replica that has an address does. */
  readonly isMember?: (replica: number) => boolean;
  /**
   * Returns this node's handshake message, or null until the data directory has been read. No handshake starts before
   * then.
   */
  readonly hello: () => PeerHello | null;
  readonly wipedPeerCheck: Pick<WipedPeerCheck, 'problem' | 'snapshot' | 'record'>;
  readonly secret: string | null;
  readonly tls: NodeTls | undefined;
  readonly codec: Pick<Codec, 'encodePeerHello' | 'decodePeerHello' | 'encodePeerProfile' | 'decodePeerProfile'>;
  readonly queueBytesMax: number;
  readonly budget: SocketBudget;
  /** Takes over a client connection that another node has forwarded. */
  readonly forwarded: (upgrade: Upgrade) => void;
  readonly notices?: Pick<CrashNotices, 'connected' | 'disconnected' | 'announcePause'>;
  /** For the jitter of reconnect delays. */
  readonly random: RandomState;
  readonly receive: (from: ReplicaId, frame: Uint8Array) => void;
  /** Called when a peer announces that it may be silent for `pauseMs`. */
  readonly pausing?: (from: ReplicaId, pauseMs: number) => void;
  /** Returns the function that counts the large reads of a new connection. */
  readonly arrivals?: (from: ReplicaId) => (bytes: number) => void;
  /** Called when this node may be unable to send for a while, so that it can warn its peers. */
  readonly mayFallSilent?: (pauseMs?: number) => void;
  /**
   * Supplies and receives zone profiles, which tell peers where a node runs. If it is absent, the node exchanges none.
   */
  readonly zones?: {
    readonly profile: () => ZoneProfile;
    readonly received: (from: ReplicaId, profile: ZoneProfile) => void;
    /** The connection that carried the peer's last profile has ended. */
    readonly disconnected: (peer: ReplicaId) => void;
  };
  /** A handshake with a peer has succeeded. */
  readonly connected?: (peer: ReplicaId) => void;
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
  /** The address of the latest dial. Null if this node has not dialled the peer. */
  address: Address | null;
  link: PeerLink | null;
  readonly probe: ExitProbe;
  /** The peer's hello from the last successful handshake. */
  hello: PeerHello | null;
  /** The protocol version negotiated in that handshake. */
  version: number;
  failures: number;
  redial: NodeJS.Timeout | undefined;
  /** Why the connection is down, for readiness checks. */
  problem: string;
}

/** Failed dials before one is logged. While a cluster starts, some nodes are always a moment late. */
const failuresBeforeLog = 4;

/** The connections to the other replicas: one per pair, dialled by the higher id. Owns the peer port. */
export class PeerNetwork implements Network {
  readonly forwarding: PeerForwarding;
  readonly questions: PeerQuestions;
  private readonly options: PeerNetworkOptions;
  private readonly names: PeerNames;
  private readonly peers: readonly Peer[];
  private readonly server: Server;
  private readonly connector: PeerConnector;
  private readonly book: AddressBook;
  private readonly locator: PeerLocator;
  private readonly log: PeerProblemLog;
  private closed = false;
  private dialling = false;

  constructor(options: PeerNetworkOptions) {
    this.options = options;
    const { replica, addresses, directory = null, logger } = options;
    this.names = new PeerNames(logger);
    this.forwarding = new PeerForwarding(replica, this.names, logger, options.tls);
    this.questions = new PeerQuestions(this.forwarding);
    const historyProblem = (their: PeerHello, purpose: Purpose): string | null => this.historyProblem(their, purpose);
    this.connector = new PeerConnector({ ...options, historyProblem, names: this.names });
    this.book = new AddressBook({ replica, configured: addresses, directory, logger });
    this.locator = this.makeLocator();
    this.log = new PeerProblemLog(logger, options.metrics);
    this.peers = Array.from({ length: replicasMax }, (_, index) => ({
      replica: replicaId(index),
      name: String(index),
      address: null,
      link: null,
      probe: this.makeProbe(replicaId(index)),
      hello: null,
      version: ownVersions.newest,
      failures: 0,
      redial: undefined,
      problem: 'not connected yet',
    }));
    const server = createServer({ shouldUpgradeCallback: hasNoBody, ...upgradeServerOptions });
    options.tls?.protect(server, 'peer', options.budget);
    options.budget.guard(server);
    server.on('request', (_request, response) => {
      response.writeHead(426, { 'content-type': 'text/plain', connection: 'close' });
      response.end('This port is for the other replicas of the cluster.\n');
    });
    server.on('upgrade', (request, socket, head) => this.onUpgrade({ request, socket, head }));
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
    this.onListed();
  }

  /** Adopts the peer addresses recorded in the log. An empty one means the configured address. */
  readonly meet = (addresses: readonly string[]): void => {
    this.book.meet(addresses);
    this.onListed();
  };

  /** Adopts a reloaded `replicas`. */
  configure(addresses: readonly Address[]): void {
    this.book.configure(addresses);
    this.onListed();
  }

  private onListed(): void {
    if (!this.dialling || this.closed) return;
    this.locator.start();
    for (const peer of this.others())
      if (peer.replica < this.options.replica && peer.address === null) this.dialOne(peer);
  }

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
    const frame = codec.encodePeerProfile({ ...zones.profile(), sightings: this.locator.sightings() });
    for (const { hello, link } of this.peers) if (hello?.peerAddress !== undefined) link?.send(frame);
  }

  announcePause(pauseMs: number): void {
    for (const { link } of this.peers) link?.announcePause(pauseMs);
    flushCorked();
    if (this.hasEncryptedLink()) this.options.notices?.announcePause(pauseMs);
  }

  /** Handles a pause notice from a peer's watchdog. */
  pauseAnnounced(from: number, pauseMs: number): void {
    const peer = this.peers[from];
    if (peer?.link?.accepted !== true) return;
    if (isProlonged(pauseMs)) peer.link.excuseSilence();
    this.options.pausing?.(peer.replica, pauseMs);
  }

  private hasEncryptedLink(): boolean {
    return this.peers.some(({ link }) => link?.isEncrypted === true);
  }

  private onProfile(peer: Peer, frame: Uint8Array): void {
    const profile = this.options.codec.decodePeerProfile(frame);
    if (!profile.ok) return this.options.metrics.count('peer_frames_bad_total', 1);
    this.options.zones?.received(peer.replica, profile.value);
    this.locator.reported(peer.replica, profile.value.sightings);
  }

  readonly heard = (from: ReplicaId, incarnation: number, view: number): void =>
    this.options.wipedPeerCheck.record(from, { incarnation, view });

  readonly expectPause = (pauseMs?: number): void => this.options.mayFallSilent?.(pauseMs);

  /**
   * Sends what is buffered, and announces a pause if a link uses TLS. A TLS socket transmits only one write per
   * event-loop iteration, so heartbeats cannot leave during a long iteration.
   */
  readonly flush = (): void => {
    if (this.hasEncryptedLink()) this.expectPause();
    flushCorked();
  };

  readonly transmit = flushCorked;

  readonly versionTo = (to: ReplicaId): number => this.peers[to]?.version ?? ownVersions.newest;

  /** Each replica's last handshake message; null for this replica, and for one that has never connected. */
  hellos(): readonly (PeerHello | null)[] {
    return this.peers.map((peer) => peer.hello);
  }

  /** The peer address of each replica that this node reaches directly. */
  peerAddresses(): readonly { readonly replica: number; readonly address: string }[] {
    return this.locator.sightings().map(({ replica, address }) => ({ replica, address }));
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

  private problemOf(peer: Peer): string | null {
    if (peer.link?.accepted === true) return null;
    const { address } = this.whereabouts(peer);
    return address !== null && this.names.isStalled(address.host)
      ? `waiting for the DNS lookup of ${address.host}`
      : peer.problem;
  }

  async close(): Promise<void> {
    this.closed = true;
    this.locator.stop();
    for (const peer of this.peers) {
      clearTimeout(peer.redial);
      peer.probe.cancel();
      peer.link?.refuse({ code: 'stopping', message: `replica ${this.options.replica} is stopping` });
    }
    this.connector.close();
    await this.book.close();
    await new Promise<void>((resolve) => {
      this.server.close(() => resolve());
      this.server.closeAllConnections();
    });
  }

  /** The other replicas that have a known address or have connected. */
  private others(): readonly Peer[] {
    const known = ({ replica, hello }: Peer): boolean => this.book.current(replica).length > 0 || hello !== null;
    return this.peers.filter((peer) => peer.replica !== this.options.replica && known(peer));
  }

  private makeProbe(peer: ReplicaId): ExitProbe {
    const exited = (): void => {
      this.options.logger.write('info', 'a replica refuses connections and is presumed down', { peer });
      this.options.exited?.(peer);
    };
    return new ExitProbe({ names: this.names, addresses: () => this.book.current(peer), exited });
  }

  private whereabouts({ replica, address }: Peer): Whereabouts {
    return { replica, address: address ?? this.book.current(replica)[0] ?? null };
  }

  private makeLocator(): PeerLocator {
    const { replica, wipedPeerCheck, isMember = () => true } = this.options;
    return new PeerLocator({
      replica,
      book: this.book,
      isMember,
      isReplaced: (peer, incarnation) =>
        wipedPeerCheck.problem(peer, { incarnation, view: Number.MAX_SAFE_INTEGER }) !== null,
      connection: (peer) => (this.isConnected(peer) ? (this.peers[peer]?.hello ?? null) : null),
      handshake: (peer, address) =>
        new Promise((resolve) =>
          this.connector.dial(peer, address, 'check', {
            accepted: (_link, hello) => resolve(this.onChecked(hello)),
            ended: (_link, why) => {
              // Log a refusal only while the peer is disconnected. If it has moved, another process at its old address
              // may refuse.
              if (why.byThem && !this.isConnected(peer)) this.log.refusal(null, why);
              resolve(why.reason.startsWith('HTTP 404') ? 'unsupported' : 'failed');
            },
          }),
        ),
      located: (peer) => this.onLocated(this.peers[peer]),
    });
  }

  /**
   * Returns why a hello contradicts the peer's last known incarnation and view, or null. On a short connection that
   * only checks an already known address, the view is ignored, because the main connection may have reported a later
   * view in the meantime.
   */
  private historyProblem(their: PeerHello, purpose: Purpose): string | null {
    const isKnown = purpose === 'check' && this.peers[their.replica]?.hello?.peerAddress === their.peerAddress;
    const view = isKnown ? Number.MAX_SAFE_INTEGER : their.view;
    return this.options.wipedPeerCheck.problem(their.replica, { ...their, view });
  }

  /**
   * Handles the successful handshake of an address check. If it shows a newer incarnation of the peer, the connection
   * to the older incarnation is closed.
   */
  private onChecked(hello: PeerHello): PeerHello {
    const { wipedPeerCheck } = this.options;
    wipedPeerCheck.record(hello.replica, hello);
    const { link, hello: before } = this.peers[hello.replica] ?? {};
    const message = before && before.incarnation < hello.incarnation && wipedPeerCheck.problem(hello.replica, before);
    if (message) link?.refuse({ code: 'forgotten', message });
    return hello;
  }

  /**
   * Handles the result of an address check. Drops the connection, so that it is dialled again, if its address is no
   * longer the peer's current one.
   */
  private onLocated(peer: Peer | undefined): void {
    this.sendProfile();
    if (peer === undefined || peer.address === null) return;
    if (!this.book.current(peer.replica).map(formatAddress).includes(formatAddress(peer.address)))
      peer.link?.terminate();
  }

  private onUpgrade(upgrade: Upgrade): void {
    const { request, socket } = upgrade;
    const refuse = (status: number, why: string): void => {
      this.log.untrusted(why);
      refuseUpgrade(socket, status, why);
    };
    const untrusted = this.options.tls?.peerProblem(socket);
    if (untrusted) return refuse(403, untrusted);
    if (request.headers.origin !== undefined)
      return refuse(403, 'web pages cannot use the peer port; connect to the client port');
    if (isForwarded(request)) {
      if (!this.forwarding.accept(upgrade)) return refuse(403, 'only a connected replica may forward clients');
      this.options.budget.release(socket);
      return isQuestion(request) ? this.questions.accept(upgrade) : this.options.forwarded(upgrade);
    }
    const purpose = purposeOf(request);
    if (purpose === undefined) return refuse(404, 'this port is for the other replicas of the cluster');
    const own = this.options.hello();
    // Refuse peers while the data directory is still opening. That happens at every start, so it is not logged.
    if (own === null) return refuseUpgrade(socket, 503, 'this node is still opening its data directory');
    if (this.connector.isFull) return refuse(503, 'too many connections at once');
    if (purpose === 'lasting') return this.connector.accept(upgrade, own, purpose, this.listener(null, socket));
    this.connector.accept(upgrade, own, purpose, {
      accepted: (_link, hello) => this.locator.checkedBy(this.onChecked(hello)),
      ended: (_link, why) => {
        if (!why.byThem) this.log.refusal(null, why);
      },
    });
  }

  private dialOne(peer: Peer): void {
    const candidates = this.book.candidates(peer.replica);
    // Try the best address twice, and then rotate through all candidates.
    peer.address = candidates[Math.max(0, peer.failures - 1) % candidates.length] ?? null;
    if (this.closed || peer.address === null) return;
    this.options.metrics.countPeer('peer_dials_total', peer.name, 1);
    this.connector.dial(peer.replica, peer.address, 'lasting', this.listener(peer));
  }

  /** Handles a lasting connection: one that this node has dialled, or an `incoming` one. */
  private listener(dialled: Peer | null, incoming?: Duplex): LinkListener {
    const address = dialled?.address ?? null;
    let from: Peer | undefined;
    let countBytes: ((bytes: number) => void) | undefined;
    return {
      accepted: (link, hello, version, key) => {
        if (incoming !== undefined) this.options.budget.established(incoming);
        from = this.peers[hello.replica];
        if (from === undefined) return;
        countBytes = this.options.arrivals?.(from.replica);
        this.onAccepted(from, link, hello, version, key);
        this.locator.connected(hello, address);
        this.sendProfile();
        this.options.connected?.(from.replica);
      },
      pausing: (pauseMs) => from && this.options.pausing?.(from.replica, pauseMs),
      arriving: (bytes) => countBytes?.(bytes),
      frame: (link, frame) => {
        // Drop frames from a replaced connection, so that a sender's frames come from one connection at a time.
        if (from === undefined || from.link !== link) return;
        if (isProfileFrame(frame)) return this.onProfile(from, frame);
        this.options.metrics.countPeer('peer_frames_received_total', from.name, 1);
        this.options.receive(from.replica, frame);
      },
      ended: (link, why) => {
        const claimed = why.peerHello === null ? undefined : this.peers[why.peerHello.replica];
        this.onEnded(from ?? dialled ?? claimed ?? null, link, why);
      },
    };
  }

  private onAccepted(peer: Peer, link: PeerLink, hello: PeerHello, version: number, key: Uint8Array): void {
    const old = peer.link;
    this.options.wipedPeerCheck.record(hello.replica, hello);
    peer.link = link;
    peer.hello = hello;
    peer.version = version;
    peer.failures = 0;
    this.log.clear(peer.replica);
    peer.problem = '';
    peer.probe.connected();
    this.forwarding.connected(peer.replica, { addresses: () => this.book.current(peer.replica), version, key });
    if (isInForce('crash-notices', version)) this.options.notices?.connected(peer.replica, link.isEncrypted);
    else this.options.notices?.disconnected(peer.replica);
    const { endpoint } = hello;
    this.options.logger.write('info', 'connected to a replica', { peer: peer.replica, endpoint, version });
    if (old !== null) this.options.zones?.disconnected(peer.replica);
    // Close the old connection in favour of the new one. The peer may have redialled because the old one is dead, which
    // this end cannot know yet.
    old?.refuse({ code: 'replaced', message: 'replaced by a newer connection between the same replicas' });
  }

  private onEnded(peer: Peer | null, link: PeerLink | null, why: PeerLinkEnd): void {
    const { refusal, reason } = why;
    this.log.refusal(peer && this.whereabouts(peer), why);
    if (refusal?.isGroupMismatch === true) this.options.groupMismatch?.(refusal.message);
    if (peer === null) return;
    if (link !== null && peer.link === link) {
      peer.link = null;
      this.forwarding.disconnected(peer.replica);
      this.options.notices?.disconnected(peer.replica);
      this.options.zones?.disconnected(peer.replica);
      if (!this.closed) {
        this.options.logger.write('info', 'lost the connection to a replica', { peer: peer.replica, reason });
        peer.probe.disconnected();
        this.locator.disconnected(peer.replica);
        this.sendProfile();
      }
      if (refusal?.code === 'replaced') this.onReplaced(peer);
    } else if (peer.link !== null) return;
    this.onFailed(peer, why);
  }

  private onFailed(peer: Peer, { refusal, byThem, reason }: PeerLinkEnd): void {
    const who = byThem ? 'refused by the peer: ' : '';
    peer.problem = refusal === null ? reason : `${who}${refusal.code}: ${refusal.message}`;
    if (refusal === null && peer.link === null && peer.failures >= failuresBeforeLog)
      this.log.unreachable(this.whereabouts(peer), reason);
    if (!this.closed && peer.replica < this.options.replica) this.redial(peer, reason === 'ECONNREFUSED');
  }

  /** The peer replaced a working connection, because another process presented this replica's id. */
  private onReplaced(peer: Peer): void {
    // Back off, or the two processes would keep replacing each other's connection.
    peer.failures = failuresBeforeLog * 2;
    this.log.duplicate(this.whereabouts(peer), this.options.replica);
  }

  private redial(peer: Peer, connectionRefused: boolean): void {
    const delayMs = reconnectDelayMs({ failures: peer.failures, connectionRefused, random: this.options.random });
    peer.failures += 1;
    clearTimeout(peer.redial);
    peer.redial = setTimeout(() => this.dialOne(peer), delayMs);
  }
}

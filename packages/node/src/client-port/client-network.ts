import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { ActionSocket, OutputReader, ServedActions } from '@kimberlite/app-runtime/ports';
import type { ReplicaId } from '@kimberlite/base';
import { actionsPath } from '@kimberlite/client/internal';
import {
  type Clients,
  type ConnectionId,
  type Credentials,
  WorkSlices,
  type Logger,
  type TokenCheck,
} from '@kimberlite/host';
import {
  bareCostMax,
  type Codec,
  type Destination,
  type MemberAddress,
  replicaOfStream,
  replicaOfUrl,
  type ServedStream,
  streamsQuery,
} from '@kimberlite/wire';
import { type WebSocket, WebSocketServer } from 'ws';
import type { Fleet } from '../fleet/fleet.ts';
import type { OriginCheck } from '../network/origin-check.ts';
import { type Act, actionPath, isDeployRoute, serveAction } from '../admin/action-socket.ts';
import type { Address } from '../config/address.ts';
import { actionHeader } from '../admin/admin-actions.ts';
import { ClientLink } from './client-link.ts';
import type { AdminAccess, AdminGuard } from '../admin/admin-access.ts';
import { logsPath, serveLogs } from '../admin/logs-socket.ts';
import type { Login } from '../security/authenticator.ts';
import { isEncrypted, isPublic, type NodeTls } from '../security/node-tls.ts';
import { CallTokenChecker } from './call-token-checker.ts';
import { ownRelayKey } from '../fleet/relay.ts';
import { ClientLogin, helloToken, limitUntilLogin } from './client-login.ts';
import { inputAccountOf, type InputScheduler, largeStepBytes, type Step } from '../network/client/input-scheduler.ts';
import { createLocalPort, isLocal, isLocalRelay } from '../network/client/local-socket.ts';
import { ProxyProtocol, remoteAddressOf } from '../network/client/proxy-protocol.ts';
import { formatSource, forwardedSource, publicEndpointOf, relaySource, type Source } from '../network/client/source.ts';
import { listenOn } from '../network/listen.ts';
import { HttpIntake } from '../network/client/http-intake.ts';
import type { HttpListener } from '../network/client/simple-response.ts';
import type { NodeMetrics } from '../metrics/metrics.ts';
import type { PeerForwarding } from '../peers/peer-forwarding.ts';
import {
  clientServerOptions,
  upgradesPerIteration,
  closeGraceMs,
  handshakeTimeoutMs,
  livenessTickMs,
  serverSocketOptions,
} from '../network/socket-limits.ts';
import { asksForWebSocket, refuseUpgrade, type Upgrade } from '../network/websocket-upgrade.ts';
import { StreamSocket } from '../network/stream-socket.ts';
import { ClientRefusals } from './client-refusals.ts';
import { ClientSlots, type ClientSlotsOptions } from './client-slots.ts';
import { LinkGuard } from './link-guard.ts';
import { PageSocket } from './page-socket.ts';
import { PassedStreams } from './passed-streams.ts';
import { PendingStreams } from './pending-streams.ts';
import { StreamLinks, type StreamLinksOptions } from './stream-links.ts';

export interface ClientNetworkOptions extends ClientSlotsOptions {
  readonly access: OriginCheck;
  readonly codec: Pick<Codec, 'encodeServerFrame' | 'decodeClientFrame'>;
  readonly tls: NodeTls | undefined;
  readonly fleet: Fleet;
  readonly authorize: AdminAccess;
  readonly isStillAdmitted: AdminGuard['isStillAdmitted'];
  readonly output: OutputReader;
  readonly forwarding: Pick<PeerForwarding, 'open'> & StreamLinksOptions['forwarding'];
  readonly members: () => readonly MemberAddress[];
  readonly allowsActions: () => boolean;
  readonly act: Act;
  readonly serveActions: (socket: ActionSocket) => ServedActions;
  /** Answers the HTTP requests that are not WebSocket upgrades. */
  readonly request: HttpListener;
  /** The limit on one connection's queue of unread output. */
  readonly queueBytesMax: number;
  /** The limit on the queues of all connections together. */
  readonly queueBytesTotalMax: number;
  readonly opened: (connection: ConnectionId) => void;
  /** Called before the first `receive` of a connection that has a token. */
  readonly authenticated: (connection: ConnectionId, credentials: Credentials) => void;
  /** Returns the steps that handle a frame. */
  readonly receive: (connection: ConnectionId, frame: Uint8Array) => Iterable<number | TokenCheck>;
  readonly inputs: InputScheduler;
  /** Called while sockets are being read, because the reading itself can delay timers. */
  readonly congested?: () => void;
  /** Called for each TCP connection. */
  readonly accepted?: () => void;
  /** `hasLeft` means that a browser has closed the connection along with its page. */
  readonly closed: (connection: ConnectionId, hasLeft: boolean) => void;
  readonly logger: Logger;
  readonly metrics: NodeMetrics;
}

const stoppingText = 'this node is stopping; use another one';

const pathOf = ({ request }: Upgrade): string => request.url?.split('?', 1)[0] ?? '';
const isActionUpgrade = (upgrade: Upgrade): boolean => [actionPath, logsPath].includes(pathOf(upgrade));

/** The client port and its connections. Connection ids are never reused. */
export class ClientNetwork implements Clients {
  readonly streamLinks: StreamLinks;
  readonly slots: ClientSlots;
  private readonly options: ClientNetworkOptions;
  private readonly server: Server;
  private readonly proxyProtocol: ProxyProtocol;
  private readonly sockets = new WebSocketServer(serverSocketOptions);
  /** No message of a page is longer than its hello, because its frames come in parts. */
  private readonly pageSockets = new WebSocketServer({ ...serverSocketOptions, maxPayload: bareCostMax });
  /** The connections that the host serves. Each is a WebSocket, or a stream of a page on this node or another. */
  private readonly links = new Map<ConnectionId, ClientLink>();
  /** The WebSockets that carry streams. */
  private readonly pages = new Map<ClientLink, PageSocket>();
  /** The entries of `links` that are streams, each with its page if that is on this node. */
  private readonly streams = new Map<ClientLink, PageSocket | null>();
  private readonly actions = new Set<WebSocket>();
  /**
   * Spreads WebSocket upgrades over event-loop iterations. All clients reconnect at once after a failover, which must
   * not delay heartbeats and peer messages.
   */
  private readonly pendingUpgrades = new WorkSlices((callback) => setImmediate(callback), upgradesPerIteration);
  private readonly pendingStreams = new PendingStreams();
  private readonly refusals: ClientRefusals;
  private readonly guard: LinkGuard;
  private readonly callTokens: CallTokenChecker;
  private readonly passedStreams: PassedStreams;
  private lastId = 0;
  private liveness: NodeJS.Timeout | undefined;
  private stopped = false;

  constructor(options: ClientNetworkOptions) {
    this.options = options;
    this.slots = new ClientSlots(options);
    this.refusals = new ClientRefusals(options, this.sockets);
    this.guard = new LinkGuard({
      links: () => [...this.links.values(), ...this.pages.keys()],
      isStream: (link) => this.streams.has(link),
      review: (link) => this.review(link),
      queueBytesTotalMax: options.queueBytesTotalMax,
      refusals: this.refusals,
      logger: options.logger,
      metrics: options.metrics,
    });
    this.callTokens = new CallTokenChecker(options.authenticator, options.fleet);
    this.passedStreams = new PassedStreams(options.visitors);
    this.streamLinks = new StreamLinks({
      forwarding: options.forwarding,
      queueBytesMax: options.queueBytesTotalMax,
      serve: (stream, source) => this.enqueueStream(stream, source, null),
    });
    const server = createServer({ shouldUpgradeCallback: asksForWebSocket, ...clientServerOptions });
    const { inputs, visitors, congested, logger } = options;
    const intake = new HttpIntake(server, {
      inputs,
      callerOf: (socket) => visitors.peerOf(socket),
      read: congested,
      request: options.request,
    });
    options.tls?.protect(server, 'client', options.budget);
    this.proxyProtocol = new ProxyProtocol(server, { isFromProxy: (socket) => visitors.isFromProxy(socket), logger });
    options.budget.guard(server);
    server.on('connection', () => options.accepted?.());
    server.on('upgrade', (request, socket, head) => {
      intake.release(request.socket);
      this.enqueue(socket, () => this.route({ request, socket, head }));
    });
    this.server = server;
  }

  /** Rejects with a `ListenError`. */
  async listen(address: Address): Promise<Address> {
    const bound = await listenOn(this.server, address, 'client');
    this.liveness = setInterval(() => this.tick(), livenessTickMs);
    return bound;
  }

  /** Serves a TCP connection of the HTTPS port like one of this port. */
  accept(socket: Socket): void {
    this.server.emit('connection', socket);
  }

  /** The clients' WebSockets that end at this node. */
  get count(): number {
    return this.links.size - this.streams.size + this.pages.size;
  }

  readonly send = (connection: ConnectionId, frame: Uint8Array): void => {
    const link = this.links.get(connection);
    if (link === undefined || !this.keepsLogin(link)) return;
    if (!this.guard.write(link, frame)) return;
    this.options.metrics.count('client_frames_sent_total', 1);
    this.options.metrics.count('client_bytes_sent_total', frame.length);
  };

  readonly waitingBytes = (connection: ConnectionId): number => this.links.get(connection)?.waitingBytes ?? 0;

  readonly publicEndpoint = (connection: ConnectionId): string | undefined =>
    this.links.get(connection)?.source.publicEndpoint;

  readonly close = (connection: ConnectionId, reason: string): void => {
    const link = this.links.get(connection);
    if (link === undefined) return;
    if (this.refusals.count('closed-by-host', reason))
      this.options.logger.write('warn', 'closed a client connection', { connection, reason });
    link.close(reason);
  };

  readonly closeAfterActions = (connection: ConnectionId, reason: string): boolean => {
    const link = this.links.get(connection);
    if (link?.actions?.isIdle !== false) return false;
    link.actions.ending = { reason, close: () => this.refusals.disconnect(link, 'unauthenticated', reason) };
    return true;
  };

  /** Opens a client connection from within this process. It is served or forwarded like any other. */
  readonly openLocal = createLocalPort((upgrade) => this.enqueue(upgrade.socket, () => this.route(upgrade)));

  /** Serves a connection that another node forwarded. It is never forwarded again, so there are no loops. */
  acceptForwarded(upgrade: Upgrade): void {
    this.options.budget.add(upgrade.socket);
    this.enqueue(upgrade.socket, () => this.serve(upgrade, forwardedSource(upgrade.request)));
  }

  /** Refuses new connections, and keeps the existing ones. */
  refuseNew(): void {
    this.stopped = true;
    this.server.close();
  }

  /** Notifies every client, and closes the port. */
  async stop(): Promise<void> {
    this.stopped = true;
    clearInterval(this.liveness);
    this.guard.stop();
    for (const link of this.links.values()) this.refusals.disconnect(link, 'stopping', stoppingText);
    for (const link of this.pages.keys()) link.close(`stopping: ${stoppingText}`);
    this.proxyProtocol.close();
    for (const socket of this.slots.tunnels) socket.destroy();
    for (const socket of this.actions) socket.terminate();
    await new Promise<void>((resolve) => {
      this.server.close(() => resolve());
      this.server.closeIdleConnections();
      setTimeout(() => this.server.closeAllConnections(), closeGraceMs).unref();
    });
  }

  private enqueue(socket: Duplex, handle: () => void): void {
    // Handle errors now: the client may disconnect while it is queued, and the socket has no other listener yet.
    socket.on('error', () => socket.destroy());
    this.pendingUpgrades.add(() => {
      if (!socket.destroyed) handle();
    });
  }

  private route(upgrade: Upgrade): void {
    const { headers, socket, url = '/' } = upgrade.request;
    const { access, replica } = this.options;
    // Skip the check of host and origin for a local connection, because the HTTP API has checked the request behind it.
    const untrusted = isLocal(socket) ? null : access.problem(headers, socket.localAddress, isEncrypted(socket));
    if (untrusted !== null) return this.refusals.refuse(upgrade, 403, untrusted.header, untrusted.message);
    const wanted = replicaOfUrl(url);
    if (!wanted.ok) return this.refusals.refuse(upgrade, 400, 'bad-url', wanted.error);
    const source = this.sourceOf(upgrade.request);
    if (wanted.value === null || wanted.value === replica) this.serve(upgrade, source);
    else this.forward(wanted.value, upgrade, source);
  }

  private sourceOf(request: IncomingMessage): Source {
    if (isLocalRelay(request.socket)) return relaySource(ownRelayKey);
    const node = this.options.fleet.senderOf(request);
    if (node?.relayKey !== undefined) return relaySource(node.relayKey, node.cluster);
    // The Host header is safe to use, because `route` has checked it.
    const publicEndpoint = isPublic(request.socket) ? publicEndpointOf(request.headers.host) : undefined;
    return { address: this.options.visitors.addressOf(request), publicEndpoint };
  }

  /** Refuses the upgrade and returns false unless it is allowed and there is capacity for it. */
  private admit(upgrade: Upgrade, forwardTo?: ReplicaId): boolean {
    const full = this.slots.problem(forwardTo);
    // HTTP requests that are still running need local connections to reach the next primary.
    if (this.stopped && !isLocal(upgrade.socket)) this.refusals.refuse(upgrade, 503, 'stopping', stoppingText);
    else if (isActionUpgrade(upgrade) && !this.options.allowsActions()) {
      const why = 'operator actions are denied on the client port; use the admin port or set clientPortActions: allow';
      this.refusals.refuse(upgrade, 403, 'action-denied', why);
    } else if (full !== null) this.refusals.refuse(upgrade, 503, 'too-many', full);
    else return true;
    return false;
  }

  private forward(to: ReplicaId, upgrade: Upgrade, source: Source): void {
    if (!this.admit(upgrade, to)) return;
    const { budget, forwarding, metrics } = this.options;
    const { socket } = upgrade;
    const target = forwarding.open(to, upgrade, formatSource(source));
    if (!target.ok) {
      // Not logged: clients try this whenever a replica is down, which the peer network already reports.
      metrics.countReason('client_refusals_total', 'no-route');
      return refuseUpgrade(socket, 502, target.error);
    }
    budget.established(socket);
    budget.add(target.value);
    budget.established(target.value);
    this.slots.tunnels.add(socket);
    this.countConnections();
    socket.once('close', () => {
      this.slots.tunnels.delete(socket);
      this.countConnections();
    });
  }

  private serve(upgrade: Upgrade, source: Source): void {
    const { request, socket, head } = upgrade;
    const isAction = isActionUpgrade(upgrade);
    const cluster = request.headers[actionHeader];
    if (isAction && cluster === undefined) {
      return this.refusals.refuse(
        upgrade,
        403,
        'bad-url',
        `${actionPath} is for the kimberlite command; connect clients to /`,
      );
    }
    if (!this.admit(upgrade)) return;
    const hasStreams = !isAction && source.relayKey === undefined && request.url?.endsWith(streamsQuery) === true;
    (hasStreams ? this.pageSockets : this.sockets).handleUpgrade(request, socket, head, (webSocket) => {
      if (!this.options.authenticator.isRequired) this.slots.take(socket, hasStreams);
      if (pathOf(upgrade) === logsPath) this.addLogReader(webSocket, request);
      else if (isAction) this.addAction(webSocket, request);
      else if (hasStreams) this.addPage(webSocket, request.socket, source);
      else this.addLink(webSocket, request, source);
    });
  }

  private addAction(webSocket: WebSocket, request: IncomingMessage): void {
    this.actions.add(webSocket);
    webSocket.once('close', () => this.actions.delete(webSocket));
    limitUntilLogin(request.socket);
    serveAction(webSocket, request.headers[actionHeader], async (route, cluster) => {
      const refusal = await this.options.authorize(request, route, isDeployRoute(route) ? 'deploy' : 'admin');
      if (refusal !== null) return refusal;
      this.slots.take(request.socket);
      return this.options.act(route, cluster);
    });
  }

  private addLogReader(webSocket: WebSocket, request: IncomingMessage): void {
    const { output, authorize, isStillAdmitted } = this.options;
    this.actions.add(webSocket);
    webSocket.once('close', () => this.actions.delete(webSocket));
    const endLimit = limitUntilLogin(request.socket);
    serveLogs(webSocket, {
      output,
      isStillAdmitted: () => isStillAdmitted(request),
      authorize: async () => {
        const refusal = await authorize(request, logsPath, 'deploy');
        if (refusal !== null) return refusal;
        endLimit();
        this.slots.take(request.socket);
        return null;
      },
    });
  }

  private addPage(socket: WebSocket, raw: Socket, source: Source): void {
    const page: PageSocket = new PageSocket({
      id: ++this.lastId,
      socket,
      raw,
      source,
      queueBytesMax: this.options.queueBytesMax,
      write: this.guard.write,
      destinationOf: (endpoint) => this.destinationOf(endpoint, page),
      serve: (stream) => this.enqueueStream(stream, source, page),
      read: () => this.options.congested?.(),
      refused: (message) => {
        if (this.refusals.count('bad-frame')) this.options.logger.write('warn', 'disconnected a page', { message });
      },
      ended: () => {
        this.pages.delete(page.link);
        this.countConnections();
      },
    });
    this.pages.set(page.link, page);
    this.addStream(page.trunk.first, source, page);
  }

  private destinationOf(endpoint: string, { link, raw }: PageSocket): Destination {
    if (this.stopped) return 'elsewhere';
    if (endpoint === link.source.publicEndpoint) return 'here';
    const { replica: self, primary, members } = this.options;
    const replica = replicaOfStream(endpoint, { self, primary: primary(), members: members() });
    if (replica === null) return 'elsewhere';
    return replica === self ? 'here' : this.streamLinks.to(replica, isEncrypted(raw));
  }

  private enqueueStream(stream: ServedStream, source: Source, page: PageSocket | null): void {
    this.pendingStreams.add(stream, () => {
      if (this.stopped) stream.terminate(`stopping: ${stoppingText}`);
      else this.addStream(stream, source, page);
    });
  }

  private addStream(stream: ServedStream, source: Source, page: PageSocket | null): void {
    const socket = new StreamSocket(stream, page === null ? source.address : remoteAddressOf(page.raw)).asSocket;
    this.addLink(socket, { socket }, source, page);
  }

  /** `page` is given for a stream, and null if another node passes that on. */
  private addLink(
    webSocket: WebSocket,
    { socket, url }: Pick<IncomingMessage, 'socket' | 'url'>,
    source: Source,
    page?: PageSocket | null,
  ): void {
    const { metrics, authenticator, codec, visitors } = this.options;
    const login = new ClientLogin({
      authenticator,
      tokenOf: (frame) => (link.actions === null ? helloToken(codec, frame) : link.actions.tokenOf(frame)),
      socket,
      source,
      visitors,
      accepted: (result, frames) => this.onLogin(link, result, frames),
      refused: (code, message) => this.refusals.disconnect(link, code, message),
    });
    this.lastId += 1;
    const link: ClientLink = new ClientLink({
      id: this.lastId,
      socket: webSocket,
      raw: socket,
      source,
      queueBytesMax: this.options.queueBytesMax,
      events: {
        frame: (from, frame) => {
          metrics.count('client_frames_received_total', 1);
          if (from.login === null) login.receive(frame);
          else this.schedule(from, frame);
        },
        read: () => this.options.congested?.(),
        badFrame: (from, what) => this.onBadFrame(from, what),
        ended: (from) => this.onEnded(from),
      },
    });
    // Compare only the end of the path, because a proxy may leave its prefix in it.
    if (url?.endsWith(actionsPath) === true) link.actions = this.actionsOf(link);
    this.links.set(link.id, link);
    if (page !== undefined) this.streams.set(link, page);
    this.countConnections();
    // Read the sockets first, so that a hello that arrived while this process was stalled still counts.
    setTimeout(() => setImmediate(() => this.expectHello(link)), handshakeTimeoutMs).unref();
    this.options.opened(link.id);
  }

  private actionsOf(link: ClientLink): ServedActions {
    return this.options.serveActions({
      address: link.source.address,
      credentials: () => link.login?.credentials,
      send: (frame) => this.send(link.id, frame),
      badFrame: (what) => this.onBadFrame(link, what),
    });
  }

  private onLogin(link: ClientLink, login: Login, frames: readonly Uint8Array[]): void {
    if (!this.links.has(link.id)) return;
    const full = this.takeCapacity(link, login);
    if (full !== null) return this.refusals.disconnect(link, 'too-many', full);
    link.login = login;
    this.streams.get(link)?.admit(login);
    if (login.credentials !== undefined) this.options.authenticated(link.id, login.credentials);
    for (const frame of frames) this.schedule(link, frame);
  }

  /**
   * Reserves capacity for a connection that has logged in. Returns why there is none, or null. A visitor takes no slot
   * of `connectionsMax`. A page counts once for all its streams, on the node that has its WebSocket.
   */
  private takeCapacity(link: ClientLink, { credentials }: Login): string | null {
    const { visitors, budget } = this.options;
    const isVisitor = credentials?.caller.isVisitor === true;
    const page = this.streams.get(link);
    const raw = page === undefined ? link.raw : page?.raw;
    if (raw === undefined) {
      const full = this.passedStreams.add(link.raw, isVisitor ? link.source.address : null);
      if (full !== null) return full;
    } else if (!this.slots.has(raw) && !(isVisitor && visitors.isConnected(raw))) {
      const full = this.slots.problem() ?? (isVisitor ? visitors.connect(link.source.address, raw) : null);
      if (full !== null) return full;
      budget.established(raw);
      if (!isVisitor) this.slots.take(raw, page !== undefined);
      else if (page) visitors.limitPartialFrames(page.link.socket, raw);
    }
    if (isVisitor) visitors.limitPartialFrames(link.socket, link.raw);
    if (isVisitor && page !== undefined) visitors.addStream(link.raw);
    return null;
  }

  private countConnections(): void {
    const { metrics } = this.options;
    metrics.gauge('client_connections', this.count);
    metrics.gauge('client_connections_forwarded', this.slots.tunnels.size + this.streamLinks.passed);
  }

  private schedule(link: ClientLink, frame: Uint8Array): void {
    const account = inputAccountOf(link.login?.credentials?.caller, link, isLocal(link.raw));
    link.waits(frame);
    // Cap the cost that is declared to the scheduler for decoding the frame. The limit on messages per frame bounds
    // that cost, however large the frame is.
    this.options.inputs.add(account, this.handle(link, frame), Math.min(frame.length, largeStepBytes));
    link.holdIfBehind();
  }

  private *handle(link: ClientLink, frame: Uint8Array): Generator<Step, void> {
    if (this.links.has(link.id) && this.keepsLogin(link)) {
      if (link.actions !== null) yield* link.actions.receive(frame);
      else {
        for (const step of this.options.receive(link.id, frame)) {
          if (typeof step === 'number') yield step;
          else yield* this.callTokens.check(step, link.source);
        }
      }
    }
    link.handled(frame);
  }

  /** Closes the connection and returns false if its token has expired or its signing key was removed. */
  private keepsLogin(link: ClientLink): boolean {
    // Keep the connection while an action is running, so that its result is still delivered.
    if (link.actions?.isIdle === false) return true;
    const reason = link.login?.lapsed?.() ?? null;
    if (reason !== null && !link.isClosing) this.refusals.disconnect(link, 'unauthenticated', reason);
    return reason === null;
  }

  private expectHello(link: ClientLink): void {
    if (link.hasSentFrame || !this.links.has(link.id)) return;
    this.refusals.disconnect(link, 'not-greeted', `no hello received within ${handshakeTimeoutMs} ms`);
  }

  private onBadFrame(link: ClientLink, what: string): void {
    if (!this.links.has(link.id)) return;
    this.refusals.disconnect(link, /max payload/i.test(what) ? 'too-large' : 'bad-frame', what);
  }

  private onEnded(link: ClientLink): void {
    if (!this.links.delete(link.id)) return;
    this.streams.get(link)?.closeIfAbandoned();
    this.streams.delete(link);
    this.countConnections();
    link.actions?.close();
    this.options.closed(link.id, link.hasLeft);
  }

  private review(link: ClientLink): boolean {
    const page = this.pages.get(link);
    page?.closeIfAbandoned();
    return page !== undefined || (this.links.has(link.id) && this.keepsLogin(link));
  }

  private tick(): void {
    this.countConnections();
    this.guard.tick();
  }
}

import { randomBytes } from 'node:crypto';
import { type RandomState, seedRandom } from '@kimberlite/base';
import { type Clock, Host, type HostOptions, type Logger } from '@kimberlite/host';
import type { Program } from '@kimberlite/machine/runtime';
import { membersOf } from '@kimberlite/vsr';
import { createCodec, describeDivergence, type MemberAddress } from '@kimberlite/wire';
import type { OriginCheck } from './network/origin-check.ts';
import { WipedPeerCheck } from './network/peer/wiped-peer-check.ts';
import { formatAddress } from './network/address.ts';
import { type AdminActions, runAction } from './admin/admin-actions.ts';
import { AdminHttp } from './admin/admin-http.ts';
import { credentialsPath, diagnosticRoutes, loadedCredentials } from './admin/diagnostics/routes.ts';
import type { NodeParts } from './admin/node-parts.ts';
import { overviewRoutes } from './admin/overview/routes.ts';
import { timerWarnings } from './admin/timer-warning.ts';
import { watchNode } from './admin/watch-node.ts';
import { backupRoutes } from './backup/routes.ts';
import { ClientNetwork } from './network/client/client-network.ts';
import { createClock } from './platform/clock.ts';
import { allowsClientPortActions, type NodeConfig } from './config/config.ts';
import { failureTiming } from './config/failure-timing.ts';
import { LiveSettings } from './config/live-settings.ts';
import { authModeOf } from './config/security-config.ts';
import { versionHoldWarnings } from './config/version-hold.ts';
import { Refusals } from './containment/refusals.ts';
import { type DataDirectory, openDataDirectory } from './storage/data-directory.ts';
import { refuseUnfinishedRestore } from './storage/restore-marker.ts';
import { type DescriptorPlan, planDescriptors } from './network/descriptor-limit.ts';
import { formatInMemory } from './format-node.ts';
import type { LateFault } from './containment/contain-application.ts';
import { describeThrown } from './containment/places.ts';
import { type FunctionSource, functionSourceOf, NodeFunctions } from './functions/node-functions.ts';
import { HttpApi } from './http-api/http-api.ts';
import { createLogger, NodeLogger } from './logging/logger.ts';
import { chooseStateMachine } from './machine/choose-state-machine.ts';
import { type LoadedMachine, loadMachine } from './machine/load-machine.ts';
import { claimForMachine } from './machine/machine-marker.ts';
import { withWatchedQueries } from './machine/machine-queries.ts';
import { ReplayGuard } from './machine/replay-guard.ts';
import { NodeMetrics } from './admin/metrics.ts';
import { PeerNetwork } from './network/peer/peer-network.ts';
import { nodeCrc32, nodeHasher } from './platform/checksums.ts';
import { ProcessHeap } from './platform/process-heap.ts';
import { liveChecks, type NodeCondition, readyChecks, startedChecks } from './admin/readiness.ts';
import { createAppliedEffects } from './replica-effects.ts';
import type { RunningNode, StartOptions } from './running-node.ts';
import { InputScheduler } from './network/client/input-scheduler.ts';
import { flushCorked } from './network/cork-socket.ts';
import { PauseNotices } from './network/peer/pause-notices.ts';
import { SocketBudget } from './network/socket-budget.ts';
import { NodeTimers } from './platform/timers.ts';
import { version } from './version.ts';
import { NodeActions } from './admin/node-actions.ts';
import { ClusterIdentity } from './cluster-identity.ts';
import {
  originCheckOf,
  advertisedUrls,
  type BoundAddresses,
  memberAddresses,
  type NodeUrls,
} from './network/node-addresses.ts';
import { type AdminGuard, adminGuard } from './admin/admin-access.ts';
import { unauthenticatedMax } from './network/socket-limits.ts';
import { loadSecurityFiles, NodeSecurity, type SecurityFiles } from './security/node-security.ts';
import { ZoneKeeper } from './zones/zone-keeper.ts';
import { expire } from './platform/expire.ts';

export type { RunningNode, StartOptions };

/**
 * Starts a node in this process. On failure, closes what it opened and rejects with a `StartError` or `ListenError`
 * that names the fix.
 */
export async function startNode(options: StartOptions): Promise<RunningNode> {
  const { config, inMemory = false } = options;
  const securityFiles = loadSecurityFiles(config);
  const program = options.machine ?? (config.machine === undefined ? null : await loadMachine(config.machine));
  const functions = await functionSourceOf(options);
  if (!inMemory) refuseUnfinishedRestore(config.dataDir);
  const directory = await (inMemory ? formatInMemory(config) : openDataDirectory(config.dataDir));
  const node = new Node(options, directory, securityFiles, program, functions);
  try {
    await node.listen();
    await node.replayGuard?.check();
  } catch (error) {
    await node.abandon();
    throw error;
  }
  return node.run();
}

/** How long a stop may take to close its sockets, after `stopGraceMs`. */
const closeMaxMs = 2000;
/** Connects the parts of one node, and starts and stops them. */
class Node {
  /** Null for tables, and for data in memory. */
  readonly replayGuard: ReplayGuard | null;
  /** The configuration at the start. `settings` has the current values of the keys that reload. */
  private readonly config: NodeConfig;
  private readonly settings: LiveSettings;
  private readonly directory: DataDirectory;
  private readonly logger: Logger;
  private readonly metrics: NodeMetrics;
  private readonly closing = new AbortController();
  private readonly heap = new ProcessHeap();
  private readonly codec = createCodec({ crc32: nodeCrc32, hasher: nodeHasher });
  private readonly functions: NodeFunctions;
  private readonly refusals: Refusals;
  private readonly runsMachine: boolean;
  private readonly wipedPeerCheck: WipedPeerCheck;
  private readonly timers: NodeTimers;
  private readonly descriptors: DescriptorPlan;
  private readonly identity: ClusterIdentity;
  private readonly zones: ZoneKeeper;
  private readonly actions: AdminActions;
  private readonly security: NodeSecurity;
  private readonly guard: AdminGuard;
  private readonly peers: PeerNetwork;
  private readonly pauses: PauseNotices;
  private readonly inputs: InputScheduler;
  private readonly clients: ClientNetwork;
  private readonly api: HttpApi;
  private readonly admin: AdminHttp;
  private readonly host: Host<unknown>;
  private readonly failed: Promise<Error>;
  private readonly left: Promise<void>;
  private resolveLeft: () => void = () => {};
  private bound: BoundAddresses;
  private readonly onFatal: (error: Error) => void;
  private fatal: Error | null = null;
  private stopping: Promise<void> | undefined;

  constructor(
    options: StartOptions,
    directory: DataDirectory,
    securityFiles: SecurityFiles,
    program: LoadedMachine | null,
    functions: FunctionSource,
  ) {
    const { config, pages, journal: logger, inMemory = false, processMetrics = true } = options;
    this.metrics = new NodeMetrics({ defaults: processMetrics });
    this.config = config;
    this.settings = new LiveSettings(config, options.rereadConfig);
    this.directory = directory;
    this.bound = { client: config.client, peer: config.peer, admin: config.admin };
    this.logger =
      logger ?? createLogger({ level: config.logLevel, replica: config.replica, position: () => this.host.status() });
    this.runsMachine = program !== null;
    this.refusals = new Refusals(inMemory ? null : directory.path, this.logger);
    this.functions = new NodeFunctions(functions, this.logger, this.metrics, this.refusals, (ms) =>
      this.pauses.announce(ms),
    );
    const random = seedRandom(randomBytes(4).readUInt32LE());
    let fail: (error: Error) => void = () => {};
    this.failed = new Promise((resolve) => {
      fail = resolve;
    });
    this.left = new Promise((resolve) => {
      this.resolveLeft = resolve;
    });
    this.timers = new NodeTimers((timer) => this.host.timerFired(timer));
    this.wipedPeerCheck = new WipedPeerCheck(inMemory ? null : config.dataDir, this.logger, config.replicas.length);
    this.descriptors = planDescriptors(config.clientsMax + (authModeOf(config) === 'require' ? unauthenticatedMax : 0));
    this.security = new NodeSecurity(securityFiles, {
      config,
      directory: inMemory ? null : directory.path,
      issuedTokens: options.issuedTokens,
      logger: this.logger,
      metrics: this.metrics,
    });
    this.guard = adminGuard(this.security.authenticator, () => this.host);
    this.peers = this.makePeers(random, inMemory);
    this.pauses = new PauseNotices({
      timers: this.timers,
      broadcast: (pauseMs) => this.peers.announcePause(pauseMs),
      primary: () => this.host.status()?.primary,
    });
    this.inputs = this.makeInputs();
    const access = originCheckOf(this.settings, () => this.members());
    const handshakingMax = this.security.authenticator.isRequired ? unauthenticatedMax : undefined;
    const budget = new SocketBudget('client', this.descriptors.sockets.client, this.logger, handshakingMax);
    this.api = this.makeApi(access, budget);
    this.clients = this.makeClients(access, budget);
    this.replayGuard = program === null || inMemory ? null : new ReplayGuard(directory, program, this.logger);
    this.onFatal = (cause) => {
      const error = this.replayGuard?.failed(cause) ?? cause;
      this.fatal = error;
      this.timers.close();
      this.logger.write('error', `the replica cannot continue: ${error.message}`, { stack: error.stack });
      fail(error);
    };
    const watched = program && withWatchedQueries(program, this.refusals);
    const hostOptions = this.makeHostOptions(watched, inMemory, options.clock ?? createClock());
    this.host = new Host(this.replayGuard?.protect(hostOptions) ?? hostOptions);
    const { host, wipedPeerCheck } = this;
    const machine = program === null ? undefined : { name: program.machine.name, version: program.machine.version };
    this.identity = new ClusterIdentity({
      config,
      host,
      machine,
      wipedPeerCheck,
      logger: this.logger,
      fail: this.onFatal,
    });
    this.zones = new ZoneKeeper({ settings: this.settings, host, peers: this.peers, logger: this.logger });
    this.actions = this.makeActions();
    const { peers, clients, heap, metrics } = this;
    const parts: NodeParts = {
      config,
      settings: this.settings,
      security: this.security,
      machineName: machine?.name,
      directory,
      host,
      peers,
      clients,
      functions: this.functions,
      heap,
      metrics,
      logger: this.logger,
      firstOp: () => wipedPeerCheck.origin().firstOp ?? null,
      closed: this.closing.signal,
    };
    watchNode(parts);
    host.setVersionMax(config.protocolVersionMax);
    this.settings.onChange(({ logLevel, failureTimeoutMs, replicas, protocolVersionMax }) => {
      host.setVersionMax(protocolVersionMax);
      peers.configure(replicas);
      if (this.logger instanceof NodeLogger) this.logger.setLevel(logLevel);
      host.setTiming(failureTiming(failureTimeoutMs));
    });
    this.admin = new AdminHttp({
      access,
      tls: this.security.tls,
      authorize: this.guard.authorize,
      pages: pages ?? { '/': '<!doctype html><title>Kimberlite</title><p>This node was started without a dashboard.' },
      registry: this.metrics.registry,
      status: () => this.host.statusRow(),
      live: () => liveChecks(this.condition()),
      ready: () => readyChecks(this.condition()),
      started: () => startedChecks(this.condition()),
      actions: this.actions,
      routes: [...overviewRoutes(parts, this.guard), ...diagnosticRoutes(parts), ...backupRoutes(parts, this.guard)],
      budget: new SocketBudget('admin', this.descriptors.sockets.admin, this.logger),
    });
  }

  /** Opens all ports before the log is read, so that a port in use is reported at once. */
  async listen(): Promise<void> {
    const admin = await this.admin.listen(this.config.admin);
    const client = await this.clients.listen(this.config.client);
    const peer = await this.peers.listen(this.config.peer);
    this.bound = { admin, client, peer };
  }

  async abandon(): Promise<void> {
    await this.security.close();
    this.closing.abort();
    await Promise.all([this.api.stop(), this.admin.stop(), this.clients.stop(), this.peers.close()]);
    await this.directory.close();
  }

  private watchStorage(): void {
    const { lockWarning, watch } = this.directory;
    if (lockWarning !== undefined) this.logger.write('warn', lockWarning, {});
    watch({ lost: (error) => this.host.fail(error), modified: (file) => this.host.fileModified(file) });
  }

  run(): RunningNode {
    this.heap.start();
    this.watchStorage();
    const opened = new Promise<void>((resolve) =>
      this.host.start(() => {
        this.identity.checkConfig();
        if (this.fatal !== null) return;
        // Dial only now, because the handshake must report what the data directory holds.
        this.peers.dial();
        this.zones.start();
        this.security.opened();
        resolve();
      }),
    );
    const { endpoint, adminUrl } = this.urls();
    const { replica, clusterId, replicas } = this.config;
    const dataDir = this.directory.path;
    const about = { cluster: clusterId, replicas: replicas.map(formatAddress), dataDir, endpoint, adminUrl, version };
    this.logger.write('info', `replica ${replica} of ${replicas.length} is starting`, { ...about, pid: process.pid });
    this.refusals.announce();
    return {
      ...this.bound,
      endpoint,
      adminUrl,
      journal: this.logger,
      opened,
      checkDue: () => this.host.checkDue(),
      left: this.left,
      failed: this.failed,
      reload: async () => {
        this.settings.reload(this.logger);
        if (this.runsMachine) this.refusals.clear();
        await Promise.all([this.security.reload(), this.functions.reload()]);
      },
      reloadFunctions: () => this.functions.reload(),
      reportLate: (fault) => this.reportLate(fault),
      reportUncaught: (error) => this.reportLate({ owner: undefined, ...describeThrown(error) }),
      stop: () => (this.stopping ??= this.stop()),
    };
  }

  private async stop(): Promise<void> {
    this.logger.write('info', 'stopping: handing over', {});
    this.zones.stop();
    this.clients.refuseNew();
    this.api.refuseNew();
    const handedOver = new Promise<'done'>((resolve) => this.host.stop(() => resolve('done')));
    const late = await Promise.race([handedOver, this.failed, expire(this.settings.current.stopGraceMs)]);
    if (late === 'late')
      this.logger.write('warn', 'the handover did not finish within stopGraceMs; stopping anyway', {});
    await this.api.stop();
    this.timers.close();
    this.heap.close();
    const saved = this.security.close();
    this.closing.abort();
    const closed = Promise.all([this.clients.stop(), this.peers.close(), this.admin.stop()]);
    await Promise.race([closed, expire(closeMaxMs)]);
    await Promise.all([saved, this.wipedPeerCheck.close(), this.replayGuard?.close()]);
    await this.directory.close();
    this.logger.write('info', 'stopped', {});
  }

  private urls(): NodeUrls {
    return advertisedUrls(this.config, this.bound);
  }

  private members(): readonly MemberAddress[] {
    return memberAddresses(this.host.group(), { replica: this.config.replica, ...this.urls() }, this.peers.hellos());
  }

  /** Whether the connection to each other member is up. */
  private connections(): ReadonlyMap<number, boolean> {
    return this.peers.connections(membersOf(this.host.group()));
  }

  private condition(): NodeCondition {
    const status = this.host.status();
    return {
      phase: this.host.phase,
      loading: this.host.loading(),
      status: status?.status,
      divergence: status === undefined || status.divergence === null ? null : describeDivergence(status.divergence),
      health: this.host.health(),
      operatorProblem: this.host.operatorProblem(),
      fatal: this.fatal,
      stopping: this.stopping !== undefined,
      replica: this.config.replica,
      voters: this.host.group().voters,
      peers: this.peers.problems(),
    };
  }

  private makeActions(): AdminActions {
    const actions = new NodeActions(this.host, this.logger, () => this.identity.checkpointInterval());
    return {
      replace: (replica) => actions.replace(replica),
      change: (change, dryRun) => actions.change(change, dryRun),
      transfer: (to) => this.zones.transfer(to),
    };
  }

  private makePeers(random: RandomState, inMemory: boolean): PeerNetwork {
    const { replica, replicas, peerSecret, peerQueueBytes } = this.config;
    return new PeerNetwork({
      replica,
      addresses: replicas,
      directory: inMemory ? null : this.directory.path,
      isMember: (other) => membersOf(this.host.group()).includes(other),
      hello: () =>
        this.identity.hello({
          ...this.urls(),
          peerAddress: formatAddress(this.settings.current.replicas[replica] ?? this.bound.peer),
        }),
      zones: {
        profile: () => this.zones.profile(),
        received: (from, profile) => this.zones.received(from, profile),
        disconnected: (peer) => this.zones.disconnected(peer),
      },
      wipedPeerCheck: {
        problem: (other, their) => {
          this.identity.noteFences();
          return this.wipedPeerCheck.problem(other, their);
        },
        record: (other, their) => this.wipedPeerCheck.record(other, their),
      },
      secret: peerSecret,
      tls: this.security.tls,
      codec: this.codec,
      queueBytesMax: peerQueueBytes,
      budget: new SocketBudget('peer', this.descriptors.sockets.peer, this.logger),
      forwarded: (upgrade) => this.clients.acceptForwarded(upgrade),
      random,
      receive: (from, frame) => {
        this.host.receivePeer(from, frame);
        this.timers.fireBackground();
      },
      pausing: (from, pauseMs) => this.pauses.received(from, pauseMs),
      exited: (peer) => this.host.peerDown(peer),
      groupMismatch: (message) => {
        if (this.fatal === null) this.identity.refuseToFound(message);
      },
      logger: this.logger,
      metrics: this.metrics,
    });
  }

  /** Sends a due heartbeat at once. Call it during work that keeps timers from firing. */
  private readonly keepHeartbeat = (): void => {
    if (this.timers.fireIfDue('heartbeat')) flushCorked();
  };

  private reportLate(fault: LateFault): void {
    this.functions.failures.late(fault, this.runsMachine ? 'the machine' : 'the functions module');
  }

  private makeInputs(): InputScheduler {
    const inputs = new InputScheduler({
      congested: this.keepHeartbeat,
      beforeLargeStep: (bytes) => {
        this.keepHeartbeat();
        this.pauses.announceInput(bytes);
      },
      used: (holder, ms) => this.host.chargeInput(holder, ms),
      rested: (ms) => this.metrics.count('client_input_rest_seconds_total', ms / 1000),
    });
    this.metrics.watchCounter('client_input_seconds_total', () => inputs.totalMs / 1000);
    return inputs;
  }

  private makeApi(access: OriginCheck, budget: SocketBudget): HttpApi {
    return new HttpApi({
      access,
      budget,
      authenticator: this.security.authenticator,
      isRevoked: (caller) => this.host.access.isRevoked(caller),
      inputs: this.inputs,
      subjectLimits: () => this.settings.subjectLimits,
      callWaitMs: (caller) => this.host.callWaitMs(caller),
      openStream: (isEncrypted) => this.clients.openLocal(isEncrypted),
      capacityProblem: () => this.clients.capacityProblem('serve'),
      versionInForce: () => this.host.status()?.versionInForce ?? 0,
      unreadBytesMax: this.config.clientQueueBytesTotal,
      logger: this.logger,
      metrics: this.metrics,
    });
  }

  private makeClients(access: OriginCheck, budget: SocketBudget): ClientNetwork {
    const { clusterId, replica, clientsMax, clientQueueBytes, clientQueueBytesTotal } = this.config;
    const { tls, authenticator } = this.security;
    return new ClientNetwork({
      access,
      tls,
      authenticator,
      authorize: this.guard.authorize,
      codec: this.codec,
      replica,
      connectionsMax: clientsMax,
      descriptorsMax: this.descriptors.clients,
      budget,
      request: (request, response) => this.api.serve(request, response),
      forwarding: this.peers.forwarding,
      isPrimary: () => this.host.status()?.role === 'primary',
      allowsActions: () => allowsClientPortActions(this.settings.current),
      act: async (route, meant) =>
        route === credentialsPath
          ? loadedCredentials({ config: this.config, security: this.security })
          : runAction(this.actions, route, { meant, own: clusterId }),
      queueBytesMax: clientQueueBytes,
      queueBytesTotalMax: clientQueueBytesTotal,
      inputs: this.inputs,
      congested: this.keepHeartbeat,
      opened: (connection) => this.host.clientOpened(connection),
      authenticated: (connection, credentials) => this.host.access.authenticated(connection, credentials),
      receive: (connection, frame) => this.host.receiveClientInSteps(connection, frame),
      closed: (connection) => this.host.clientClosed(connection),
      logger: this.logger,
      metrics: this.metrics,
    });
  }

  private makeHostOptions(program: Program | null, inMemory: boolean, clock: Clock): HostOptions<unknown> {
    const { clusterId, replica, scrubSeconds, clientQueueBytes, failureTimeoutMs } = this.config;
    const effects = createAppliedEffects(this.logger, this.metrics);
    return {
      cluster: clusterId,
      replica,
      replicaCount: this.wipedPeerCheck.founded,
      hasher: nodeHasher,
      crc32: nodeCrc32,
      codec: this.codec,
      stateMachine: chooseStateMachine(program, this.functions.runner, {
        heapLimitBytes: this.heap.limitBytes,
        peerVersions: () =>
          [...this.connections()].map(([peer, isUp]) => (isUp && this.peers.hellos()[peer]?.machine?.version) || null),
        warn: (message) => this.logger.write('warn', message, { alert: 'MachineFailed' }),
      }),
      beforeBoot: ({ isEmpty }) => {
        if (!inMemory) claimForMachine(this.directory.path, program?.machine.name ?? null, isEmpty);
      },
      scrubSeconds,
      timing: failureTiming(failureTimeoutMs),
      // Refuse a client's queries as overloaded well before its unread replies would disconnect it.
      answerBytesMax: clientQueueBytes / 4,
      subjectLimits: () => this.settings.subjectLimits,
      // Random, so that no two replicas time out together (pitfall 30: identical jitter seeds).
      seed: randomBytes(4).readUInt32LE(),
      nonce: randomBytes(16).toString('hex'),
      ports: {
        network: this.peers,
        clients: this.clients,
        disk: this.directory.disk,
        clock,
        timers: this.timers,
        heap: this.heap,
        metrics: this.metrics,
        journal: this.logger,
        applied: {
          execute: (applied) => {
            this.identity.noteApplied();
            effects.execute(applied);
          },
        },
        removed: () => this.resolveLeft(),
        fatal: this.onFatal,
      },
      members: () => this.members(),
      connections: () => this.connections(),
      warnings: () => [
        ...this.settings.warnings(),
        ...versionHoldWarnings(this.settings.current.protocolVersionMax, this.host.status()?.versionInForce ?? 0),
        ...this.security.warnings(),
        ...this.functions.warnings(),
        ...this.refusals.warnings(),
        ...timerWarnings({ host: this.host, machineName: program?.machine.name }),
      ],
      describe: () => ({
        ...this.urls(),
        ...this.functions.describe(),
        ...this.zones.describe(),
        memberPeers: this.peers.peerAddresses(),
        dataDir: this.directory.path,
        pid: process.pid,
        version,
      }),
    };
  }
}

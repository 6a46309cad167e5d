import { randomBytes } from 'node:crypto';
import {
  type ActionCallers,
  type FunctionSource,
  type NodeActions,
  NodeFunctions,
  type NodeReleases,
  type NodeSecrets,
  Refusals,
  Site,
} from '@kimberlite/app-runtime';
import { seedRandom } from '@kimberlite/base';
import { Host, type Logger } from '@kimberlite/host';
import type { KernelState } from '@kimberlite/kernel';
import { nodeCrc32, nodeHasher } from '@kimberlite/node-base/checksums';
import { trustedState } from '@kimberlite/vsr';
import { createCodec, type MemberAddress } from '@kimberlite/wire';
import { type AdminGuard, adminGuard } from '../admin/admin-access.ts';
import type { AdminActions } from '../admin/admin-actions.ts';
import type { AdminHttp } from '../admin/admin-http.ts';
import { NodeMetrics } from '../metrics/metrics.ts';
import { BackupRecords } from '../storage/backup-records.ts';
import { ClusterIdentity } from '../peers/cluster-identity.ts';
import type { NodeConfig } from '../config/config.ts';
import { failureTiming } from '../config/failure-timing.ts';
import { LiveSettings } from '../config/live-settings.ts';
import { authModeOf } from '../config/security-config.ts';
import { Fleet } from '../fleet/fleet.ts';
import { forwardedOf } from '../fleet/forwarded.ts';
import type { CallLinks } from '../gateway/call-links.ts';
import type { Gateway } from '../gateway/gateway.ts';
import type { HttpApi } from '../http-api/http-api.ts';
import type { CertificateKeeper } from '../https/certificate-keeper.ts';
import type { PublicPorts } from '../https/public-ports.ts';
import { createLogger, NodeLogger } from '../logging/logger.ts';
import type { LoadedMachine } from '../machine/load-machine.ts';
import { withWatchedQueries } from '../machine/machine-queries.ts';
import { ReplayGuard } from '../machine/replay-guard.ts';
import type { SwitchKeeper } from '../moves/switch-keeper.ts';
import type { ClientNetwork } from '../client-port/client-network.ts';
import type { InputScheduler } from '../network/client/input-scheduler.ts';
import { type DescriptorPlan, planDescriptors } from '../network/descriptor-limit.ts';
import {
  advertisedUrls,
  type BoundAddresses,
  memberAddresses,
  type NodeUrls,
  originCheckOf,
} from '../network/node-addresses.ts';
import { PauseNotices } from '../peers/pause-notices.ts';
import type { PeerNetwork } from '../peers/peer-network.ts';
import { WipedPeerCheck } from '../peers/wiped-peer-check.ts';
import { SocketBudget } from '../network/socket-budget.ts';
import { unauthenticatedMax } from '../network/socket-limits.ts';
import { createClock } from '../platform/clock.ts';
import { ProcessHeap } from '../platform/process-heap.ts';
import { NodeTimers } from '../platform/timers.ts';
import { createReleases } from './release-parts.ts';
import type { StartOptions } from './running-node.ts';
import { NodeSecurity, type SecurityFiles } from '../security/node-security.ts';
import { Visitors } from '../security/visitors.ts';
import type { DataDirectory } from '../storage/data-directory.ts';
import { LogHistoryFile } from '../storage/log-history-file.ts';
import { ScrubPositionFile } from '../storage/scrub-position-file.ts';
import { NodeUsage } from '../usage/node-usage.ts';
import type { NodeWebhook } from '../webhook/node-webhook.ts';
import { ZoneKeeper } from '../zones/zone-keeper.ts';
import { createActionCallers, createAppActions } from './action-parts.ts';
import { createActions, createAdminHttp } from './admin-port.ts';
import { createClientNetwork, createHttpApi, createInputScheduler } from './client-port.ts';
import { createGateway } from './gateway-parts.ts';
import { hostOptionsOf } from './host-options.ts';
import { createCertificateKeeper, createPublicPorts } from './https-parts.ts';
import { createSwitchKeeper } from './move-parts.ts';
import { createPeerNetwork } from './peer-port.ts';
import { createWebhook } from './webhook-parts.ts';

/**
 * Creates the parts of one node. They refer to each other, so each factory gets the unfinished assembly. It may read
 * the parts created before it at once, and the later ones only in callbacks.
 */
export class NodeAssembly {
  /**
   * Checks that changed code of a custom state machine still replays the stored log alike. Null for the built-in table
   * machine, and for a node without a disk.
   */
  readonly replayGuard: ReplayGuard | null;
  /** The configuration at the start. `settings` has the current values of the keys that reload. */
  readonly config: NodeConfig;
  readonly settings: LiveSettings;
  /** The application's secrets from `secretsFile`. Undefined if that key is not set. */
  readonly secrets: NodeSecrets | undefined;
  /** Whether a test controls the clock. Its backoffs are then exact, and a stop does not wait for started actions. */
  readonly hasTestClock: boolean;
  readonly directory: DataDirectory;
  readonly logger: Logger;
  readonly metrics: NodeMetrics;
  readonly closing = new AbortController();
  readonly heap = new ProcessHeap();
  readonly codec = createCodec({ crc32: nodeCrc32, hasher: nodeHasher });
  readonly functions: NodeFunctions;
  /** Loads the application releases that `kimberlite deploy` has stored. Undefined unless the node allows deploys. */
  readonly releases: NodeReleases | undefined;
  readonly site: Site = new Site(() => this.settings.current.site);
  /** Tracks resource usage by tenant. Undefined for a custom state machine, which has no tenants. */
  readonly usage: NodeUsage | undefined;
  /** The application's actions and routes. `actions` are the operator's. */
  readonly appActions: NodeActions;
  readonly actionCallers: ActionCallers;
  readonly fleet: Fleet;
  readonly refusals: Refusals;
  /** The name of the application's custom state machine. Undefined for the built-in table machine. */
  readonly machineName: string | undefined;
  readonly wipedPeerCheck: WipedPeerCheck;
  readonly logHistory: LogHistoryFile;
  readonly scrubPositions: ScrubPositionFile;
  readonly backups: BackupRecords;
  readonly timers: NodeTimers;
  readonly descriptors: DescriptorPlan;
  readonly identity: ClusterIdentity;
  readonly zones: ZoneKeeper;
  readonly actions: AdminActions;
  readonly security: NodeSecurity;
  /** The ACME certificate and, below, the public HTTP and HTTPS ports. Both are undefined without `domains`. */
  readonly publicCertificate: CertificateKeeper | undefined;
  readonly publicPorts: PublicPorts | undefined;
  readonly visitors: Visitors;
  readonly guard: AdminGuard;
  readonly peers: PeerNetwork;
  readonly webhook: NodeWebhook;
  readonly pauses: PauseNotices;
  readonly inputs: InputScheduler;
  readonly clients: ClientNetwork;
  readonly gateway: Gateway;
  readonly callLinks: CallLinks;
  readonly switches: SwitchKeeper;
  readonly api: HttpApi;
  readonly admin: AdminHttp;
  readonly host: Host<unknown>;
  readonly failed: Promise<Error>;
  readonly left: Promise<void>;
  resolveLeft: () => void = () => {};
  bound: BoundAddresses;
  readonly onFatal: (error: Error) => void;
  fatal: Error | null = null;
  stopping: Promise<void> | undefined;

  constructor(
    options: StartOptions,
    directory: DataDirectory,
    securityFiles: SecurityFiles,
    program: LoadedMachine | null,
    functions: FunctionSource,
    secrets?: NodeSecrets,
  ) {
    const { config, pages, journal: logger, inMemory = false, processMetrics = true } = options;
    this.metrics = new NodeMetrics({ defaults: processMetrics });
    this.config = config;
    this.secrets = secrets;
    this.settings = new LiveSettings(config, options.rereadConfig);
    this.hasTestClock = options.clock !== undefined;
    this.directory = directory;
    this.bound = { client: config.client, peer: config.peer, admin: config.admin };
    this.logger =
      logger ?? createLogger({ level: config.logLevel, replica: config.replica, position: () => this.host.status() });
    this.machineName = program?.machine.name;
    this.refusals = new Refusals(inMemory ? null : directory.path, this.logger);
    this.usage = program === null ? new NodeUsage(() => this.host, this.logger, this.closing.signal) : undefined;
    this.usage?.configure(config);
    this.settings.onChange((changed) => this.usage?.configure(changed));
    const allowsDeploys = config.deploys === 'allow' && !inMemory;
    this.functions = new NodeFunctions(
      allowsDeploys ? { functions: undefined } : functions,
      this.logger,
      this.metrics,
      this.refusals,
      (ms) => this.pauses.announce(ms),
      () => this.host.segments,
      this.usage?.meter,
      secrets?.mask,
    );
    this.releases = allowsDeploys ? createReleases(this, functions) : undefined;
    this.fleet = new Fleet({
      config,
      state: () => {
        const replica = program === null ? this.host.inspect() : undefined;
        return replica === undefined ? null : (trustedState(replica) as KernelState | null);
      },
      identity: () => securityFiles.certificates?.value.identity,
      runMsMax: () => this.appActions.runMsMax,
    });
    this.appActions = createAppActions(this, options);
    this.actionCallers = createActionCallers(this);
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
    this.logHistory = new LogHistoryFile(inMemory ? null : directory.path, this.logger);
    this.scrubPositions = new ScrubPositionFile(inMemory ? null : directory.path, this.logger);
    this.backups = new BackupRecords({
      directory: inMemory ? null : directory.path,
      cluster: config.clusterId,
      holdBytes: () => this.settings.current.archiveHoldBytes,
      logger: this.logger,
    });
    this.descriptors = planDescriptors(config.clientsMax + (authModeOf(config) === 'require' ? unauthenticatedMax : 0));
    this.security = new NodeSecurity(securityFiles, {
      config,
      directory: inMemory ? null : directory.path,
      issuedTokens: options.issuedTokens,
      publicCertificate: () => this.publicCertificate?.secureContext(),
      logger: this.logger,
      metrics: this.metrics,
    });
    this.visitors = new Visitors(config, {
      authMode: authModeOf(config),
      descriptorsMax: this.descriptors.clients,
      forwardedAddress: (request) => forwardedOf(request, this.fleet)?.address,
      metrics: this.metrics,
    });
    this.settings.onChange((changed) => this.visitors.configure(changed));
    this.guard = adminGuard(this.security.authenticator, () => this.host);
    this.peers = createPeerNetwork(this, random, inMemory);
    this.webhook = createWebhook(this, inMemory);
    this.publicCertificate = createCertificateKeeper(this, inMemory);
    this.pauses = new PauseNotices({
      timers: this.timers,
      broadcast: (pauseMs) => this.peers.announcePause(pauseMs),
      primary: () => this.host.status()?.primary,
    });
    this.inputs = createInputScheduler(this);
    ({ gateway: this.gateway, callLinks: this.callLinks } = createGateway(this));
    this.switches = createSwitchKeeper(this);
    const access = originCheckOf(
      this.settings,
      () => this.members(),
      () => allowsDeploys || !this.appActions.router.isEmpty,
      () => !this.site.isEmpty,
    );
    const handshakingMax = this.security.authenticator.isRequired ? unauthenticatedMax : undefined;
    const budget = new SocketBudget('client', this.descriptors.sockets.client, this.logger, handshakingMax);
    this.api = createHttpApi(this, access, budget);
    this.clients = createClientNetwork(this, access, budget);
    this.publicPorts = createPublicPorts(this, budget);
    this.replayGuard = program === null || inMemory ? null : new ReplayGuard(directory, program, this.logger);
    this.onFatal = (cause) => {
      const error = this.replayGuard?.failed(cause) ?? cause;
      this.fatal = error;
      this.timers.close();
      this.logger.write('error', `the replica cannot continue: ${error.message}`, { stack: error.stack });
      void this.appActions.stop(0);
      fail(error);
    };
    const watched = program && withWatchedQueries(program, this.refusals);
    const hostOptions = hostOptionsOf(this, watched, inMemory, options.clock ?? createClock());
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
    this.actions = createActions(this);
    host.setVersionMax(config.protocolVersionMax);
    this.settings.onChange(({ logLevel, failureTimeoutMs, replicas, protocolVersionMax }) => {
      host.setVersionMax(protocolVersionMax);
      this.peers.configure(replicas);
      if (this.logger instanceof NodeLogger) this.logger.setLevel(logLevel);
      host.setTiming(failureTiming(failureTimeoutMs));
    });
    this.admin = createAdminHttp(this, access, pages);
  }

  urls(): NodeUrls {
    return advertisedUrls(this.config, this.bound);
  }

  members(): readonly MemberAddress[] {
    return memberAddresses(this.host.group(), { replica: this.config.replica, ...this.urls() }, this.peers.hellos());
  }
}

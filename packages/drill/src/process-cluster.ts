import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, openSync, closeSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, resolve as resolvePath } from 'node:path';
import { waitFor } from '@kimberlite/tooling';
import type { ClusterAccess } from './cluster-access.ts';
import { compareHashes, type HashesAtOp, isDiverged, SeenHashes } from './hashes.ts';
import type { FaultSignal, StruckCluster } from './struck-cluster.ts';
import { askMetric, askStatus, type NodeStatus, primaryAmong } from './node-status.ts';
import { type Credentials, createCredentials, createToken } from './rig/credentials.ts';
import { freePort } from './rig/free-ports.ts';
import { nodeEnvironment, runCli } from './rig/run-cli.ts';
import { Waker } from './waker.ts';

/** The loopback ports to dial in place of a node's own, which puts a proxy in between. */
export interface Routes {
  readonly peer?: (from: number, to: number, port: number) => Promise<number>;
  readonly client?: (port: number) => Promise<number>;
}

export interface ProcessClusterOptions {
  /** Path of the `kimberlite.js` that formats and starts the nodes. */
  readonly bin: string;
  readonly nodes: number;
  /** A new or empty directory for data, configuration files and logs. */
  readonly directory: string;
  /** Additional configuration keys for every node. */
  readonly settings?: Readonly<Record<string, string | number | readonly number[]>>;
  /** Returns additional configuration keys for a node. */
  readonly nodeSettings?: (replica: number) => Readonly<Record<string, string | readonly string[]>>;
  /** Returns additional environment variables for a node that starts with this build. */
  readonly environment?: (replica: number, bin: string) => Readonly<Record<string, string>>;
  /**
   * Replaces this process's environment for the nodes. They then also run in `directory`, where they find no `.env`.
   */
  readonly isolated?: NodeJS.ProcessEnv;
  /** Gives the nodes of a secure cluster the signing key, so that an application can sign users in. */
  readonly signsTokens?: boolean;
  /** Formats the data directory that a configuration file names. Default: the `format` command of `bin`. */
  readonly format?: (configFile: string) => Promise<unknown>;
  /** Requires TLS and tokens. Clients connect with `access`. */
  readonly secure?: boolean;
  /** Another cluster, whose CA and signing key this one shares and whose ports it avoids. */
  readonly fleet?: ProcessCluster;
  readonly routes?: Routes;
  /** Aborts all waits. */
  readonly signal?: AbortSignal;
}

interface Ports {
  readonly client: number;
  readonly peer: number;
  readonly admin: number;
}

interface Member extends Ports {
  readonly replica: number;
  readonly endpoint: string;
  readonly config: string;
  readonly dataDir: string;
  readonly logFile: string;
  process: ChildProcess | null;
}

/**
 * Gives each node its share of the cores for V8's helper threads, up to Node's default of four. With more threads than
 * cores, a garbage collection waits for helpers that are not running, and can outlast the heartbeat timeout.
 */
const threadsFlag = (nodes: number): string =>
  `--v8-pool-size=${Math.min(Math.max(Math.floor(availableParallelism() / nodes), 1), 4)}`;

export const dataDirOf = (directory: string, replica: number): string => join(directory, `node-${replica}`);

const loopback = (port: number): string => `127.0.0.1:${port}`;

/**
 * Runs a cluster of real processes on loopback through the CLI, and injects faults with signals. `close` kills all
 * its processes.
 */
export class ProcessCluster implements StruckCluster {
  private readonly options: ProcessClusterOptions;
  readonly directory: string;
  private readonly clusterId: string;
  private readonly credentials: Credentials | null;
  /** Each node's ports, indexed by replica. A removed replica keeps its ports for the node that takes its place. */
  private readonly ports: Ports[] = [];
  private current: readonly Member[] = [];
  private readonly waker = new Waker();
  private closed = false;

  private constructor(options: ProcessClusterOptions, clusterId: string, credentials: Credentials | null) {
    this.options = options;
    this.directory = options.directory;
    this.clusterId = clusterId;
    this.credentials = credentials;
  }

  /** Writes configurations and formats the data directories; starts nothing. */
  static async create(options: ProcessClusterOptions): Promise<ProcessCluster> {
    const { bin, directory, nodes, fleet, secure = false } = options;
    const clusterId = randomBytes(16).toString('hex');
    mkdirSync(directory, { recursive: true });
    const credentials = secure ? await createCredentials(bin, directory, clusterId, fleet?.credentials ?? null) : null;
    const cluster = new ProcessCluster(options, clusterId, credentials);
    await cluster.choosePorts(nodes);
    for (let replica = 0; replica < nodes; replica++) await cluster.configure(replica);
    const { format = (config) => runCli(bin, ['format', '--config', config]) } = options;
    await Promise.all(cluster.members.map(({ config }) => format(config)));
    return cluster;
  }

  /** In replica order. */
  get members(): readonly Member[] {
    return this.current;
  }

  get endpoints(): string[] {
    return this.members.map(({ endpoint }) => endpoint);
  }

  get access(): ClusterAccess {
    return this.credentials?.access ?? {};
  }

  /** The flags with which a CLI command reaches this cluster. */
  get flags(): string[] {
    return ['--endpoints', this.endpoints.join(), ...(this.credentials?.flags ?? [])];
  }

  /** Like `flags`, with the right to deploy. */
  async deployFlags(): Promise<string[]> {
    if (this.credentials === null) return this.flags;
    const file = join(this.credentials.directory, 'deploy.token');
    writeFileSync(file, await this.token('--role', 'admin', '--deploy', '--subject', 'drill'));
    return [...this.flags, '--token-file', file];
  }

  /** Undefined unless the cluster is secure. */
  get signingKeyFile(): string | undefined {
    return this.credentials === null ? undefined : join(this.credentials.directory, 'signing-key.pem');
  }

  /** Signs a token with these flags of `token create`. The cluster must be secure. */
  async token(...grant: string[]): Promise<string> {
    if (this.credentials === null) throw new Error('this cluster has no signing key; start it as a secure one');
    return createToken(this.options.bin, this.credentials.directory, grant);
  }

  /** Writes the configuration of one more node and lists it in `members`. The caller prepares its data directory. */
  async configure(replica: number): Promise<Member> {
    const { directory, routes, settings } = this.options;
    await this.choosePorts(replica + 1);
    const ports = this.ports[replica];
    if (ports === undefined || this.members.some((member) => member.replica === replica)) {
      throw new Error(`node ${replica} cannot be added`);
    }
    const dialled = async ({ peer }: Ports, to: number): Promise<string> =>
      loopback((to === replica ? undefined : await routes?.peer?.(replica, to, peer)) ?? peer);
    const proxy = await routes?.client?.(ports.client);
    const endpoint = `${this.credentials === null ? 'ws' : 'wss'}://${loopback(proxy ?? ports.client)}`;
    const dataDir = dataDirOf(directory, replica);
    const contents = {
      clusterId: this.clusterId,
      replica,
      dataDir,
      client: loopback(ports.client),
      peer: loopback(ports.peer),
      admin: loopback(ports.admin),
      replicas: await Promise.all(this.ports.map(dialled)),
      ...(proxy === undefined ? {} : { advertisedClient: endpoint }),
      ...this.credentials?.settings,
      ...(this.options.signsTokens && { authSigningKey: this.signingKeyFile }),
      ...settings,
      ...this.options.nodeSettings?.(replica),
    };
    const files = { dataDir, config: `${dataDir}.json`, logFile: `${dataDir}.log` };
    writeFileSync(files.config, JSON.stringify(contents, null, 2));
    const member = { replica, endpoint, process: null, ...ports, ...files };
    this.current = [...this.current, member].sort((a, b) => a.replica - b.replica);
    return member;
  }

  /** Drops a stopped node from `members`, after the cluster has removed it. */
  forget(replica: number): void {
    if (this.member(replica).process !== null) throw new Error(`node ${replica} is still running`);
    this.current = this.current.filter((member) => member.replica !== replica);
  }

  /** Starts a node. Pass `bin` to run a different build from the rest of the cluster. */
  start(replica: number, bin = this.options.bin): void {
    const member = this.member(replica);
    if (this.closed) throw new Error('the cluster is closed');
    if (member.process !== null) throw new Error(`node ${replica} is already running`);
    const log = openSync(member.logFile, 'a');
    const { nodes, isolated, directory } = this.options;
    const child = spawn(process.execPath, [threadsFlag(nodes), resolvePath(bin), 'start', '--config', member.config], {
      stdio: ['ignore', log, log, 'ipc'],
      cwd: isolated && directory,
      env: { ...(isolated ?? nodeEnvironment()), ...this.options.environment?.(replica, bin) },
    });
    closeSync(log);
    member.process = child;
    child.once('exit', () => {
      if (member.process === child) member.process = null;
      if (child.pid !== undefined) this.waker.delete(child.pid);
    });
  }

  startAll(): void {
    for (const member of this.members) if (member.process === null) this.start(member.replica);
  }

  async restart(replicas: readonly number[]): Promise<void> {
    for (const replica of replicas) this.start(replica);
  }

  member(replica: number): Member {
    const member = this.members.find((each) => each.replica === replica);
    if (member === undefined) throw new Error(`there is no node ${replica}`);
    return member;
  }

  pid(replica: number): number | undefined {
    return this.member(replica).process?.pid;
  }

  /** Sends the signal; for KILL, TERM and INT waits until the process is gone. */
  async signal(replica: number, signal: FaultSignal | 'SIGTERM' | 'SIGINT' | 'SIGHUP'): Promise<void> {
    const child = this.member(replica).process;
    if (child === null) throw new Error(`node ${replica} is not running`);
    if (signal === 'SIGHUP') return void child.kill(signal);
    if (signal === 'SIGSTOP' && child.pid !== undefined) this.waker.add(child.pid);
    if (signal === 'SIGSTOP' || signal === 'SIGCONT') child.kill(signal);
    if (signal === 'SIGCONT' && child.pid !== undefined) this.waker.delete(child.pid);
    if (signal === 'SIGSTOP' || signal === 'SIGCONT') return;
    const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    child.kill(signal);
    await gone;
  }

  /** Returns the node's status, or undefined if it does not answer. */
  async status(replica: number): Promise<NodeStatus | undefined> {
    return askStatus(this.adminUrl(replica), this.access);
  }

  metric(replica: number, name: string): Promise<number> {
    return askMetric(this.adminUrl(replica), this.access, name);
  }

  adminUrl(replica: number): string {
    return `${this.credentials === null ? 'http' : 'https'}://${loopback(this.member(replica).admin)}`;
  }

  async statuses(): Promise<(NodeStatus | undefined)[]> {
    return Promise.all(this.members.map((member) => this.status(member.replica)));
  }

  /** Waits for a primary in normal status, and returns the one with the highest view. */
  async primary(timeoutMs = 30_000): Promise<number> {
    const find = async (): Promise<number | undefined> => {
      const rows = await this.statuses();
      return rows[primaryAmong(rows) ?? -1]?.replica;
    };
    return waitFor('a primary in normal status', find, this.waitOptions(timeoutMs));
  }

  /**
   * Waits until every node is normal and has applied the same op, and returns their state hashes. Returns immediately
   * if hashes differ at the same op, because waiting cannot undo a divergence.
   */
  async settled(timeoutMs = 60_000): Promise<HashesAtOp> {
    let last: (NodeStatus | undefined)[] = [];
    let seen: SeenHashes | undefined;
    try {
      return await waitFor(
        'all nodes to be normal and to apply every op',
        async () => {
          last = await this.statuses();
          const idle = compareHashes(last);
          const normal = last.flatMap((row) => (row?.status === 'normal' ? [row] : []));
          if (idle !== undefined || this.options.isolated === undefined || normal.length < last.length) return idle;
          // Compare hashes without waiting for the cluster to be idle, which an application's users and timers may
          // prevent.
          return (seen ??= new SeenHashes(Math.max(...normal.map(({ op }) => op)))).add(normal);
        },
        this.waitOptions(timeoutMs),
      );
    } catch (error) {
      this.options.signal?.throwIfAborted();
      const down = this.members.filter((member) => member.process === null && existsSync(member.logFile));
      const logs = down.map(({ replica }) => `\nnode ${replica} is down; its log ends:\n${this.logTail(replica, 5)}`);
      throw new Error(`${String(error)}; last seen: ${JSON.stringify(last)}${logs.join('')}`);
    }
  }

  /** Waits for the nodes to settle, and returns their op and state hash. Throws if the hashes differ. */
  async converged(timeoutMs = 60_000): Promise<{ op: number; hash: string }> {
    const found = await this.settled(timeoutMs);
    if (isDiverged(found)) throw new Error(`state hashes differ at one op: ${JSON.stringify(found)}`);
    return { op: found.op, hash: found.hashes[0] ?? '' };
  }

  /** The end of a node's log, for a failure message. */
  logTail(replica: number, lines = 20): string {
    return readFileSync(this.member(replica).logFile, 'utf8').split('\n').slice(-lines).join('\n');
  }

  /** Kills every process, including paused ones. No node can be started afterwards. */
  async close(): Promise<void> {
    this.closed = true;
    await Promise.all(
      this.members.map(async (member) => {
        if (member.process !== null) await this.signal(member.replica, 'SIGKILL');
      }),
    );
    this.waker.close();
  }

  private waitOptions(timeoutMs: number): { timeoutMs: number; signal?: AbortSignal } {
    const { signal } = this.options;
    return signal === undefined ? { timeoutMs } : { timeoutMs, signal };
  }

  private async choosePorts(replicas: number): Promise<void> {
    while (this.ports.length < replicas)
      this.ports.push({ client: await freePort(), peer: await freePort(), admin: await freePort() });
  }
}

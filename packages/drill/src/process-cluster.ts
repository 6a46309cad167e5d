import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { mkdirSync, openSync, closeSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { compareHashes, type HashesAtOp, isDiverged } from './hashes.ts';
import type { FaultSignal, StruckCluster } from './struck-cluster.ts';
import { askStatus, type NodeStatus, primaryAmong } from './node-status.ts';
import { waitFor } from './wait.ts';
import { Waker } from './waker.ts';

export interface ProcessClusterOptions {
  /** Path of the `kimberlite.js` that formats and starts the nodes. */
  readonly bin: string;
  readonly nodes: number;
  /** A new or empty directory for data, configuration files and logs. */
  readonly directory: string;
  /** Additional configuration keys for every node. */
  readonly settings?: Readonly<Record<string, string | number>>;
  /** Returns additional environment variables for a node. */
  readonly environment?: (replica: number) => Readonly<Record<string, string>>;
  /** Aborts all waits. */
  readonly signal?: AbortSignal;
}

interface Member {
  readonly replica: number;
  readonly client: number;
  readonly peer: number;
  readonly admin: number;
  readonly config: string;
  readonly logFile: string;
  process: ChildProcess | null;
}

/** Below the range from which the system takes ports for outgoing connections, so that none of those is in the way later. */
const portsFrom = 12_000;
const portsTo = 32_000;

/** A port nobody listens on now. */
async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(portsFrom, portsTo);
    const free = await new Promise<boolean>((resolve) => {
      const server = createServer();
      server.once('error', () => resolve(false));
      server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
    });
    if (free) return port;
  }
}

/** The files say it all; a variable meant for one node would make all of them the same node. */
function nodeEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('KIMBERLITE_')));
}

function format(bin: string, config: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const args = [bin, 'format', '--config', config];
    execFile(process.execPath, args, { env: nodeEnvironment() }, (error, stdout, stderr) => {
      if (error === null) resolve();
      else reject(new Error(`a data directory cannot be formatted: ${stderr}${stdout}`));
    });
  });
}

/**
 * Runs a cluster of real processes on loopback through the CLI, and injects faults with signals. `close` kills all
 * its processes.
 */
export class ProcessCluster implements StruckCluster {
  readonly members: readonly Member[];
  private readonly options: ProcessClusterOptions;
  private readonly waker = new Waker();
  private closed = false;

  private constructor(options: ProcessClusterOptions, members: readonly Member[]) {
    this.options = options;
    this.members = members;
  }

  /** Writes configurations and formats the data directories; starts nothing. */
  static async create(options: ProcessClusterOptions): Promise<ProcessCluster> {
    const clusterId = randomBytes(16).toString('hex');
    const ports: number[] = [];
    while (ports.length < options.nodes * 3) {
      const port = await freePort();
      if (!ports.includes(port)) ports.push(port);
    }
    const replicas = Array.from({ length: options.nodes }, (_, i) => `127.0.0.1:${ports[i * 3 + 1]}`);
    mkdirSync(options.directory, { recursive: true });
    const members = replicas.map((peerAddress, replica): Member => {
      const [client, peer, admin] = ports.slice(replica * 3, replica * 3 + 3) as [number, number, number];
      const config = join(options.directory, `node-${replica}.json`);
      const contents = {
        clusterId,
        replica,
        dataDir: join(options.directory, `node-${replica}`),
        client: `127.0.0.1:${client}`,
        peer: peerAddress,
        admin: `127.0.0.1:${admin}`,
        replicas,
        ...options.settings,
      };
      writeFileSync(config, JSON.stringify(contents, null, 2));
      return {
        replica,
        client,
        peer,
        admin,
        config,
        logFile: join(options.directory, `node-${replica}.log`),
        process: null,
      };
    });
    const cluster = new ProcessCluster(options, members);
    await Promise.all(members.map((member) => format(options.bin, member.config)));
    return cluster;
  }

  get endpoints(): string[] {
    return this.members.map((member) => `ws://127.0.0.1:${member.client}`);
  }

  /** Starts a node. Pass `bin` to run a different build from the rest of the cluster. */
  start(replica: number, bin = this.options.bin): void {
    const member = this.member(replica);
    if (this.closed) throw new Error('the cluster is closed');
    if (member.process !== null) throw new Error(`node ${replica} is already running`);
    const log = openSync(member.logFile, 'a');
    const child = spawn(process.execPath, [bin, 'start', '--config', member.config], {
      stdio: ['ignore', log, log, 'ipc'],
      env: { ...nodeEnvironment(), ...this.options.environment?.(replica) },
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

  pid(replica: number): number | undefined {
    return this.member(replica).process?.pid;
  }

  /** Sends the signal; for KILL, TERM and INT waits until the process is gone. */
  async signal(replica: number, signal: FaultSignal | 'SIGTERM' | 'SIGINT'): Promise<void> {
    const child = this.member(replica).process;
    if (child === null) throw new Error(`node ${replica} is not running`);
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
    return askStatus(`http://127.0.0.1:${this.member(replica).admin}`);
  }

  async statuses(): Promise<(NodeStatus | undefined)[]> {
    return Promise.all(this.members.map((member) => this.status(member.replica)));
  }

  /** Waits for a primary in normal status, and returns the one with the highest view. */
  async primary(timeoutMs = 30_000): Promise<number> {
    return waitFor(
      'a primary in normal status',
      async () => primaryAmong(await this.statuses()),
      this.patience(timeoutMs),
    );
  }

  /**
   * Waits until every node is normal and has applied the same op, and returns their state hashes. Returns immediately
   * if hashes differ at the same op, because waiting cannot undo a divergence.
   */
  async settled(timeoutMs = 60_000): Promise<HashesAtOp> {
    let last: (NodeStatus | undefined)[] = [];
    try {
      return await waitFor(
        'all nodes to be normal and to apply every op',
        async () => {
          last = await this.statuses();
          return compareHashes(last);
        },
        this.patience(timeoutMs),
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

  private patience(timeoutMs: number): { timeoutMs: number; signal?: AbortSignal } {
    const { signal } = this.options;
    return signal === undefined ? { timeoutMs } : { timeoutMs, signal };
  }

  private member(replica: number): Member {
    const member = this.members[replica];
    if (member === undefined) throw new Error(`there is no node ${replica}`);
    return member;
  }
}

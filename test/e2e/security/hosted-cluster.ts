import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type ConnectOptions, connect, type Database } from '@kimberlite/client';
import { dashboardPage } from '@kimberlite/dashboard';
import { loadConfig, type RunningNode, startNode } from '@kimberlite/node';
import { expect, onTestFinished } from 'vitest';
import { type CliResult, cliInProcess } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';

/** An entry of `copies` in the output of `rotate` and `member init`. */
export interface Copy {
  readonly replica?: number;
  readonly file: string;
  readonly path: string;
}

/**
 * A cluster from `kimberlite init`. Each node has its own directory, as on separate hosts, and gets files only by
 * `copy`.
 */
export class HostedCluster {
  readonly nodes: (RunningNode | undefined)[] = [];
  readonly basePort: number;
  private readonly root = temporaryDirectory();
  private readonly clients: Database[] = [];

  /** Writes the files, and starts no node. Everything ends with the calling test. */
  static async init(...flags: readonly string[]): Promise<HostedCluster> {
    const cluster = new HostedCluster(await freeBasePort(6));
    onTestFinished(() => cluster.close());
    const hosts = ['--hosts', '127.0.0.1,127.0.0.1,127.0.0.1', '--base-port', String(cluster.basePort)];
    await cluster.json('init', ...hosts, '--out', '.', ...flags);
    return cluster;
  }

  private constructor(basePort: number) {
    this.basePort = basePort;
  }

  /** In the operator's directory. */
  path = (name = ''): string => join(this.root.path, 'operator', name);
  read = (name: string): string => readFileSync(this.path(name), 'utf8');
  write = (name: string, text: string | Uint8Array): void => writeFileSync(this.path(name), text);
  host = (replica: number): string => join(this.root.path, `host-${replica}`);
  run = (...args: readonly string[]): Promise<CliResult> => cliInProcess(args, { directory: this.path() });

  /** Runs a command that must succeed. */
  async json(...args: readonly string[]): Promise<ReturnType<typeof JSON.parse>> {
    const { code, out, err } = await this.run(...args, '--json');
    expect(code, err).toBe(0);
    return JSON.parse(out);
  }

  async startAll(): Promise<this> {
    for (const replica of [0, 1, 2]) {
      const files = [
        `node-${replica}.yaml`,
        `node-${replica}.pem`,
        `node-${replica}-key.pem`,
        'ca.pem',
        'auth-keys.pem',
      ];
      await this.copy(files.map((file) => ({ replica, file, path: file })));
      await this.json('format', '--config', join(this.host(replica), `node-${replica}.yaml`));
      await this.start(replica);
    }
    await this.settled(3);
    return this;
  }

  async start(replica: number): Promise<void> {
    const loaded = loadConfig({ file: join(this.host(replica), `node-${replica}.yaml`) });
    if (!loaded.ok) throw new Error(JSON.stringify(loaded.error));
    const node = await startNode({
      config: loaded.value.config,
      journal: { write: () => {} },
      pages: { '/': dashboardPage },
    });
    this.nodes[replica] = node;
    await node.opened;
  }

  async stop(replica: number): Promise<void> {
    await this.nodes[replica]?.stop();
    this.nodes[replica] = undefined;
  }

  /** Copies files to the nodes, and saves the test the second that they would take to notice. */
  async copy(copies: readonly Copy[], to = -1): Promise<void> {
    for (const { replica = to, file, path } of copies) {
      mkdirSync(this.host(replica), { recursive: true });
      copyFileSync(this.path(file), resolve(this.host(replica), path));
    }
    await Promise.all(this.nodes.map((node) => node?.reload()));
  }

  endpoints = (): string[] => this.nodes.flatMap((node) => node?.endpoint ?? []);
  login = (): string[] => ['--endpoints', this.endpoints().join(), '--ca', 'ca.pem', '--token-file', 'admin.token'];

  /** Waits until this many members are caught up and in contact with all others. */
  settled(count: number): Promise<void> {
    return until(`${count} members are connected`, async () => {
      const { replicas = [] } = JSON.parse((await this.run('status', '--json', ...this.login())).out);
      const isSettled = ({ health }: { health?: { isCaughtUp: boolean; contacts: number[] } }): boolean =>
        health?.isCaughtUp === true && health.contacts.length === count - 1;
      return replicas.filter(isSettled).length === count;
    });
  }

  async connect(options: Partial<ConnectOptions> = {}): Promise<Database> {
    const login = { token: () => this.read('admin.token'), tls: { ca: () => this.read('ca.pem') } };
    const db = await connect({ endpoints: this.endpoints(), ...login, ...options });
    this.clients.push(db);
    return db;
  }

  private async close(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.close()));
    await Promise.all(this.nodes.map((node) => node?.stop()));
    this.root.remove();
  }
}

import { setMaxListeners } from 'node:events';
import { existsSync, realpathSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { connect, type Database } from '@kimberlite/client';
import { dataDirOf, ProcessCluster, type ProcessClusterOptions } from '../process-cluster.ts';
import { Machines } from './machines.ts';
import { Network } from './network.ts';
import { runCli } from './run-cli.ts';
import { type FileSystem, Volume, volumeBytesMin } from './volume.ts';

/** The size of a new cluster's data and caches. */
export interface Sizes {
  /**
   * Bytes of rows to store before the first round. Clients read and rewrite them at random.
   * @default 0, or 256 MiB for `cold-start`
   */
  readonly dataBytes?: number;
  /**
   * The `cacheBytes` of every node.
   * @default the node's own default
   */
  readonly cacheBytes?: number;
}

/** What a scenario needs in place before the nodes start. Other scenarios do not pay for it. */
export interface Setup extends Pick<Sizes, 'dataBytes'> {
  /** The connections that pass through the rig's `network`. */
  readonly proxies?: 'peers' | 'clients';
  /** Whether the nodes preload the script through which `Rig.machines` injects clock and disk faults. */
  readonly preload?: boolean;
  /** Whether the nodes start with the older build that `--from` names. */
  readonly startsOlder?: boolean;
  /** Whether the cluster has TLS and tokens, also without `--secure`. */
  readonly secure?: boolean;
  /** Whether to create a second cluster, `Rig.partner`, to which a tenant can move. */
  readonly hasPartner?: boolean;
  /** Whether each data directory is one of the rig's `volumes`, which needs root. */
  readonly hasVolumes?: boolean;
  /** The JavaScript of the nodes' module of functions. */
  readonly functions?: string | ((bin: string) => Promise<string>);
  /**
   * Returns the environment that the nodes get in place of this process's. It may also write files into the cluster's
   * directory.
   */
  readonly isolate?: (directory: string) => NodeJS.ProcessEnv;
  readonly signsTokens?: boolean;
  readonly settings?: ProcessClusterOptions['settings'];
  readonly nodeSettings?: ProcessClusterOptions['nodeSettings'];
}

export interface RigOptions
  extends Sizes,
    Pick<ProcessClusterOptions, 'bin' | 'nodes' | 'directory' | 'secure' | 'signal'> {
  readonly from?: string;
  readonly fileSystem?: FileSystem;
}

/** Space on a volume for each byte of rows: the log, two checkpoints and unreclaimed packs. */
const volumeBytesPerByte = 8;

/** Long enough for hundreds of TLS handshakes on a loaded machine. */
const connectMsMax = 60_000;

/**
 * The attempts at a CLI command that cannot connect. On a loaded machine, every node can miss the CLI's short status
 * timeout.
 */
const operateAttemptsMax = 10;

type Parts = Pick<Rig, 'cluster' | 'partner' | 'network' | 'machines' | 'volumes' | 'bin' | 'from' | 'dataBytes'>;

/** A cluster that the drill owns, with the means to inject faults from outside its nodes. */
export class Rig {
  readonly cluster: ProcessCluster;
  /**
   * A second cluster of the same size, CA and signing key, for moving tenants. Null unless the scenario asks for it.
   */
  readonly partner: ProcessCluster | null;
  readonly network: Network;
  readonly machines: Machines;
  /**
   * The file system that holds each node's data directory, indexed by replica. Empty unless the scenario asks for them.
   */
  readonly volumes: readonly Volume[];
  readonly bin: string;
  /** The build that the nodes started with, if that is not `bin`. */
  readonly from: string | undefined;
  readonly dataBytes: number;
  private readonly halting = new AbortController();
  private readonly clients = new Set<Database>();
  private lastRowId = 0;

  private constructor({ cluster, partner, network, machines, volumes, bin, from, dataBytes }: Parts) {
    this.cluster = cluster;
    this.partner = partner;
    this.network = network;
    this.machines = machines;
    this.volumes = volumes;
    this.bin = bin;
    this.from = from;
    this.dataBytes = dataBytes;
    // Lift the limit on listeners, because each of hundreds of clients listens to this signal while it connects.
    setMaxListeners(0, this.halting.signal);
  }

  /** Formats the nodes; starts none. */
  static async create(setup: Setup, options: RigOptions): Promise<Rig> {
    const { bin, cacheBytes, dataBytes = setup.dataBytes ?? 0 } = options;
    const directory = resolve(options.directory);
    const from = setup.startsOlder === true ? options.from : undefined;
    if (from !== undefined && !existsSync(from)) {
      throw new Error(`${from} does not exist; pass the path of an older kimberlite.js`);
    }
    if (setup.startsOlder === true && realpathSync(from ?? options.bin) === realpathSync(options.bin)) {
      throw new Error('an upgrade needs two different builds; pass the path of an older kimberlite.js');
    }
    const network = new Network();
    const isolated = setup.isolate?.(directory);
    const machines = new Machines(directory, isolated);
    const routes = { peers: { peer: network.routePeer }, clients: { client: network.routeClient } };
    const functions = resolve(directory, 'functions.mjs');
    const source = typeof setup.functions === 'function' ? await setup.functions(bin) : setup.functions;
    if (source !== undefined) writeFileSync(functions, source);
    const settings = { ...setup.settings, ...(setup.functions !== undefined && { functions }) };
    const volumes: Volume[] = [];
    try {
      for (let replica = 0; setup.hasVolumes === true && replica < options.nodes; replica++) {
        const bytes = volumeBytesMin + volumeBytesPerByte * dataBytes;
        volumes.push(await Volume.create(dataDirOf(directory, replica), options.fileSystem ?? 'ext4', bytes));
      }
      const cluster = await ProcessCluster.create({
        ...options,
        directory,
        bin: from ?? bin,
        ...(setup.secure && { secure: true }),
        ...(isolated && { isolated }),
        ...(setup.signsTokens && { signsTokens: true }),
        ...(setup.proxies && { routes: routes[setup.proxies] }),
        environment: (replica, started) => ({
          ...(setup.preload && machines.environment(replica)),
          // Set the cache size only for the current build, because an older build may not know the key.
          ...(cacheBytes !== undefined && started !== from && { KIMBERLITE_CACHE_BYTES: String(cacheBytes) }),
        }),
        settings,
        ...(setup.nodeSettings && { nodeSettings: setup.nodeSettings }),
      });
      const partner = setup.hasPartner
        ? await ProcessCluster.create({
            ...options,
            directory: resolve(directory, 'partner'),
            fleet: cluster,
            settings: { ...settings, ...(cacheBytes !== undefined && { cacheBytes }) },
          })
        : null;
      return new Rig({ cluster, partner, network, machines, volumes, bin, from, dataBytes });
    } catch (error) {
      network.close();
      await Promise.allSettled(volumes.map((volume) => volume.close()));
      throw error;
    }
  }

  /** Aborted by `halt` and `close`. Ends whatever a failed round left running. */
  get halted(): AbortSignal {
    return this.halting.signal;
  }

  /** Runs a CLI command against the cluster, as an operator would. */
  async operate(...args: string[]): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await runCli(this.bin, [...args, ...this.cluster.flags, '--json'], this.halted);
        return;
      } catch (error) {
        if (attempt === operateAttemptsMax || !String(error).includes('"ConnectFailed"')) throw error;
      }
    }
  }

  /** Connects an SDK client beside those of the load. The rig closes it unless `disconnect` has. */
  async connect({ access, endpoints }: ProcessCluster = this.cluster): Promise<Database> {
    const db = await connect({ ...access, endpoints, connectTimeoutMs: connectMsMax, signal: this.halted });
    this.clients.add(db);
    return db;
  }

  /** Closes every client that `connect` has made. */
  async disconnect(): Promise<void> {
    const clients = [...this.clients];
    this.clients.clear();
    await Promise.allSettled(clients.map((db) => db.close()));
  }

  /** An id for a row that a scenario inserts. It is negative, because the load counts up from one. */
  nextRowId(): number {
    return --this.lastRowId;
  }

  /** Ends the scenario's own work and clients. The cluster keeps running. */
  async halt(): Promise<void> {
    this.halting.abort();
    await this.disconnect();
  }

  async close(): Promise<void> {
    this.halting.abort();
    await Promise.all([this.cluster.close(), this.partner?.close()]);
    this.network.close();
    await this.disconnect();
    await Promise.all(this.volumes.map((volume) => volume.close()));
  }
}

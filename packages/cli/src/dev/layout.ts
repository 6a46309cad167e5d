import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isHex128 } from '@kimberlite/base';
import { isDirectoryLocked } from '@kimberlite/node';
import { fileNames, portsOf, securityKeys } from '@kimberlite/operations';
import { type CliFailure, fail, pollUntil, writeAtomically } from '@kimberlite/tooling';
import { isDevNodeCount, nodesText } from './node-count.ts';
import { leavingGraceMs, retryMs } from './ports.ts';

// The directory of a dev cluster:
//   cluster.json        the cluster's id, how many nodes, the base port of the last start
//   node-i.json         configuration of node i, rewritten at each start
//   node-i/             data of node i
//   *.pem, admin.token  with --secure: the same files that `init` writes
//   dev.lock            the process that runs it

/** `cluster.json`. */
export interface DevCluster {
  readonly clusterId: string;
  readonly nodes: number;
  /** The base port of the last start. Other commands derive their default endpoints from it. */
  readonly basePort: number;
  /** False until every node is formatted. Until then no node has run, so formatting may start over. */
  readonly formatted: boolean;
  /** Whether the nodes require TLS and tokens. Absent if they never did. */
  readonly secure?: boolean;
}

export interface DevNode {
  readonly replica: number;
  readonly dataDir: string;
  readonly configFile: string;
  readonly client: number;
  readonly peer: number;
  readonly admin: number;
}

export const nodesOf = (directory: string, basePort: number, nodes: number): readonly DevNode[] =>
  Array.from({ length: nodes }, (_, replica) => ({
    replica,
    dataDir: join(directory, `node-${replica}`),
    configFile: join(directory, `node-${replica}.json`),
    ...portsOf(basePort, replica),
  }));

const clusterFile = (directory: string): string => join(directory, 'cluster.json');

export function readCluster(directory: string): DevCluster | null {
  let text: string;
  try {
    text = readFileSync(clusterFile(directory), 'utf8');
  } catch {
    return null;
  }
  const cluster = parseCluster(text);
  if (cluster === null) {
    throw fail(
      'DataDirectoryDamaged',
      `${clusterFile(directory)} is not a valid dev cluster description.`,
      'Restore it from a copy, or start over with --fresh, which deletes all data of this cluster.',
    );
  }
  return cluster;
}

function parseCluster(text: string): DevCluster | null {
  try {
    const value = JSON.parse(text) as Partial<Record<keyof DevCluster, unknown>>;
    const { clusterId, nodes, basePort, formatted, secure } = value;
    if (!isHex128(clusterId) || !isDevNodeCount(nodes) || typeof basePort !== 'number') return null;
    return {
      clusterId,
      nodes,
      basePort,
      formatted: formatted === true,
      ...(typeof secure === 'boolean' && { secure }),
    };
  } catch {
    return null;
  }
}

/**
 * Writes cluster.json atomically. It must be durable before any node runs: if a power cut reverted `formatted` to
 * false, the next start would delete acknowledged writes.
 */
export function writeCluster(directory: string, cluster: DevCluster): void {
  mkdirSync(directory, { recursive: true });
  const file = clusterFile(directory);
  writeAtomically(file, `${JSON.stringify(cluster, null, 2)}\n`, { sync: 'file-and-directory' });
}

/** The entries that a dev cluster creates, apart from credentials. Any other entry is foreign. */
const ours = /^(cluster\.json(\.new)?|dev\.lock|node-\d+|node-\d+\.json)$/;

const isCredential = (name: string): boolean =>
  /^node-\d+(-key)?\.pem$/.test(name) || Object.values<string>(fileNames).includes(name);

/**
 * Whether the keys in this directory belong to a development cluster. A production cluster's keys have the same names,
 * so the name alone is no reason to delete or replace a file.
 */
function ownsCredentials(directory: string): boolean {
  try {
    return readCluster(directory)?.secure !== undefined;
  } catch {
    // If cluster.json is damaged, go by a node's configuration file, so that --fresh can still clear the cluster.
    return existsSync(join(directory, 'node-0.json'));
  }
}

/** Whether this start is secure: as requested, otherwise as before. */
export function planSecurity(
  directory: string,
  before: DevCluster | null,
  wanted: boolean | undefined,
): Pick<DevCluster, 'secure'> {
  if (before?.secure !== undefined) return { secure: wanted ?? before.secure };
  if (wanted !== true) return {};
  const foreign = foreignEntries(directory).filter(isCredential);
  if (foreign.length === 0) return { secure: true };
  const message = `${directory} contains keys that do not belong to the dev cluster: ${foreign.join(', ')}.`;
  throw fail('DataDirectoryForeign', message, 'Move them away, because --secure writes files with these names.');
}

export function foreignEntries(directory: string): readonly string[] {
  if (!existsSync(directory)) return [];
  const others = readdirSync(directory).filter((name) => !ours.test(name));
  return ownsCredentials(directory) ? others.filter((name) => !isCredential(name)) : others;
}

const nodesIn = (directory: string): readonly string[] =>
  existsSync(directory) ? readdirSync(directory).filter((name) => /^node-\d+$/.test(name)) : [];

/** Deletes a dev cluster for `--fresh`. Deletes nothing if the directory has foreign entries. */
export function wipe(directory: string): void {
  const foreign = foreignEntries(directory);
  if (foreign.length > 0) {
    throw fail(
      'DataDirectoryForeign',
      `${directory} contains files that do not belong to a dev cluster: ${foreign.slice(0, 5).join(', ')}. --fresh deletes nothing there.`,
      'Choose another --data-dir, or empty this one manually.',
    );
  }
  if (!existsSync(directory)) return;
  // Refuse node directories without a cluster.json. They may belong to nodes that an operator has configured.
  if (nodesIn(directory).length > 0 && !existsSync(clusterFile(directory))) throw nodesOfOthers(directory);
  // Delete cluster.json last, because it proves that the rest belongs to a dev cluster.
  const names = readdirSync(directory).filter((name) => name !== 'dev.lock' && name !== 'cluster.json');
  for (const name of [...names, 'cluster.json']) rmSync(join(directory, name), { recursive: true, force: true });
}

const nodesOfOthers = (directory: string): CliFailure =>
  fail(
    'DataDirectoryDamaged',
    `${directory} contains node data (${nodesIn(directory).join(', ')}) but no cluster.json, so it may not be a dev cluster.`,
    'It will not be formatted or deleted. Choose another --data-dir.',
  );

/** Fails if a node is running. With `leaving`, it first waits for the nodes of an earlier run to exit. */
export async function requireStopped(directory: string, leaving: boolean): Promise<void> {
  const paths = nodesIn(directory).map((name) => join(directory, name));
  const firstLocked = async (): Promise<string | null> => {
    for (const path of paths) if (await isDirectoryLocked(path)) return path;
    return null;
  };
  const timing = { timeoutMs: leaving ? leavingGraceMs : 0, everyMs: retryMs };
  const locked = await pollUntil(firstLocked, (path) => path === null, timing);
  if (locked !== null) throw fail('DataDirectoryInUse', `A node is running on ${locked}.`, 'Stop it first.');
}

/** Deletes a cluster that was never completely formatted. No node has run there, so no write is lost. */
export function wipeUnfinished(directory: string): void {
  if (readCluster(directory)?.formatted === false) wipe(directory);
}

/** What a start will do, decided before anything is written. */
export type Plan = { readonly type: 'format' } | { readonly type: 'start'; readonly cluster: DevCluster };

export function planStart(directory: string, wantedNodes: number | undefined): Plan {
  const cluster = readCluster(directory);
  const present = nodesIn(directory);
  if (cluster === null) {
    if (present.length > 0) throw nodesOfOthers(directory);
    const foreign = foreignEntries(directory);
    if (foreign.length === 0) return { type: 'format' };
    throw fail(
      'DataDirectoryForeign',
      `${directory} is not empty and does not contain a dev cluster: ${foreign.slice(0, 5).join(', ')}.`,
      'Choose another --data-dir.',
    );
  }
  if (!cluster.formatted) return { type: 'format' };
  if (wantedNodes !== undefined && wantedNodes !== cluster.nodes) {
    throw fail(
      'WrongNodeCount',
      `The cluster in ${directory} has ${nodesText(cluster.nodes)}, not ${wantedNodes}.`,
      `Start it without --nodes, or choose another --data-dir for a cluster of ${wantedNodes}.`,
    );
  }
  requireEveryNode(directory, cluster);
  return { type: 'start', cluster };
}

/**
 * Throws if any node's data is missing. Such a node must not be formatted again, because it would vote without the ops
 * that it has acknowledged.
 */
function requireEveryNode(directory: string, cluster: DevCluster): void {
  for (let replica = 0; replica < cluster.nodes; replica++) {
    const superblock = join(directory, `node-${replica}`, 'superblock');
    if (existsSync(superblock)) continue;
    if (cluster.nodes === 1) {
      throw fail(
        'NodeDirectoryMissing',
        `The data of the only node is missing: there is no ${superblock}.`,
        'Put the directory back or restore a backup. To start over without the data: kimberlite dev --nodes 1 --fresh.',
      );
    }
    const address = `127.0.0.1:${cluster.basePort + ((replica + 1) % cluster.nodes)}`;
    const credentials = `--ca ${join(directory, fileNames.ca)} --token-file ${join(directory, fileNames.adminToken)}`;
    const connection = cluster.secure === true ? `wss://${address} ${credentials}` : `ws://${address}`;
    throw fail(
      'NodeDirectoryMissing',
      `The data of node ${replica} is missing: there is no ${superblock}.`,
      'It will not be reformatted, because an empty node could undo acknowledged writes. Put the directory\n' +
        `back. If it is permanently lost, start the other nodes with \`kimberlite start --config ${directory}/node-N.json\`, then run\n` +
        `\`kimberlite recover --config ${directory}/node-${replica}.json --endpoints ${connection} --old-machine-is-gone\`.\n` +
        'To start over without any of the data: kimberlite dev --fresh.',
    );
  }
}

/**
 * The application that a dev cluster runs. `machine` and `functions` are absolute paths of modules, and at most one of
 * them is set.
 */
export interface DevModules {
  readonly machine?: string | undefined;
  readonly functions?: string | undefined;
  /** The directory of the built site. */
  readonly site?: string | undefined;
  /** The tenant that gets the tables of `functions`. Without it, the application creates its own tenants. */
  readonly tenantId?: number | undefined;
}

/** A development node's configuration, with the same keys that an operator would write. */
export function nodeConfig(
  cluster: DevCluster,
  node: DevNode,
  all: readonly DevNode[],
  { machine, functions, site, tenantId }: DevModules = {},
): Readonly<Record<string, unknown>> {
  return {
    clusterId: cluster.clusterId,
    replica: node.replica,
    dataDir: node.dataDir,
    client: `127.0.0.1:${node.client}`,
    peer: `127.0.0.1:${node.peer}`,
    admin: `127.0.0.1:${node.admin}`,
    replicas: all.map(({ peer }) => `127.0.0.1:${peer}`),
    ...(machine !== undefined && { machine }),
    ...(functions !== undefined && { functions }),
    ...(site !== undefined && { site }),
    ...(tenantId !== undefined && { publicTenants: [tenantId] }),
    ...(cluster.secure === true && securityKeys(node.replica)),
    ...(cluster.secure === true && functions !== undefined && { authSigningKey: fileNames.signingKey }),
  };
}

export function writeConfigs(cluster: DevCluster, nodes: readonly DevNode[], modules?: DevModules): void {
  for (const node of nodes) {
    writeFileSync(node.configFile, `${JSON.stringify(nodeConfig(cluster, node, nodes, modules), null, 2)}\n`);
  }
}

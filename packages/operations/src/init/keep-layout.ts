import { posix } from 'node:path';
import { formatAddress } from '@kimberlite/node';
import type { ClusterPlan } from './cluster-files.ts';
import { basePortDefault, dataDirDefault } from './defaults.ts';
import { addressValues, type ConfigValues } from './node-config.ts';
import type { OldNode } from './old-cluster.ts';

/** What the command line says about the layout. It takes precedence over the old cluster's. */
interface LayoutFlags {
  readonly hosts: readonly string[];
  readonly basePort?: number;
  readonly dataDir?: string | undefined;
  readonly zones?: readonly string[];
}

type Layout = Pick<ClusterPlan, 'basePort' | 'dataDir' | 'zones' | 'nodes'>;
type Warn = (text: string) => void;

export const peerOf = ({ config }: OldNode): OldNode['config']['peer'] =>
  config.replicas[config.replica] ?? config.peer;

/** The old node on each host, or null unless every host had one. */
function nodesOn(hosts: readonly string[], old: readonly OldNode[]): readonly OldNode[] | null {
  const left = [...old];
  const found = hosts.flatMap((host) => {
    const index = left.findIndex((node) => peerOf(node).host === host);
    return index < 0 ? [] : left.splice(index, 1);
  });
  return found.length === hosts.length ? found : null;
}

/**
 * An old node's addresses as configuration keys. A key that the file leaves out keeps the value that it had by default.
 */
function addressesOf({ config, values }: OldNode): ConfigValues {
  const advertised = (key: string, scheme: string, port: number): string =>
    String(values[key] ?? `${scheme}://${formatAddress({ host: peerOf({ config, values }).host, port })}`);
  return {
    client: formatAddress(config.client),
    peer: formatAddress(config.peer),
    admin: formatAddress(config.admin),
    // The new cluster has TLS even if the old one had none.
    advertisedClient: advertised('advertisedClient', 'wss', config.client.port).replace(/^ws:/, 'wss:'),
    advertisedAdmin: advertised('advertisedAdmin', 'https', config.admin.port).replace(/^http:/, 'https:'),
  };
}

const ownValues = (flags: LayoutFlags, nodes: readonly OldNode[]): readonly ConfigValues[] =>
  nodes.map((node) => ({
    ...(flags.basePort === undefined && {
      replicas: nodes.map((each) => formatAddress(peerOf(each))),
      ...addressesOf(node),
    }),
    ...(flags.dataDir === undefined && node.values['dataDir'] !== undefined && { dataDir: node.values['dataDir'] }),
  }));

/** Infers the values of `--base-port` and `--data-dir` from the old cluster's first node. */
function patternOf([first]: readonly OldNode[]): Pick<Layout, 'basePort' | 'dataDir'> {
  if (first === undefined) return { basePort: basePortDefault, dataDir: dataDirDefault };
  const { client, replica } = first.config;
  const path = String(first.values['dataDir'] ?? dataDirDefault);
  const dataDir = posix.basename(path) === `node-${replica}` ? posix.dirname(path) : path;
  return { basePort: client.port - replica, dataDir };
}

/**
 * Warns of the old nodes' custom addresses and data directories, which a restore onto different hosts does not keep.
 */
function warnOfChanges(flags: LayoutFlags, old: readonly OldNode[], warn: Warn): void {
  const { basePort, dataDir } = patternOf(old);
  const hasOwnAddresses = old.some((node) => {
    const usual = addressValues(peerOf(node).host, basePort, node.config.replica);
    return Object.entries(usual).some(([key, value]) => addressesOf(node)[key] !== value);
  });
  const hasOwnDirectory = old.some(
    ({ config, values }) => values['dataDir'] !== posix.join(dataDir, `node-${config.replica}`),
  );
  if (flags.basePort === undefined && hasOwnAddresses)
    warn(`the old nodes' own addresses are not kept on other hosts. The ports start at ${basePort}; see --base-port.`);
  if (flags.dataDir === undefined && hasOwnDirectory)
    warn(`the old nodes' own data directories are not kept on other hosts. They are in ${dataDir}; see --data-dir.`);
}

/**
 * The layout of a restored cluster. If it runs on the old hosts, each node keeps its addresses, data directory and
 * zone. On different hosts, the nodes keep the base port and the parent of the data directories.
 */
export function layoutOf(flags: LayoutFlags, old: readonly OldNode[], warn: Warn): Layout {
  const same = nodesOn(flags.hosts, old);
  if (same === null) warnOfChanges(flags, old, warn);
  const known = flags.hosts.flatMap(
    (host, replica) => (same?.[replica] ?? old.find((node) => peerOf(node).host === host))?.config.zone ?? [],
  );
  const zones = flags.zones ?? (known.length === flags.hosts.length ? known : undefined);
  if (zones === undefined && old.some(({ config }) => config.zone !== undefined))
    warn('the new nodes have no zones, because not every host had one in the old cluster. Name them with --zones.');
  const pattern = patternOf(old);
  return {
    basePort: flags.basePort ?? pattern.basePort,
    dataDir: flags.dataDir ?? pattern.dataDir,
    ...(zones && { zones }),
    ...(same && { nodes: ownValues(flags, same) }),
  };
}

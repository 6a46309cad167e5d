import { posix } from 'node:path';
import { generateSigningKey, type SigningKeyPair } from '@kimberlite/auth';
import { certificateDaysDefault, createAuthority, dayMs } from '@kimberlite/auth/certificates';
import { formatAddress, type NodeConfig } from '@kimberlite/node';
import { namesOfConfig } from '../directory/certificate-names.ts';
import {
  adminTokenFile,
  certificateFiles,
  issueNodeCertificate,
  loopbackHosts,
  newAuthorityName,
  securityKeys,
  signingKeyFiles,
} from '../directory/credential-files.ts';
import type { NewFile } from '../directory/new-files.ts';
import type { Authority } from '../directory/read-keys.ts';
import { portsOf } from './defaults.ts';
import { addressValues, type ConfigValues, nodeConfigFile } from './node-config.ts';

export interface ClusterPlan {
  readonly clusterId: string;
  /** The host of each replica. */
  readonly hosts: readonly string[];
  readonly basePort: number;
  /** The parent of each node's data directory, on the node's host. */
  readonly dataDir: string;
  readonly extraHosts?: readonly string[];
  readonly allowedOrigins?: readonly string[];
  /** The zone of each replica. */
  readonly zones?: readonly string[];
  /** Further keys of every node. */
  readonly settings?: ConfigValues;
  /** By replica: values in place of those that `basePort` and `dataDir` give. */
  readonly nodes?: readonly ConfigValues[];
  /** By replica: keys that take precedence over all others. */
  readonly ownSettings?: readonly ConfigValues[];
  /** Copies of the operator's own files, such as certificates, that the nodes' settings name. */
  readonly copies?: readonly NewFile[];
}

/** The keys of an earlier cluster that a new one keeps. */
export interface ClusterKeys {
  readonly authority: Authority;
  /** The contents of the CA file, which may list several CAs. */
  readonly trusted: string;
  readonly signingKey: SigningKeyPair;
}

type Port = keyof ReturnType<typeof portsOf>;

const addressesOf = ({ hosts, basePort }: ClusterPlan, port: Port): readonly string[] =>
  hosts.map((host, replica) => formatAddress({ host, port: portsOf(basePort, replica)[port] }));

export const clientEndpoints = (plan: ClusterPlan): readonly string[] =>
  addressesOf(plan, 'client').map((address, n) => String(plan.nodes?.[n]?.['advertisedClient'] ?? `wss://${address}`));

export const dataDirOf = ({ nodes, dataDir }: ClusterPlan, replica: number): string =>
  String(nodes?.[replica]?.['dataDir'] ?? posix.join(dataDir, `node-${replica}`));

/** The name of the certificate that a node is issued, for `certificateFiles`. */
export const issuedPair = ({ ownSettings }: ClusterPlan, replica: number): string =>
  posix.basename(String(ownSettings?.[replica]?.['tlsPeerCert'] ?? `node-${replica}`), '.pem');

function configValues(plan: ClusterPlan, replica: number): ConfigValues {
  const [host = '', zone] = [plan.hosts[replica], plan.zones?.[replica]];
  const { clusterId, extraHosts, allowedOrigins } = plan;
  const dashboards = addressesOf(plan, 'admin').map(
    (admin, n) => new URL(String(plan.nodes?.[n]?.['advertisedAdmin'] ?? `https://${admin}`)).origin,
  );
  return {
    clusterId,
    replica: String(replica),
    dataDir: dataDirOf(plan, replica),
    replicas: addressesOf(plan, 'peer'),
    ...addressValues(host, plan.basePort, replica),
    ...plan.nodes?.[replica],
    ...(zone !== undefined && { zone }),
    ...(extraHosts && { allowedHosts: extraHosts }),
    // Setting `allowedOrigins` replaces its default, the dashboards' origins, so add those back.
    ...(allowedOrigins && { allowedOrigins: [...new Set([...allowedOrigins, ...dashboards])] }),
    ...securityKeys(replica),
    ...plan.settings,
    ...plan.ownSettings?.[replica],
  };
}

const configOf = (plan: ClusterPlan, replica: number): ReturnType<typeof nodeConfigFile> =>
  nodeConfigFile(configValues(plan, replica), plan.hosts[replica] ?? '');

/**
 * One node's validated configuration. Do not use its paths: they should be relative to the configuration file, which
 * does not exist yet.
 */
export const nodeConfig = (plan: ClusterPlan, replica: number): NodeConfig => configOf(plan, replica).config;

async function newKeys(): Promise<ClusterKeys> {
  const pair = await createAuthority({ name: newAuthorityName() });
  const authority = { ...pair, expiresAtMs: Number.POSITIVE_INFINITY, intermediates: '' };
  return { authority, trusted: pair.cert, signingKey: generateSigningKey() };
}

/** Generates everything that `init` writes. The configurations come last, so that one never exists without its keys. */
export async function clusterFiles(plan: ClusterPlan, kept?: ClusterKeys): Promise<readonly NewFile[]> {
  const { clusterId: cluster, extraHosts = [] } = plan;
  const configs = plan.hosts.map((_, replica) => configOf(plan, replica).file);
  const { authority, trusted, signingKey } = kept ?? (await newKeys());
  const days = Math.min(certificateDaysDefault, (authority.expiresAtMs - Date.now()) / dayMs);
  const certificates = await Promise.all(
    plan.hosts.map(async (host, replica) => {
      const { hosts: configured, uris } = namesOfConfig(nodeConfig(plan, replica));
      const hosts = [...new Set([host, ...extraHosts, ...loopbackHosts, ...(plan.ownSettings ? configured : [])])];
      const { cert, key } = await issueNodeCertificate({ authority, cluster, hosts, uris, days });
      return { cert: cert + authority.intermediates, key };
    }),
  );
  return [
    ...certificateFiles('ca', { cert: trusted, key: authority.key }),
    ...signingKeyFiles(signingKey),
    await adminTokenFile(signingKey.privateKey, cluster),
    ...certificates.flatMap((pair, replica) => certificateFiles(issuedPair(plan, replica), pair)),
    ...(plan.copies ?? []),
    ...configs,
  ];
}

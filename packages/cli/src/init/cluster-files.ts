import { isIP } from 'node:net';
import { posix } from 'node:path';
import { generateSigningKey, type SigningKeyPair } from '@kimberlite/auth';
import { certificateDaysDefault, createAuthority, dayMs } from '@kimberlite/auth/certificates';
import { checkConfig, explainProblems, formatAddress, isLoopback, type NodeConfig } from '@kimberlite/node';
import { UsageFailure } from '@kimberlite/tooling';
import { portsOf } from '../dev/layout.ts';
import {
  adminTokenFile,
  certificateFiles,
  issueNodeCertificate,
  loopbackHosts,
  newAuthorityName,
  securityKeys,
  signingKeyFiles,
} from '../security/credential-files.ts';
import type { NewFile } from '../security/new-files.ts';
import type { Authority } from '../security/read-keys.ts';

export interface ClusterPlan {
  readonly clusterId: string;
  /** By replica. */
  readonly hosts: readonly string[];
  readonly basePort: number;
  /** The parent of each node's data directory, on the node's host. */
  readonly dataDir: string;
  readonly extraHosts?: readonly string[];
  readonly allowedOrigins?: readonly string[];
  /** By replica. */
  readonly zones?: readonly string[];
  /** Further keys of every node. */
  readonly settings?: ConfigValues;
}

/** The keys of an earlier cluster that a new one keeps. */
export interface ClusterKeys {
  readonly authority: Authority;
  /** The contents of the CA file, which may list several CAs. */
  readonly trusted: string;
  readonly signingKey: SigningKeyPair;
}

type Port = keyof ReturnType<typeof portsOf>;
export type ConfigValues = Record<string, string | readonly string[]>;

const addressesOf = ({ hosts, basePort }: ClusterPlan, port: Port): readonly string[] =>
  hosts.map((host, replica) => formatAddress({ host, port: portsOf(basePort, replica)[port] }));

export const clientEndpoints = (plan: ClusterPlan): readonly string[] =>
  addressesOf(plan, 'client').map((address) => `wss://${address}`);

function configValues(plan: ClusterPlan, replica: number): ConfigValues {
  const [host = '', zone] = [plan.hosts[replica], plan.zones?.[replica]];
  const { clusterId, extraHosts, allowedOrigins } = plan;
  const address = (at: string, port: Port): string =>
    formatAddress({ host: at, port: portsOf(plan.basePort, replica)[port] });
  // On the host itself, its name often resolves to loopback or to an address outside a NAT.
  const listenHost = isIP(host) !== 0 || isLoopback(host) ? host : '0.0.0.0';
  const dashboards = addressesOf(plan, 'admin').map((admin) => new URL(`https://${admin}`).origin);
  return {
    clusterId,
    replica: String(replica),
    dataDir: posix.join(plan.dataDir, `node-${replica}`),
    replicas: addressesOf(plan, 'peer'),
    client: address(listenHost, 'client'),
    peer: address(listenHost, 'peer'),
    admin: address(listenHost, 'admin'),
    advertisedClient: `wss://${address(host, 'client')}`,
    advertisedAdmin: `https://${address(host, 'admin')}`,
    ...(zone !== undefined && { zone }),
    ...(extraHosts && { allowedHosts: extraHosts }),
    // The key replaces its default, which is the dashboards.
    ...(allowedOrigins && { allowedOrigins: [...new Set([...allowedOrigins, ...dashboards])] }),
    ...securityKeys(replica),
    ...plan.settings,
  };
}

const yamlValue = (value: string | readonly string[]): string => {
  if (typeof value !== 'string') return value.map((item) => `\n  -${yamlValue(item)}`).join('');
  return ` ${/^[\w/]([\w./:-]*\w)?$/.test(value) ? value : JSON.stringify(value)}`;
};

/** One node's validated configuration. Its paths are not meaningful, because no file anchors them. */
export function nodeConfig(plan: ClusterPlan, replica: number): NodeConfig {
  const checked = checkConfig(configValues(plan, replica));
  if (checked.ok) return checked.value.config;
  throw new UsageFailure(`The options give an invalid configuration:\n${explainProblems(checked.error)}`);
}

function configFile(plan: ClusterPlan, host: string, replica: number): NewFile {
  const values = configValues(plan, replica);
  const { peerSecret } = nodeConfig(plan, replica);
  const header = `# Node ${replica}, on ${host}. Paths are relative to this file. \`kimberlite start --help\` lists all keys.\n`;
  const lines = Object.entries(values).map(([key, value]) => `${key}:${yamlValue(value)}\n`);
  return { name: `node-${replica}.yaml`, text: header + lines.join(''), isSecret: peerSecret !== null };
}

async function newKeys(): Promise<ClusterKeys> {
  const pair = await createAuthority({ name: newAuthorityName() });
  const authority = { ...pair, expiresAtMs: Number.POSITIVE_INFINITY, intermediates: '' };
  return { authority, trusted: pair.cert, signingKey: generateSigningKey() };
}

/** Generates everything that `init` writes. The configurations come last, so that one never exists without its keys. */
export async function clusterFiles(plan: ClusterPlan, kept?: ClusterKeys): Promise<readonly NewFile[]> {
  const { clusterId: cluster, extraHosts = [] } = plan;
  const configs = plan.hosts.map((host, replica) => configFile(plan, host, replica));
  const { authority, trusted, signingKey } = kept ?? (await newKeys());
  const days = Math.min(certificateDaysDefault, (authority.expiresAtMs - Date.now()) / dayMs);
  const certificates = await Promise.all(
    plan.hosts.map(async (host) => {
      const hosts = [host, ...extraHosts, ...loopbackHosts];
      const { cert, key } = await issueNodeCertificate({ authority, cluster, hosts, days });
      return { cert: cert + authority.intermediates, key };
    }),
  );
  return [
    ...certificateFiles('ca', { cert: trusted, key: authority.key }),
    ...signingKeyFiles(signingKey),
    await adminTokenFile(signingKey.privateKey, cluster),
    ...certificates.flatMap((pair, replica) => certificateFiles(`node-${replica}`, pair)),
    ...configs,
  ];
}

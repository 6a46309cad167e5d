import { isIP } from 'node:net';
import { posix } from 'node:path';
import { generateSigningKey } from '@kimberlite/auth';
import { createAuthority, issueCertificate } from '@kimberlite/auth/certificates';
import { checkConfig, explainProblems, formatAddress, isLoopback } from '@kimberlite/node';
import { UsageFailure } from '@kimberlite/tooling';
import { portsOf } from '../dev/layout.ts';
import {
  adminTokenFile,
  certificateFiles,
  loopbackHosts,
  newAuthorityName,
  securityKeys,
  signingKeyFiles,
} from '../security/credential-files.ts';
import type { NewFile } from '../security/new-files.ts';

export interface ClusterPlan {
  readonly clusterId: string;
  /** By replica. */
  readonly hosts: readonly string[];
  readonly basePort: number;
  /** The parent of each node's data directory, on the node's host. */
  readonly dataDir: string;
  readonly extraHosts?: readonly string[];
  readonly allowedOrigins?: readonly string[];
}

type Port = keyof ReturnType<typeof portsOf>;
type ConfigValues = Record<string, string | readonly string[]>;

const addressesOf = ({ hosts, basePort }: ClusterPlan, port: Port): readonly string[] =>
  hosts.map((host, replica) => formatAddress({ host, port: portsOf(basePort, replica)[port] }));

export const clientEndpoints = (plan: ClusterPlan): readonly string[] =>
  addressesOf(plan, 'client').map((address) => `wss://${address}`);

function configValues(plan: ClusterPlan, host: string, replica: number): ConfigValues {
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
    ...(extraHosts && { allowedHosts: extraHosts }),
    // The key replaces its default, which is the dashboards.
    ...(allowedOrigins && { allowedOrigins: [...allowedOrigins, ...dashboards] }),
    ...securityKeys(replica),
  };
}

const yamlValue = (value: string | readonly string[]): string => {
  if (typeof value !== 'string') return value.map((item) => `\n  -${yamlValue(item)}`).join('');
  return ` ${/^[\w/]([\w./:-]*\w)?$/.test(value) ? value : JSON.stringify(value)}`;
};

function configFile(plan: ClusterPlan, host: string, replica: number): NewFile {
  const values = configValues(plan, host, replica);
  const checked = checkConfig(values);
  if (!checked.ok)
    throw new UsageFailure(`The options give an invalid configuration:\n${explainProblems(checked.error)}`);
  const header = `# Node ${replica}, on ${host}. Paths are relative to this file. \`kimberlite start --help\` lists all keys.\n`;
  const lines = Object.entries(values).map(([key, value]) => `${key}:${yamlValue(value)}\n`);
  return { name: `node-${replica}.yaml`, text: header + lines.join(''), isSecret: false };
}

/** Generates everything that `init` writes. The configurations come last, so that one never exists without its keys. */
export async function clusterFiles(plan: ClusterPlan): Promise<readonly NewFile[]> {
  const { clusterId: cluster, extraHosts = [] } = plan;
  const configs = plan.hosts.map((host, replica) => configFile(plan, host, replica));
  const authority = await createAuthority({ name: newAuthorityName() });
  const signingKey = generateSigningKey();
  const certificates = await Promise.all(
    plan.hosts.map((host) => issueCertificate({ authority, cluster, hosts: [host, ...extraHosts, ...loopbackHosts] })),
  );
  return [
    ...certificateFiles('ca', authority),
    ...signingKeyFiles(signingKey),
    await adminTokenFile(signingKey.privateKey, cluster),
    ...certificates.flatMap((pair, replica) => certificateFiles(`node-${replica}`, pair)),
    ...configs,
  ];
}

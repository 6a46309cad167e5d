import { join } from 'node:path';
import { certificateDaysDefault } from '@kimberlite/auth/certificates';
import { isLoopback } from '@kimberlite/node';
import {
  adminTokenDays,
  clientEndpoints,
  type ClusterPlan,
  exportLines,
  fileNames,
  issuedPair,
  shellWord,
} from '@kimberlite/operations';

const signsOnNodes = ({ settings }: ClusterPlan): boolean => settings?.['authSigningKey'] === fileNames.signingKey;

/** The files that one node's host needs. */
export const filesOfNode = (plan: ClusterPlan, replica: number): readonly string[] => [
  `node-${replica}.yaml`,
  `${issuedPair(plan, replica)}.pem`,
  `${issuedPair(plan, replica)}-key.pem`,
  fileNames.ca,
  fileNames.authKeys,
  ...(signsOnNodes(plan) ? [fileNames.signingKey] : []),
  ...(plan.copies ?? [])
    .map(({ name }) => name)
    .filter((name) => Object.values(plan.ownSettings?.[replica] ?? {}).includes(name)),
];

function startLines({ hosts }: ClusterPlan, directory: string, isRestored: boolean): readonly string[] {
  const isLocal = hosts.every(isLoopback);
  const commands = (verb: string): readonly string[] =>
    hosts.map(
      (_, replica) =>
        `  kimberlite ${verb} --config ${shellWord(join(isLocal ? directory : '', `node-${replica}.yaml`))}`,
    );
  return [
    ...(isRestored ? [] : [`Format each node once${isLocal ? '' : ', on its machine'}:`, ...commands('format'), '']),
    `Start each node${isLocal ? ' in its own terminal' : ''}${isRestored ? ', without formatting it' : ''}:`,
    ...commands('start'),
  ];
}

const migrationLines = [
  'If this cluster already has data, keep its configuration files and do not format it.',
  'Add the tls and auth keys to them in stages, as docs/operations/security.md describes.',
  'Otherwise run `kimberlite format` and `kimberlite start` with each node-N.yaml.',
];

/**
 * Whether the cluster already has data, which decides the next steps to print. `may-exist` applies if the operator
 * supplied the cluster id, which may be that of an existing cluster.
 */
export type ClusterData =
  { readonly type: 'none' | 'may-exist' } | { readonly type: 'restored'; readonly dataLines: readonly string[] };

/** What `init` and `restore --hosts` print. */
export function nextSteps(plan: ClusterPlan, directory: string, data: ClusterData): readonly string[] {
  const { hosts, clusterId } = plan;
  const width = Math.max(...hosts.map((host) => host.length));
  const isPublic = plan.ownSettings?.some((values) => 'tlsPeerCert' in values) === true;
  const signingKey = shellWord(join(directory, fileNames.signingKey));
  return [
    `Wrote the files for cluster ${clusterId} to ${directory}.`,
    '',
    'Each node needs these files in one directory on its machine:',
    ...hosts.map((host, replica) => `  ${host.padEnd(width)}  ${filesOfNode(plan, replica).join(' ')}`),
    ...(data.type === 'restored' ? data.dataLines : []),
    '',
    `Keep these secret, and${signsOnNodes(plan) ? ' all but the signing key' : ''} off the nodes:`,
    `  ${fileNames.caKey}       renews the node certificates, which last ${certificateDaysDefault} days (kimberlite cert create)`,
    `  ${fileNames.signingKey}  signs tokens (kimberlite token create)`,
    `  ${fileNames.adminToken}      administers the cluster for ${adminTokenDays} days`,
    '',
    ...(data.type === 'may-exist' ? migrationLines : startLines(plan, directory, data.type === 'restored')),
    '',
    'Connect:',
    ...exportLines(directory, clientEndpoints(plan), isPublic),
    '  kimberlite status',
    '',
    ...(plan.settings?.['deploys'] === 'allow'
      ? ["Deploy from the application's directory:", `  kimberlite deploy --cluster ${shellWord(directory)}`, '']
      : []),
    `Give each application ${isPublic ? '' : `${fileNames.ca} and `}its own token:`,
    `  kimberlite token create --key ${signingKey} --role write --tenant 1 --subject app --ttl 30d`,
  ];
}

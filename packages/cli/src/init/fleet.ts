import {
  ClusterDirectory,
  type ClusterKeys,
  type ConfigValues,
  readOldCluster,
  rotationFiles,
} from '@kimberlite/operations';
import { fail, UsageFailure } from '@kimberlite/tooling';

export const fleetDirectory = (path: string): ClusterDirectory =>
  new ClusterDirectory(path, 'Give --fleet the directory that `kimberlite init` wrote for a cluster of the fleet.');

/**
 * Reads the keys and authentication settings that a new cluster copies from an existing one. Clusters that share them
 * form a fleet, and accept the same clients.
 */
export function readFleet(path: string, clusterId: string): { keys: ClusterKeys; settings: ConfigValues } {
  const directory = fleetDirectory(path);
  // Require a different cluster id. The clusters share a CA, so only the id in a certificate keeps a node from being
  // accepted as the other cluster's peer.
  if (directory.clusterId === clusterId)
    throw new UsageFailure(`--cluster-id is that of ${path}. Each cluster of a fleet needs its own.`);
  const kind = (['ca', 'signing-key'] as const).find((each) => directory.has(rotationFiles(each).folder));
  if (kind !== undefined)
    throw fail('NodesNotReady', `A rotation is under way in ${path}.`, `Finish it with \`kimberlite rotate ${kind}\`.`);
  const { keys, settings } = readOldCluster(path);
  // Do not copy `authMode`. It can make tokens optional while existing clients are migrated, and a new cluster has no
  // such clients.
  const shared = Object.entries(settings).filter(([key]) => key.startsWith('auth') && key !== 'authMode');
  return { keys, settings: Object.fromEntries(shared) };
}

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

/** What a new cluster takes from another of its fleet, so that both accept the same clients. */
export function readFleet(path: string, clusterId: string): { keys: ClusterKeys; settings: ConfigValues } {
  const directory = fleetDirectory(path);
  // With one CA, only the id in their certificates keeps the clusters' peers apart.
  if (directory.clusterId === clusterId)
    throw new UsageFailure(`--cluster-id is that of ${path}. Each cluster of a fleet needs its own.`);
  const kind = (['ca', 'signing-key'] as const).find((each) => directory.has(rotationFiles(each).folder));
  if (kind !== undefined)
    throw fail('NodesNotReady', `A rotation is under way in ${path}.`, `Finish it with \`kimberlite rotate ${kind}\`.`);
  const { keys, settings } = readOldCluster(path);
  // A new cluster has no clients to migrate, so it always requires tokens.
  const shared = Object.entries(settings).filter(([key]) => key.startsWith('auth') && key !== 'authMode');
  return { keys, settings: Object.fromEntries(shared) };
}

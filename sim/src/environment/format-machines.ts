import { assert, crc32, type ClusterId } from '@kimberlite/base';
import { formatLog, type Geometry } from '@kimberlite/log';
import {
  type DurableState,
  encodeDurableState,
  initialDurableState,
  joiningDurableState,
  type Membership,
  replacedDurableState,
} from '@kimberlite/vsr';
import { simHeaderSlots } from '../checkers/durable-bytes.ts';
import type { Cluster } from './cluster.ts';

// Formats empty directories as `kimberlite format`, `kimberlite recover` and adding a member do.

export const simCluster = '51000000000000000000000000000051' as ClusterId;
export const secondCluster = '52000000000000000000000000000052' as ClusterId;

/** The delay before a failed format is retried. */
const formatAgainUs = 300_000;

/** The smallest files that the log allows, so that runs fill them. */
export const geometry: Geometry = { segmentBytes: 1_228_800, headerSlots: simHeaderSlots };

/** Formats every directory of a new cluster, then calls `done`. */
export function formatAll(cluster: Cluster, done: () => void): void {
  const { machines, hasher, checkpointInterval } = cluster;
  const superblock = encodeDurableState(initialDurableState(checkpointInterval));
  let waiting = machines.length;
  for (const { disk, replica } of machines) {
    formatLog({ disk, hasher, crc32, cluster: cluster.id, replica, superblock, geometry }, (result) => {
      if (!result.ok) return cluster.fail('fatal', `replica ${replica} cannot be formatted: ${result.error.message}`);
      waiting -= 1;
      if (waiting === 0) done();
    });
  }
}

/** Formats the replacement of a lost machine. `fenced` is the primary's answer to the replacement request. */
export function formatReplacement(
  cluster: Cluster,
  index: number,
  fenced: { readonly view: number; readonly incarnation: number; readonly membership: Membership | null },
  done: () => void,
): void {
  const { checkpointInterval } = cluster;
  cluster.incarnations[index] = fenced.incarnation;
  formatEmpty(cluster, index, replacedDurableState({ ...fenced, replica: index, checkpointInterval }), () => {
    cluster.lost.delete(index);
    done();
  });
}

/** Formats a machine for an added replica. Any earlier machine with that number is wiped. */
export function formatJoining(cluster: Cluster, index: number, membership: Membership, done: () => void): void {
  const { checkpointInterval } = cluster;
  const machine = cluster.machineFor(index);
  machine.storage.nextCrashKeeps = 'nothing';
  cluster.crash(index);
  machine.disk.wipe();
  cluster.gone.add(index);
  cluster.releases.installToJoin(index);
  cluster.incarnations[index] = membership.group.incarnations[index] ?? 0;
  formatEmpty(cluster, index, joiningDurableState({ membership, replica: index, checkpointInterval }), () => {
    cluster.gone.delete(index);
    cluster.lost.delete(index);
    done();
  });
}

function formatEmpty(cluster: Cluster, index: number, durable: DurableState, done: () => void): void {
  const machine = cluster.machines[index];
  assert(machine !== undefined && machine.power === 'off', 'the new machine does not run yet');
  machine.logHistory = undefined;
  const { disk, replica } = machine;
  const superblock = encodeDurableState(durable);
  formatLog({ disk, hasher: cluster.hasher, crc32, cluster: cluster.id, replica, superblock, geometry }, (result) => {
    if (result.ok) return done();
    // Wipe the disk and format it again, as an operator would. Formatting can fail because the new disk has faults too.
    disk.wipe();
    cluster.scheduler.after(formatAgainUs, () => formatEmpty(cluster, index, durable, done));
  });
}

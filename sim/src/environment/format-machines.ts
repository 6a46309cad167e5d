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

// What `kimberlite format`, `recover` and the adding of a member leave in an empty directory.

export const simCluster = '51000000000000000000000000000051' as ClusterId;

/** Until a directory that could not be formatted is tried again. */
const formatAgainUs = 300_000;

/** The smallest files the log allows, so that runs reach their ends. */
const geometry: Geometry = { segmentBytes: 1_228_800, headerSlots: simHeaderSlots };

/** Formats every directory of a new cluster; `done` when all are. */
export function formatAll(cluster: Cluster, done: () => void): void {
  const { machines, hasher, checkpointInterval } = cluster;
  const superblock = encodeDurableState(initialDurableState(checkpointInterval));
  let waiting = machines.length;
  for (const { disk, replica } of machines) {
    formatLog({ disk, hasher, crc32, cluster: simCluster, replica, superblock, geometry }, (result) => {
      if (!result.ok) return cluster.fail('fatal', `replica ${replica} cannot be formatted: ${result.error.message}`);
      waiting -= 1;
      if (waiting === 0) done();
    });
  }
}

/** An empty directory for a replica whose machine was lost; the answer of the primary says what it may know. */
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

/** A new machine for a replica that was added; the one that had its number before is not needed any more. */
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
  const { disk, replica } = machine;
  const superblock = encodeDurableState(durable);
  formatLog({ disk, hasher: cluster.hasher, crc32, cluster: simCluster, replica, superblock, geometry }, (result) => {
    if (result.ok) return done();
    // The new machine's disk may have its faults too: an operator begins again.
    disk.wipe();
    cluster.scheduler.after(formatAgainUs, () => formatEmpty(cluster, index, durable, done));
  });
}

import { isDurableAt } from '../log/entries.ts';
import type { Replica } from '../replica.ts';

/**
 * Whether everything up to the start of the epoch is durable locally. The replica sends no ack until then. The epoch's
 * first commit thus proves that a quorum of the new group has all earlier ops, so former members can stop.
 */
export function hasEpochPrefix<S>(r: Replica<S>): boolean {
  const { members, boundary } = r;
  if (members.wholeEpoch === r.group.epoch) return true;
  if (boundary === null || r.stateSync.syncing !== null || r.durable.replaced) return false;
  // Check only the ops after the newest intact checkpoint, even if it is still loading. The log below it may be
  // permanently damaged.
  const whole = r.durable.checkpoints.find(({ checksum }) => !r.checkpointing.damaged.has(checksum))?.header.op ?? 0;
  if (whole < boundary.op) {
    if (!r.execution.stateLoaded || r.applied < boundary.op) return false;
    const low = Math.max(r.wal.low, whole);
    for (let op: number = boundary.op; op > low; op--) if (!isDurableAt(r, op)) return false;
  }
  members.wholeEpoch = r.group.epoch;
  return true;
}

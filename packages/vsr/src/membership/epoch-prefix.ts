import { isDurableAt } from '../log/entries.ts';
import type { Replica } from '../replica.ts';

/**
 * Everything up to the beginning of the epoch is durable here. Until then no ack leaves: so a first commit of the
 * epoch says that a quorum of the new group has it all, and that those who left are not needed any more.
 */
export function hasEpochPrefix<S>(r: Replica<S>): boolean {
  const { members, boundary } = r;
  if (members.wholeEpoch === r.group.epoch) return true;
  if (boundary === null || r.stateSync.syncing !== null || r.durable.replaced) return false;
  // A checkpoint has what lies below it, also while it is still being read; and the log there may be damaged for good.
  const whole = r.durable.checkpoints.find(({ checksum }) => !r.checkpointing.damaged.has(checksum))?.header.op ?? 0;
  if (whole < boundary.op) {
    if (!r.execution.stateLoaded || r.applied < boundary.op) return false;
    const low = Math.max(r.wal.low, whole);
    for (let op: number = boundary.op; op > low; op--) if (!isDurableAt(r, op)) return false;
  }
  members.wholeEpoch = r.group.epoch;
  return true;
}

import { checkpointIntervalBytes, isInForce, type PrepareHeader } from '@kimberlite/base';
import type { Replica } from '../replica.ts';

// Decides when a regular checkpoint is due. A checkpoint writes the whole state, so a larger state gets a longer interval,
// which keeps the cost per op constant. Every input is replicated, so all replicas choose the same ops.

/** Bytes of state per byte of log in an interval. Replaying a byte takes longer than loading one. */
const stateBytesPerLogByte = 2;
/** The interval grows to at most this many ops, because a restart holds the header of every op that it replays. */
const scaledOpsMax = 262_144;

/** How many times longer than its minimum the interval is. */
function intervalScale<S>(r: Replica<S>): number {
  if (!isInForce('scaled-checkpoints', r.versions.inForce)) return 1;
  const stateBytes = r.machine.sizeBytes?.(r.state) ?? 0;
  return Math.max(1, stateBytes / (stateBytesPerLogByte * checkpointIntervalBytes));
}

/** Counts an applied op towards the next regular checkpoint. Returns true if that is due at this op. */
export function advanceSchedule<S>(r: Replica<S>, header: PrepareHeader): boolean {
  const c = r.checkpointing;
  const scale = intervalScale(r);
  const opsMax = Math.max(c.interval, Math.min(scaledOpsMax, scale * c.interval));
  const bytes = c.schedule.bytes + header.bodyLengthBytes;
  const isDue = header.op - c.schedule.op >= opsMax || bytes >= scale * checkpointIntervalBytes;
  c.schedule = isDue ? { op: header.op, bytes: 0 } : { op: c.schedule.op, bytes };
  return isDue;
}

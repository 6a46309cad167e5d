import { checkpointIntervalBytes, isInForce, type PrepareHeader, replayUsMax } from '@kimberlite/base';
import type { Replica } from '../replica.ts';

// Decides when a regular checkpoint is due. Frequent checkpoints cost disk writes, and rare ones make a restart replay
// a long log. One is due after a number of ops or of bytes, whichever comes first. Every input is replicated, so all
// replicas choose the same ops.
//
// If a checkpoint writes the whole state, a larger state gets a longer interval, which keeps the cost per op constant.
// With segments the interval is fixed and counts the changed bytes if they are more, which bounds both the replay and
// the changes in memory. For example, a command of 100 bytes that changes 10 MiB of rows counts as 10 MiB.
//
// An op can also take long without changing anything, as when it searches a large table. From protocol version 7 it
// therefore counts as the share of `replayUsMax` that replaying it takes, if that is more. For example, an op of 50 ms
// counts as a hundredth of the interval's bytes.

/** What the requests of an op have cost, as the state machine counts it. */
export interface OpCost {
  readonly changedBytes: number;
  readonly replayUs: number;
}

/** The time to read, check and decode an op during a replay, apart from its requests. */
const opReplayUs = 150;

/**
 * The interval is scaled so that its log is the state's size divided by this number. The log is kept smaller than the
 * state because replaying a byte takes longer than loading one.
 */
const stateBytesPerLogByte = 2;
/** The interval grows to at most this many ops, because a restart holds the header of every op that it replays. */
const scaledOpsMax = 262_144;

const isSegmented = <S>(r: Replica<S>, version: number): boolean =>
  r.machine.segmented !== undefined && isInForce('segments', version);

/**
 * Whether the op just applied upgraded the protocol to a version that stores the state in segments, and the state is
 * too large to leave in memory until the next regular checkpoint.
 */
export const startsConversion = <S>(r: Replica<S>, versionBefore: number): boolean =>
  !isSegmented(r, versionBefore) &&
  isSegmented(r, r.versions.inForce) &&
  (r.machine.sizeBytes?.(r.state) ?? 0) > checkpointIntervalBytes;

/** How many times longer than its minimum the interval of a state without segments is. */
export function intervalScale<S>(r: Replica<S>): number {
  if (!isInForce('scaled-checkpoints', r.versions.inForce)) return 1;
  const stateBytes = r.machine.sizeBytes?.(r.state) ?? 0;
  return Math.max(1, stateBytes / (stateBytesPerLogByte * checkpointIntervalBytes));
}

/** Counts an applied op towards the next regular checkpoint. Returns true if that is due at this op. */
export function advanceSchedule<S>(r: Replica<S>, header: PrepareHeader, cost: OpCost): boolean {
  const c = r.checkpointing;
  const hasSegments = isSegmented(r, r.versions.inForce);
  const scale = hasSegments ? 1 : intervalScale(r);
  const addedBytes = Math.max(header.bodyLengthBytes, hasSegments ? Math.ceil(cost.changedBytes) : 0);
  if (hasSegments) r.segments.appliedBytes += addedBytes;
  const opsMax = Math.max(c.interval, Math.min(scaledOpsMax, scale * c.interval));
  const replayUs = hasSegments && isInForce('bounded-replay', r.versions.inForce) ? opReplayUs + cost.replayUs : 0;
  c.uncapturedUs += replayUs;
  const bytes = c.schedule.bytes + Math.max(addedBytes, Math.ceil((replayUs * checkpointIntervalBytes) / replayUsMax));
  const isDue = header.op - c.schedule.op >= opsMax || bytes >= scale * checkpointIntervalBytes;
  c.schedule = isDue ? { op: header.op, bytes: 0 } : { op: c.schedule.op, bytes };
  return isDue;
}

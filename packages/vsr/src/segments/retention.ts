import { assert } from '@kimberlite/base';
import { trimLog } from '../checkpoint/retention.ts';
import { armTimer } from '../core/timers.ts';
import type { Captured } from '../reads/state.ts';
import type { Replica } from '../replica.ts';

// The disk keeps the segments of every checkpoint file. States in memory can outlive their checkpoint, so the replica
// also tells it which roots they read.
//
// For example, a long query may still read a state whose checkpoint has been deleted. Its segments stay until the query
// ends.

export const armSegmentTimer = <S>(r: Replica<S>): void => armTimer(r, 'segments', r.timing.repairTimeoutMs);

/**
 * Keeps the current state's segments on disk until the returned function is called. An erasure or a replacement of the
 * state releases them sooner.
 */
export function holdState<S>({ segments }: Replica<S>): () => void {
  const hold = { generation: segments.generation };
  segments.hostHolds.add(hold);
  return () => void segments.hostHolds.delete(hold);
}

function* queryStates<S>({ reading: { queries, answering } }: Replica<S>): Generator<Captured<S>> {
  for (const { captured } of queries.values()) if (captured !== null) yield captured;
  for (const own of answering.waiting.values()) for (const { at } of own.values()) yield at;
  for (const { due } of answering.running.all()) yield due.at;
  for (const { at } of answering.paused) yield at;
}

/** The oldest generation among the current state and the checkpoints that are yet to be written. */
export function oldestUnwritten<S>({ segments, checkpointing: { waiting, writing } }: Replica<S>): number {
  return (writing ?? waiting ?? segments).generation;
}

/**
 * Releases the earlier checkpoints whose segments no state in memory reads any more, and checks again later if some
 * remain.
 */
export function releaseRetired<S>(r: Replica<S>): void {
  const s = r.segments;
  if (s.retired.length === 0) return;
  let oldest = oldestUnwritten(r);
  for (const { generation } of [...queryStates(r), ...s.hostHolds])
    if (generation >= s.firstGeneration) oldest = Math.min(oldest, generation);
  const released = s.retired.filter(({ generation }) => generation < oldest);
  s.retired = s.retired.slice(released.length);
  assert((s.retired[0]?.generation ?? oldest) >= oldest, 'bases are released oldest first');
  updateHeld(r);
  // If a released checkpoint's file is already deleted, trim again to reclaim its segments. The trim that deleted the
  // file had to keep them, because a state still read them.
  if (released.some(({ ref }) => !isKept(r, ref.checksum))) trimLog(r, true);
  if (s.retired.length > 0) armSegmentTimer(r);
}

export const isKept = <S>(r: Replica<S>, checksum: string): boolean =>
  r.checkpointing.refs.some((ref) => ref.checksum === checksum);

export function updateHeld<S>(r: Replica<S>): void {
  const s = r.segments;
  const roots = [...new Set([...s.retired, s.base, s.fetch.walk].flatMap((each) => each?.root ?? []))];
  if (roots.length === s.held.length && roots.every((root) => s.held.includes(root))) return;
  s.held = roots;
  r.out.push({ type: 'hold-segments', roots });
}

/**
 * Lets a full disk delete the segments left by abandoned transfers. The disk normally reclaims nothing while a
 * checkpoint is incomplete, as the target of state sync is. The permission ends when the target's segments have been
 * fetched.
 */
export function freeSpaceForSync<S>(r: Replica<S>): void {
  const {
    fetch: { walk },
    retired,
    base,
    held,
  } = r.segments;
  if (walk?.isForLoading !== true || r.stateSync.loading?.why !== 'sync') return;
  const isOwn = [...r.checkpointing.refs, ...r.durable.checkpoints].some(
    ({ checksum }) => checksum === walk.ref.checksum,
  );
  if (isOwn || [...retired, base].some((each) => each?.root === walk.root)) return;
  r.out.push({ type: 'hold-segments', roots: held, fetching: walk.root });
  trimLog(r, true);
}

import { assert, op as toOp, view as toView } from '@kimberlite/base';
import { quarantinedOp } from '../divergence/state.ts';
import type { DurableState } from '../protocol/durable-state.ts';
import type { Replica } from '../replica.ts';

// Superblock writes, one at a time. A view must be durable before any message for it is sent, so that a restarted
// replica never returns to an earlier view.

/**
 * The commit number to store in the superblock. It must not exceed the log that a restart will find. In normal status
 * the stored suffix dates from the start of the view, and committed ops may not be written locally yet, so only the
 * checkpoint's op is safe.
 */
const commitClaimed = <S>(r: Replica<S>): number => (r.status === 'normal' ? r.checkpoint : r.commit);

const wanted = <S>(r: Replica<S>): DurableState => ({
  view: toView(r.view),
  logView: toView(r.logView),
  commit: toOp(Math.max(commitClaimed(r), r.durable.commit)),
  checkpoint: toOp(r.checkpoint),
  suffix: r.viewChange.suffix,
  checkpoints: r.checkpointing.refs,
  stable: r.checkpointing.stable,
  checkpointInterval: r.checkpointing.interval,
  incarnation: r.members.incarnation,
  replaced: r.durable.replaced && r.checkpointing.refs.length === 0,
  membership: r.group.epoch === 0 ? null : { group: r.group, boundary: r.boundary },
  quarantined: quarantinedOp(r),
  foundedIn: r.durable.foundedIn,
  versionInForce: Math.max(r.versions.inForce, r.durable.versionInForce),
});

/** Persists the current durable state, after any write in flight. */
export function flush<S>(r: Replica<S>): void {
  if (r.superblock.flushing !== null) {
    r.superblock.flushWanted = true;
    return;
  }
  const state = wanted(r);
  const { durable } = r;
  assert(
    state.view >= durable.view && state.logView >= durable.logView && state.commit >= durable.commit,
    'the view, log view and commit number in the superblock never decrease',
  );
  assert(state.checkpoint >= durable.checkpoint, 'the checkpoint op in the superblock never decreases');
  r.superblock.flushSequence++;
  r.superblock.flushWanted = false;
  r.superblock.flushing = { sequence: r.superblock.flushSequence, state };
  r.out.push({ type: 'flush-to-disk', sequence: r.superblock.flushSequence, state });
}

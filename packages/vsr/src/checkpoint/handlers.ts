import { assert, type CheckpointRef } from '@kimberlite/base';
import { isSoleVoter } from '../core/role.ts';
import { armTimer, disarm, jittered } from '../core/timers.ts';
import { quarantineForCheckpoint } from '../divergence/quarantine.ts';
import { noteMemoryDamage } from '../divergence/state.ts';
import type { Replica } from '../replica.ts';
import { isBacklogged } from '../segments/adoption.ts';
import { isDiscarded } from '../segments/encode.ts';
import { needSegment } from '../segments/fetch.ts';
import type { Encoding } from '../segments/state.ts';
import { flush } from '../superblock/flush.ts';
import { writeNext } from './capture.ts';
import { keepWritten, releaseUnwanted, setRefs, trimLog } from './retention.ts';
import { isVouchedFor, recordCheckpoint } from './stability.ts';
import { type Capture, reportedMark } from './state.ts';

/** Handles a finished checkpoint write. `ref` is null if the disk was full or the state could not be read. */
export function onCheckpointWritten<S>(r: Replica<S>, op: number, ref: CheckpointRef | null): void {
  const c = r.checkpointing;
  const capture = c.writing;
  assert(capture !== null && capture.header.op === op, 'one checkpoint is written at a time');
  assert(r.segments.adopting === null, 'no checkpoint is adopted while one is written');
  // Resume applying ops, which may have been waiting for this checkpoint.
  if (isBacklogged(r)) armTimer(r, 'go-on', 0);
  const { encoding } = r.segments;
  c.writing = r.segments.encoding = null;
  if (isDiscarded(r, capture)) {
    c.isDiscarded = false;
    trimLog(r, true);
    return writeNext(r);
  }
  if (ref === null) return retryLater(r, capture, encoding);
  const stored = encoding?.stored ?? null;
  if (stored !== null) r.segments.adoptable = { ref, root: stored.root, stored, appliedBytes: capture.appliedBytes };
  if (isKnown(r, ref)) keepRewritten(r, ref);
  else {
    c.written = ref;
    keepWritten(r);
  }
  writeNext(r);
}

/**
 * Schedules another attempt at a failed checkpoint write, with this capture or a newer one. The checkpoint cannot be
 * skipped, because the primary stops preparing while too many checkpoints lack a quorum.
 */
function retryLater<S>(r: Replica<S>, capture: Capture<S>, encoding: Encoding<S> | null): void {
  if (encoding?.stored?.damage !== undefined) noteMemoryDamage(r, encoding.stored.damage);
  else if (encoding !== null && encoding.lost !== null) needSegment(r, encoding.lost, true);
  else {
    r.mark('checkpoint-without-space');
    releaseUnwanted(r);
  }
  r.checkpointing.waiting ??= capture;
  armTimer(r, 'checkpoint', jittered(r, r.timing.checkpointRetryMs));
}

export function onCheckpointTimer<S>(r: Replica<S>): void {
  disarm(r, 'checkpoint');
  writeNext(r);
}

/** Whether the checkpoint is a rewrite, or was overtaken by one fetched from a peer. */
const isKnown = <S>(r: Replica<S>, ref: CheckpointRef): boolean =>
  ref.header.op <= (r.checkpointing.refs[0]?.header.op ?? 0);

function keepRewritten<S>(r: Replica<S>, ref: CheckpointRef): void {
  const c = r.checkpointing;
  const same = c.refs.find(({ header }) => header.op === ref.header.op);
  if (same === undefined) return trimLog(r, true);
  if (same.checksum !== ref.checksum) {
    // Two checkpoints of one op differ, so one comes from a diverged state. If a quorum shares the old one's checksum,
    // the current state has diverged. Otherwise, and always on a sole voter, the new checkpoint replaces the old.
    if (isVouchedFor(r, same) && !isSoleVoter(r)) return quarantineForCheckpoint(r, ref, same.checksum);
    r.mark('diverged-checkpoint-replaced');
    return setRefs(
      r,
      c.refs.map((known) => (known === same ? ref : known)),
    );
  }
  c.damaged = new Set([...c.damaged].filter((checksum) => checksum !== ref.checksum));
  r.mark('damaged-checkpoint-rewritten');
  recordCheckpoint(r, r.self, reportedMark(r));
  if (r.durable.quarantined > 0) flush(r);
}

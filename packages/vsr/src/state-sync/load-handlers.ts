import { checkpointParts, type CheckpointRef, type ReplicaId } from '@kimberlite/base';
import { noteCheckpointDamage } from '../checkpoint/state.ts';
import { hasPeers } from '../core/role.ts';
import { send } from '../core/send.ts';
import { armTimer, disarm } from '../core/timers.ts';
import { replayFromFirstOp } from '../divergence/rebuild.ts';
import { adoptCheckpoint, stepBackTo } from '../execution/replace-state.ts';
import type { Replica } from '../replica.ts';
import { advanceApply } from '../replication/commit.ts';
import { onContentDamaged, onContentLoaded } from './fetch-handlers.ts';
import { beginSync } from './fetch.ts';
import { beginLoading, readAhead } from './load.ts';
import type { Loading } from './state.ts';

// Reading a checkpoint back from the own disk: after a boot, and when one has been fetched from peers.

/** Bytes decoded before it is seen how much was in them. */
const sliceBytes = 32_768;
/**
 * Entries made of a state in one turn, a few milliseconds of work. A part of large rows has fewer; one of small rows with
 * indexes, many times as many.
 */
const entriesAtOnceMax = 2_048;
/** The same of entries that only have to be put into place. */
const settledAtOnceMax = 4 * entriesAtOnceMax;

export function onCheckpointPartRead<S>(
  r: Replica<S>,
  event: {
    readonly ref: CheckpointRef;
    readonly part: number;
    readonly to: ReplicaId | null;
    readonly bytes: Uint8Array | null;
  },
): void {
  const { ref, part, to, bytes } = event;
  if (bytes === null) noteCheckpointDamage(r, ref);
  if (to !== null) {
    return send(r, to, { type: 'checkpoint-part', from: r.self, checksum: ref.checksum, part, bytes });
  }
  const { loading } = r.stateSync;
  if (loading === null || loading.ref.checksum !== ref.checksum) return;
  if (bytes === null) return fail(r, loading);
  loading.early.set(part, bytes);
  // Else its turn comes.
  if (!r.armed.has('go-on')) decodeReady(r, loading);
}

/** What was too much for one turn goes on: a state that is read, or the log behind it that is applied. */
export function onContinueTimer<S>(r: Replica<S>): void {
  disarm(r, 'go-on');
  if (r.stateSync.loading !== null) decodeReady(r, r.stateSync.loading);
  else advanceApply(r);
}

/** Decodes as much of a part as one turn may take. False: it is damaged. */
function decodeSome<S>(loading: Loading<S>, bytes: Uint8Array): boolean {
  const { decoder } = loading;
  const entriesMax = decoder.entries() + entriesAtOnceMax;
  while (loading.decoded < bytes.length && decoder.entries() < entriesMax) {
    const end = Math.min(bytes.length, loading.decoded + sliceBytes);
    // Given away: they were read from the disk for this alone.
    if (!decoder.push(bytes.subarray(loading.decoded, end), true).ok) return false;
    loading.decoded = end;
  }
  return true;
}

/** At most a part a turn. What is there already does not wait for the disk, only for its turn. */
function decodeReady<S>(r: Replica<S>, loading: Loading<S>): void {
  // A checkpoint that is read counts as progress of a primary that cannot serve yet.
  r.detector.progress = { applied: r.applied, atUs: r.now };
  const bytes = loading.early.get(loading.next);
  if (bytes !== undefined && !decodeSome(loading, bytes)) return fail(r, loading);
  if (bytes !== undefined && loading.decoded === bytes.length) {
    loading.early.delete(loading.next);
    loading.next += 1;
    loading.decoded = 0;
  }
  if (loading.next < checkpointParts(loading.ref.contentBytes)) {
    readAhead(r, loading);
    if (loading.early.has(loading.next)) armTimer(r, 'go-on', 0);
    return;
  }
  if (!loading.decoder.settle(settledAtOnceMax)) return armTimer(r, 'go-on', 0);
  const content = loading.decoder.finish();
  if (!content.ok) return fail(r, loading);
  r.stateSync.loading = null;
  if (loading.why === 'sync') return onContentLoaded(r, loading.ref, content.value);
  adoptCheckpoint(r, loading.ref, content.value);
  advanceApply(r);
}

/** The newest checkpoint cannot be read: the one before it, if the log reaches back so far; or a peer's. */
function fail<S>(r: Replica<S>, loading: Loading<S>): void {
  r.stateSync.loading = null;
  noteCheckpointDamage(r, loading.ref);
  if (loading.why === 'sync') return onContentDamaged(r);
  const older = r.checkpointing.refs.find(({ header, checksum }) => {
    return header.op < loading.ref.header.op && !r.checkpointing.damaged.has(checksum);
  });
  if (older !== undefined) {
    r.mark('older-checkpoint-loaded');
    stepBackTo(r, older.header);
    return beginLoading(r, older, 'boot');
  }
  if (hasPeers(r)) return beginSync(r);
  // Nobody has another; the log may still go back to its first op.
  replayFromFirstOp(r);
}

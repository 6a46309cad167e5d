import { checkpointParts, type CheckpointRef, type Checksum, type ReplicaId } from '@kimberlite/base';
import { noteCheckpointDamage } from '../checkpoint/state.ts';
import { hasPeers } from '../core/role.ts';
import { send } from '../core/send.ts';
import { armTimer, disarm } from '../core/timers.ts';
import { replayFromFirstOp } from '../divergence/rebuild.ts';
import { adoptCheckpoint, stepBackTo } from '../execution/replace-state.ts';
import type { Replica } from '../replica.ts';
import { advanceApply } from '../replication/commit.ts';
import { awaitConfirmation } from '../segments/confirm-base.ts';
import { beginWalk, requestSegments } from '../segments/fetch.ts';
import { onContentDamaged, onContentLoaded } from './fetch-handlers.ts';
import { beginSync } from './fetch.ts';
import { beginLoading, readAhead } from './load.ts';
import type { Loading } from './state.ts';

// Reads and decodes a checkpoint from the local disk, after a boot or a fetch.

/** Bytes decoded between checks of the entry budget. */
const sliceBytes = 32_768;
/**
 * Entries decoded per slice: a few milliseconds of work. A part with large rows has fewer, and one with small indexed
 * rows has many times more.
 */
const entriesAtOnceMax = 2_048;
/**
 * Entries per slice of `StateDecoder.settle`, which puts decoded entries into the state's structures. That is cheaper
 * than decoding them, so the limit is higher.
 */
const settledAtOnceMax = 4 * entriesAtOnceMax;
/** How many checkpoints that could not be completed are remembered: enough for the offers of two peers. */
const incompleteMax = 4;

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
  if (loading === null || loading.ref.checksum !== ref.checksum || loading.segments === 'fetching') return;
  if (bytes === null) return fail(r, loading);
  loading.early.set(part, bytes);
  // If the timer is armed, its handler decodes the part.
  if (!r.armed.has('go-on')) decodeReady(r, loading);
}

/** Runs the next slice of checkpoint decoding or log application. */
export function onContinueTimer<S>(r: Replica<S>): void {
  disarm(r, 'go-on');
  const { loading } = r.stateSync;
  if (loading !== null && loading.segments !== 'fetching') decodeReady(r, loading);
  else advanceApply(r);
}

/** Decodes one slice of a part. Returns false if the part is damaged. */
function decodeSome<S>(loading: Loading<S>, bytes: Uint8Array): boolean {
  const { decoder } = loading;
  const entriesMax = decoder.entries() + entriesAtOnceMax;
  while (loading.decoded < bytes.length && decoder.entries() < entriesMax) {
    const end = Math.min(bytes.length, loading.decoded + sliceBytes);
    // The decoder may keep the bytes, because they were read only for it.
    if (!decoder.push(bytes.subarray(loading.decoded, end), true).ok) return false;
    loading.decoded = end;
  }
  return true;
}

/** Decodes at most one part. If the next part is already read, schedules another slice at once. */
function decodeReady<S>(r: Replica<S>, loading: Loading<S>): void {
  // Loading counts as progress, so that a primary does not forfeit meanwhile.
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
  const root = r.segments.port === null ? null : loading.decoder.root;
  if (root !== null && loading.segments === 'unknown') return fetchSegments(r, loading, root);
  if (!loading.decoder.settle(settledAtOnceMax)) return armTimer(r, 'go-on', 0);
  const content = loading.decoder.finish();
  const { lost } = loading.decoder;
  // Opening the state found a damaged segment, which the earlier check could not know of until it was read. Fetch it
  // and try again, but only once for the same segment.
  if (root !== null && lost !== null && lost !== loading.lost) return fetchSegments(r, loading, root);
  if (!content.ok) return fail(r, loading);
  r.stateSync.loading = null;
  if (loading.why === 'sync') return onContentLoaded(r, loading.ref, content.value);
  adoptCheckpoint(r, loading.ref, content.value);
  awaitConfirmation(r);
  advanceApply(r);
}

function fetchSegments<S>(r: Replica<S>, loading: Loading<S>, root: Checksum): void {
  loading.segments = 'fetching';
  loading.lost = loading.decoder.lost;
  beginWalk(r, { ref: loading.ref, root }, true);
  requestSegments(r);
}

/** Continues after the fetch of a checkpoint's segments. `missing` is one that no peer has supplied. */
export function onLoadingWalked<S>(r: Replica<S>, root: Checksum, missing: Checksum | null): void {
  const { loading } = r.stateSync;
  if (loading?.segments !== 'fetching' || loading.decoder.root !== root) return;
  if (missing === null) {
    loading.segments = 'assumed';
    loading.decoder.reopen();
    return decodeReady(r, loading);
  }
  const { fetch } = r.segments;
  fetch.incomplete = [...fetch.incomplete, loading.ref.checksum].slice(-incompleteMax);
  r.segments.unobtainable ??= missing;
  fail(r, loading);
}

function fail<S>(r: Replica<S>, loading: Loading<S>): void {
  r.stateSync.loading = null;
  noteCheckpointDamage(r, loading.ref);
  if (loading.why === 'sync') return onContentDamaged(r);
  loadBefore(r, loading.ref.header.op);
}

/** Falls back to the newest undamaged checkpoint before `op`, or else to a peer's. */
export function loadBefore<S>(r: Replica<S>, op: number): void {
  const older = r.checkpointing.refs.find(({ header, checksum }) => {
    return header.op < op && !r.checkpointing.damaged.has(checksum);
  });
  if (older !== undefined) {
    r.mark('older-checkpoint-loaded');
    stepBackTo(r, older.header);
    return beginLoading(r, older, 'boot');
  }
  if (hasPeers(r)) return beginSync(r);
  // There is no other checkpoint, but the log may still reach back to its first op.
  replayFromFirstOp(r);
}

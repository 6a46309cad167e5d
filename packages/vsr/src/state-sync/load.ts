import { checkpointParts, type CheckpointRef } from '@kimberlite/base';
import { ContentDecoder } from '../checkpoint/content.ts';
import type { Replica } from '../replica.ts';
import type { Loading } from './state.ts';

/** Parts read ahead of the one that is decoded. */
const readAheadMax = 3;

export function beginLoading<S>(r: Replica<S>, ref: CheckpointRef, why: 'boot' | 'sync'): void {
  r.stateSync.loading = {
    ref,
    why,
    next: 0,
    asked: 0,
    early: new Map(),
    decoded: 0,
    lost: null,
    decoder: new ContentDecoder(r.machine, r.segments.port?.create()),
    segments: why === 'boot' && r.segments.unobtainable === null ? 'assumed' : 'unknown',
  };
  readAhead(r, r.stateSync.loading);
}

export function readAhead<S>(r: Replica<S>, loading: Loading<S>): void {
  const { ref } = loading;
  const end = Math.min(checkpointParts(ref.contentBytes), loading.next + readAheadMax);
  for (; loading.asked < end; loading.asked++) {
    r.out.push({ type: 'read-checkpoint-part', ref, part: loading.asked, to: null });
  }
}

import { assert, type Checksum, type Segment } from '@kimberlite/base';
import { writeNext } from '../checkpoint/capture.ts';
import { giveUpWritten } from '../checkpoint/retention.ts';
import { noteCheckpointDamage } from '../checkpoint/state.ts';
import { isNormalPrimary, isSoleVoter } from '../core/role.ts';
import { armTimer, disarm } from '../core/timers.ts';
import { dropState } from '../divergence/rebuild.ts';
import type { SegmentsMessage } from '../protocol/message.ts';
import { withReplica } from '../protocol/replica-set.ts';
import { resumeAnswers } from '../reads/answers.ts';
import { refuseEveryQuery } from '../reads/waiting-queries.ts';
import type { Replica } from '../replica.ts';
import { advanceApply } from '../replication/commit.ts';
import { refuseQueued } from '../requests/admission.ts';
import { withTime } from '../retransmission/policy.ts';
import { loadBefore, onLoadingWalked } from '../state-sync/load-handlers.ts';
import { voteToLeave } from '../view-change/votes.ts';
import { startAdoption } from './adoption.ts';
import {
  abandonWalk,
  awaitSegment,
  endAnswered,
  expireRequests,
  noteIncomplete,
  requestSegments,
  requeue,
  takeUnobtainable,
  timeoutsUs,
  want,
} from './fetch.ts';
import { freeSpaceForSync, releaseRetired, updateHeld } from './retention.ts';
import { forgetUnqueued } from './prefetch-queue.ts';
import { continuePrefetches } from './prefetch.ts';
import type { Rooted, Walk } from './state.ts';

/** Steps of an adoption per slice: a few milliseconds of work. */
const adoptionStepsMax = 4;
/**
 * How long work must keep failing on a segment that no peer has, in multiples of `repairTimeoutMs`, before the replica
 * drops its state and reloads. It waits because a peer may be about to write the segment.
 */
const retryTimeouts = 4;

export function onAdoptTimer<S>(r: Replica<S>): void {
  disarm(r, 'adopt');
  const s = r.segments;
  const { adopting } = s;
  if (adopting === null) return;
  assert(adopting.root === s.base?.root, 'the checkpoint that is being adopted is the base');
  try {
    for (let steps = 1; adopting.steps.next().done !== true; steps++)
      if (steps === adoptionStepsMax) return armTimer(r, 'adopt', 0);
  } catch (error) {
    awaitSegment(r, error, true);
    return startAdoption(r, adopting, r.timing.repairTimeoutMs);
  }
  r.mark('segments-adopted');
  s.adopting = null;
  s.adoptedBytes = adopting.appliedBytes;
  s.generation += 1;
  releaseRetired(r);
  writeNext(r);
  advanceApply(r);
}

export function onSearchTimer<S>(r: Replica<S>): void {
  disarm(r, 'search');
  forgetUnqueued(r);
  if (continuePrefetches(r)) advanceApply(r);
}

export function onSegmentsDamaged<S>(r: Replica<S>, checkpoint: Rooted): void {
  noteIncomplete(r, checkpoint);
  requestSegments(r);
}

export function onSegmentsListed<S>(r: Replica<S>, id: number, missing: readonly Checksum[]): void {
  const { fetch: f, base } = r.segments;
  const { walk } = f;
  if (walk?.id !== id) return;
  f.walk = { ...walk, phase: 'fetching' };
  if (walk.isOfBase && missing.length > 0) f.loss ??= 'fetching';
  for (const name of missing) {
    const need = f.needs.get(name);
    if (need !== undefined && walk.root === base?.root) f.needs.set(name, { ...need, isCurrent: true });
    if (!walk.unobtainable.has(name)) want(r, name);
  }
  if (missing.every((name) => walk.unobtainable.has(name))) endWalk(r, walk, missing[0] ?? null);
  requestSegments(r);
}

function endWalk<S>(r: Replica<S>, walk: Walk, missing: Checksum | null): void {
  const { fetch: f, base } = r.segments;
  f.walk = null;
  if (f.check === 'walking') f.check = 'none';
  if (walk.isOfBase) {
    f.loss = missing === null ? null : 'unobtainable';
    f.walkedUs = r.now;
  }
  if (walk.isForLoading) onLoadingWalked(r, walk.root, missing);
  // Also check the checkpoint that the current state reads from. Checkpoints share their unchanged segments, so it may
  // lack the same segment.
  else if (missing !== null && base !== null && base.root !== walk.root) noteIncomplete(r, base);
  updateHeld(r);
}

/** Stores the wanted segments of an answer, however late it is. */
export function onSegments<S>(r: Replica<S>, m: SegmentsMessage): void {
  const f = r.segments.fetch;
  f.answered = withTime(f.answered, m.from, r.now);
  const given = m.segments.map((bytes): Segment => ({ name: r.hasher(bytes), bytes }));
  const segments: Segment[] = [];
  for (const segment of given) {
    const wanted = f.wanted.get(segment.name);
    if (wanted === undefined || wanted.phase === 'storing') continue;
    f.wanted.set(segment.name, { ...wanted, phase: 'storing' });
    segments.push(segment);
  }
  for (const name of m.lacking) {
    const wanted = f.wanted.get(name);
    if (wanted !== undefined) f.wanted.set(name, { ...wanted, lacking: withReplica(wanted.lacking, m.from) });
  }
  const request = f.requests.find(
    ({ peer, names: [first] }) => peer === m.from && (first === given[0]?.name || first === m.lacking[0]),
  );
  if (request !== undefined) endAnswered(r, request);
  if (segments.length > 0) {
    f.storing += 1;
    r.out.push({ type: 'store-segments', segments });
  }
  requestSegments(r);
}

export function onSegmentsStored<S>(r: Replica<S>, names: readonly Checksum[], stored: boolean): void {
  const f = r.segments.fetch;
  f.storing -= 1;
  if (!stored) {
    requeue(f, names, 'storing');
    f.pausedUntilUs = r.now + r.timing.checkpointRetryMs * 1000;
    freeSpaceForSync(r);
    return giveUpWritten(r);
  }
  r.mark('segments-fetched');
  const needs = f.needs.size;
  for (const name of names) for (const map of [f.wanted, f.needs]) map.delete(name);
  if (f.walk?.phase === 'fetching') f.walk = { ...f.walk, phase: 'due' };
  if (f.needs.size < needs) {
    resumeWork(r);
    writeNext(r);
  }
  requestSegments(r);
}

/** Retries the queries and ops that failed on a lost segment. Any that fails again requests its segment again. */
function resumeWork<S>(r: Replica<S>): void {
  r.segments.isExpansionPaused = false;
  resumeAnswers(r);
  advanceApply(r);
}

export function onSegmentTimer<S>(r: Replica<S>): void {
  disarm(r, 'segments');
  if (r.segments.fetch.walk?.isForLoading === true && r.stateSync.loading?.segments !== 'fetching') abandonWalk(r);
  releaseRetired(r);
  expireRequests(r);
  giveUp(r, takeUnobtainable(r));
  resumeWork(r);
  requestSegments(r);
}

function giveUp<S>(r: Replica<S>, names: readonly Checksum[]): void {
  const f = r.segments.fetch;
  if (f.walk !== null && names.length > 0) {
    const phase = f.walk.phase === 'listing' ? 'listing' : 'due';
    f.walk = { ...f.walk, phase, unobtainable: new Set([...f.walk.unobtainable, ...names]) };
  }
  const needed = names.find((name) => {
    const need = f.needs.get(name);
    return need?.isCurrent === true && need.lastUs - need.firstUs >= timeoutsUs(r, retryTimeouts);
  });
  // Reload the state if it needs a segment that no peer has, unless state sync is about to replace it anyway.
  if (needed !== undefined && r.execution.stateLoaded && r.stateSync.syncing === null) reloadState(r, needed);
}

/**
 * Drops a state that cannot be read, and continues as after a boot from the newest checkpoint that can be completed.
 */
function reloadState<S>(r: Replica<S>, name: Checksum): void {
  const s = r.segments;
  r.mark('state-dropped-for-segment');
  // Mark the checkpoint as damaged if the same segment fails twice. The last reload found the checkpoint complete, so
  // the segment is stored but invalid.
  if (s.unobtainable === name && s.base !== null) noteCheckpointDamage(r, s.base.ref);
  s.unobtainable = name;
  s.droppedAt = Math.max(s.droppedAt, r.applied);
  refuseQueued(r, 'recovering');
  refuseEveryQuery(r, 'recovering');
  r.intake.admissions.clear();
  r.intake.serving = false;
  dropState(r);
  loadBefore(r, Number.POSITIVE_INFINITY);
  if (isNormalPrimary(r) && !isSoleVoter(r)) voteToLeave(r);
}

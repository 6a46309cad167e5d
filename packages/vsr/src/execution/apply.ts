import {
  assert,
  isInForce,
  op as toOp,
  pipelineMax,
  type Prepare,
  prepareBody,
  type PrepareHeader,
  SearchDeferred,
  SegmentUnavailable,
  type SessionNumber,
  unreachable,
} from '@kimberlite/base';
import { considerCheckpoint } from '../checkpoint/capture.ts';
import { considerCompaction } from '../checkpoint/compaction.ts';
import { startsConversion } from '../checkpoint/schedule.ts';
import { isNormalPrimary } from '../core/role.ts';
import { notify, refuseRequest } from '../core/send.ts';
import { noteViewOfApplied } from '../core/summary.ts';
import { reportState } from '../divergence/reports.ts';
import { checkMarks } from '../divergence/state-marks.ts';
import { mayHaveDiverged, noteMemoryDamage } from '../divergence/state.ts';
import { forgetBehind } from '../log/eviction.ts';
import { answerMemberChanges, applySystem } from '../membership/system-ops.ts';
import { decodeBatch } from '../protocol/batch.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import type { Applied } from '../protocol/state-machine.ts';
import { decodeSystemOp, systemClient } from '../protocol/system-op.ts';
import { captureAfterOp, captureAfterRequest } from '../reads/waiting-queries.ts';
import type { Replica } from '../replica.ts';
import { releaseRequest } from '../requests/admission.ts';
import { createDue } from '../requests/state.ts';
import { isBacklogged } from '../segments/adoption.ts';
import { awaitSegment } from '../segments/fetch.ts';
import { noteMiss } from '../segments/prefetch.ts';
import { mayDefer, prefetchOp } from '../segments/read-ahead.ts';
import { replyOutcome, replySession } from '../sessions/replies.ts';
import { followsHalt, sessionFacts, sessionRow } from '../sessions/rules.ts';
import { isIntact, seal, sealedOutcome } from '../sessions/seals.ts';
import { insertSession, keepOutcome, raiseFloor, rewriteOutcomes } from '../sessions/table.ts';
import { countApplied, rewrittenSoFar } from '../space/state.ts';
import type { OpProgress } from './state.ts';

// Executes committed ops in order, each once per boot.

/**
 * Ops applied per slice: as many as a primary can commit at once. A serving primary therefore ends every step with all
 * commits applied, and a lagging replica handles messages between slices.
 */
const appliedAtOnceMax = pipelineMax;
/** Body bytes applied per slice when no client is waiting: a few milliseconds of work. */
const appliedBytesMax = 65_536;
/** The time that one slice of applying may spend reading segments. */
const readUsMax = 5_000;

const isDeferral = (error: unknown): boolean =>
  error instanceof SearchDeferred || (error instanceof SegmentUnavailable && error.reason === 'slow');

/** Applies one slice of committed ops. Returns false if it stopped at an op that is not available or must wait. */
export function applyReady<S>(r: Replica<S>): boolean {
  const last = Math.min(r.commit, r.applied + appliedAtOnceMax);
  const { port, states } = r.segments;
  const readFromUs = port?.readUs() ?? 0;
  let bytes = 0;
  while (r.applied < last && r.wal.linkedLow <= r.applied + 1) {
    const prepare = r.wal.bodies.get(r.applied + 1);
    if (prepare === undefined || prepare.header.id !== r.wal.entries.get(r.applied + 1)?.id) return false;
    if (!r.intake.serving && (r.segments.unconfirmed !== null || isBacklogged(r))) return false;
    const defers = mayDefer(r, prepare.header.timestamp);
    if ((defers || r.execution.partial !== null) && r.segments.prefetches.has(r.applied + 1)) return false;
    try {
      applyOp(r, prepare, defers);
    } catch (error) {
      // Only an op that was interrupted within a request can be continued later.
      if (r.execution.partial === null) throw error;
      if (!defers || !isDeferral(error)) awaitSegment(r, error, true);
      r.mark('op-waits-for-segment');
      return false;
    }
    states?.trim();
    bytes += prepare.header.bodyLengthBytes;
    const readUs = (port?.readUs() ?? 0) - readFromUs;
    if (readUs > 0) noteMiss(r);
    if (!r.intake.serving && (bytes >= appliedBytesMax || readUs >= readUsMax)) return true;
  }
  return r.applied === last;
}

/**
 * Applies one committed op. Offline replay uses this too. It may throw `SegmentUnavailable`, or `SearchDeferred` if
 * `defers` is set. Calling it again then continues the op at the interrupted request.
 */
export function applyOp<S, E>(r: Replica<S, E>, prepare: Prepare, defers = false): void {
  const { header } = prepare;
  assert(header.op === r.applied + 1, 'ops are applied in order');
  assert(header.parent === r.execution.appliedId, () => `op ${header.op} does not follow the applied op`);
  assert(header.timestamp > r.execution.appliedTimestamp, () => `the timestamp does not increase at op ${header.op}`);
  const batch = decodeBatch(prepareBody(prepare));
  assert(batch.ok, () => `op ${header.op} is committed but holds no batch`);
  const progress = applyBatch(r, header, batch.value, defers);
  const { effects, versionBefore, wantsCheckpoint } = progress;
  assert(r.versions.inForce >= versionBefore, 'an op never lowers the protocol version');
  markEarlierDeletions(r, header.op, versionBefore);
  const extraCheckpoint = markErasure(r, header, wantsCheckpoint) || startsConversion(r, versionBefore);
  r.members.fences.delete(header.op);
  r.members.boundaries.delete(header.op);
  r.applied = header.op;
  r.execution.appliedId = header.id;
  noteViewOfApplied(r, header);
  checkMarks(r);
  captureAfterOp(r);
  if (effects.length > 0) {
    const replay = header.op <= r.execution.replayUntil;
    const primary = isNormalPrimary(r);
    r.out.push({ type: 'apply-effects', op: header.op, timestamp: header.timestamp, primary, replay, effects });
  }
  reportState(r, header.op);
  answerMemberChanges(r, header.op);
  considerCheckpoint(r, header, extraCheckpoint, progress);
  considerCompaction(r);
  forgetBehind(r, header.op);
}

function applyBatch<S, E>(
  r: Replica<S, E>,
  header: PrepareHeader,
  batch: readonly ClientRequest[],
  defers: boolean,
): OpProgress<E> {
  const deferring = defers ? r.segments.states : null;
  const { state, execution } = r;
  const { partial, appliedTimestamp } = execution;
  const progress: OpProgress<E> =
    partial === null
      ? {
          next: 0,
          effects: [],
          versionBefore: r.versions.inForce,
          changedBytes: 0,
          replayUs: 0,
          wantsCheckpoint: false,
        }
      : { ...partial, effects: [...partial.effects] };
  if (partial !== null) r.state = partial.state;
  execution.partial = null;
  execution.appliedTimestamp = header.timestamp;
  const port = defers ? r.segments.port : null;
  const untilReadUs = (port?.readUs() ?? 0) + readUsMax;
  try {
    for (; progress.next < batch.length; progress.next++) {
      const request = batch[progress.next] as ClientRequest;
      // A request may stop only once to wait for a prefetch of its data, because another prefetch may not help either.
      // When it resumes, its reads block instead. A lost segment can still interrupt it.
      const mayStop = progress.next !== partial?.next;
      deferring?.deferSearches?.(mayStop);
      if (mayStop) port?.limitWait?.(untilReadUs);
      if (applyRequest(r, header, request, progress)) progress.wantsCheckpoint = true;
      port?.limitWait?.(null);
      releaseRequest(r, request);
      captureAfterRequest(r, header.op, request);
    }
  } catch (error) {
    if (defers && isDeferral(error)) {
      noteMiss(r);
      prefetchOp(r, header, batch.slice(progress.next, progress.isPrefetched ? progress.next + 1 : undefined), false);
      progress.isPrefetched = true;
    }
    // Save the progress, so that the op resumes at the interrupted request. That request has only raised its session's
    // floor, which is safe to repeat.
    execution.partial = { ...progress, state: r.state };
    execution.appliedTimestamp = appliedTimestamp;
    r.state = state;
    throw error;
  } finally {
    deferring?.deferSearches?.(false);
    port?.limitWait?.(null);
  }
  return progress;
}

/** Applies a request by the session rules (Table G). Returns true if it asks for a checkpoint at this op. */
function applyRequest<S, E>(
  r: Replica<S, E>,
  header: PrepareHeader,
  request: ClientRequest,
  progress: OpProgress<E>,
): boolean {
  const { op, timestamp } = header;
  if (request.client === systemClient) return applySystemRequest(r, header, request, progress);
  const entry = r.clientTable.sessions.get(request.client);
  if (entry !== undefined && entry.session === request.session) {
    if (!isIntact(entry)) noteMemoryDamage(r, `session ${entry.session}`);
    raiseFloor(r, entry, request.floor);
    entry.lastOp = op;
    seal(entry);
  }
  const { apply } = sessionRow(sessionFacts(r, request, { inFlight: false, queueFull: false }));
  // Send no replies during replay, because a replayed registration may have been evicted since.
  const answers = isNormalPrimary(r) && op > r.execution.replayUntil && !mayHaveDiverged(r);
  // A new primary that is still catching up does not answer registrations, because a later op may have evicted the
  // session. It refuses clients until it serves.
  const tellsSessions = answers && r.intake.serving;
  switch (apply) {
    case 'insert':
      insertSession(r, request.client, op as number as SessionNumber);
      if (tellsSessions) replySession(r, request);
      return false;
    case 'same-session':
      if (tellsSessions) replySession(r, request);
      return false;
    case 'run': {
      assert(entry !== undefined, 'a request runs in a session');
      assert(request.number >= entry.floor && !entry.outcomes.has(request.number), 'a request runs at most once');
      const applied = execute(r, header, request, progress);
      // A rejection is stored like any other outcome and consumes its request number.
      const body = applied.storedReply ?? applied.reply;
      const outcome = sealedOutcome({ checksum: request.checksum, op, timestamp, body });
      keepOutcome(r, entry, request.number, outcome);
      seal(entry);
      if (answers) replyOutcome(r, request, outcome, applied.reply);
      return applied.checkpoint === true;
    }
    case 'skip-evicted':
      if (!answers) return false;
      // Send the refusal before the eviction notice, which alone would leave the outcome unknown. A client that sent
      // the request only once then knows that it did not run, and can retry it.
      refuseRequest(r, request, 'window-full');
      notify(r, request.client, { type: 'evicted', session: request.session });
      return false;
    case 'skip-window-full':
      if (answers) refuseRequest(r, request, 'window-full');
      return false;
    case 'skip':
      r.mark('applied-twice-skipped');
      return false;
    case 'none':
      return false;
    default:
      return unreachable(apply);
  }
}

function applySystemRequest<S, E>(
  r: Replica<S, E>,
  header: PrepareHeader,
  request: ClientRequest,
  progress: OpProgress<E>,
): boolean {
  const system = decodeSystemOp(request.body);
  if (system === null) return false;
  if (system.type === 'limit' && isInForce('limited-ops', r.versions.inForce)) progress.rowsMax = system.rowsMax;
  if (system.type !== 'command') return applySystem(r, header, system);
  const { body } = system;
  const applied = execute(r, header, { ...request, checksum: r.hasher(body), body }, progress);
  r.intake.due = createDue();
  return applied.checkpoint === true;
}

function execute<S, E>(
  r: Replica<S, E>,
  header: PrepareHeader,
  request: ClientRequest,
  progress: OpProgress<E>,
): Applied<S, E> {
  const { op, timestamp } = header;
  const { client, session, checksum, body, sender } = request;
  const version = r.versions.inForce;
  const given = {
    op: toOp(op),
    timestamp,
    client,
    session,
    checksum,
    body,
    sender,
    version,
    rowsMax: progress.rowsMax,
  };
  const before = rewrittenSoFar(r);
  const applied = r.machine.apply(r.state, followsHalt(r, request) ? { isHalted: true, ...given } : given);
  countApplied(r, rewrittenSoFar(r) - before + (applied.changedBytes ?? 0));
  r.state = applied.state;
  for (const effect of applied.effects) progress.effects.push(effect);
  progress.changedBytes += applied.changedBytes ?? 0;
  progress.replayUs += applied.replayUs ?? 0;
  if (applied.dueChanged === true) r.intake.due.changed = true;
  if (applied.deleted === true) markDeletion(r, op);
  if (applied.compact === true) {
    r.checkpointing.compaction = 'wanted';
    r.checkpointing.compactedAt = op;
  }
  return applied;
}

// Records in the replicated state that `op` deleted data. checkpoint/erasure.ts later removes such data from disk on
// request.

function markDeletion<S>(r: Replica<S>, op: number): void {
  if (isInForce('erasure', r.versions.inForce)) r.checkpointing.erasure = { ...r.checkpointing.erasure, deleted: op };
}

/**
 * Protocol versions before `erasure` did not record deletions. So if any command ran under such a version, the op that
 * upgrades from it counts as a deletion.
 */
function markEarlierDeletions<S>(r: Replica<S>, op: number, versionBefore: number): void {
  if (isInForce('erasure', versionBefore) || r.machine.eraseReply === undefined) return;
  if (r.machine.position(r.state) > 0) markDeletion(r, op);
}

/**
 * Updates the erasure marks after an op, and returns whether the op gets an extra checkpoint. It gets one if it
 * requested one, or if it requested a compaction and no checkpoint has been requested since the last deletion.
 */
function markErasure<S>(r: Replica<S>, { op, view }: PrepareHeader, isCheckpointRequested: boolean): boolean {
  const c = r.checkpointing;
  const { deleted, checkpoint } = c.erasure;
  const isCompacted = c.compactedAt === op;
  if (deleted === 0 || !(isCheckpointRequested || isCompacted)) return isCheckpointRequested;
  const hasNewDeletion = deleted > checkpoint.op;
  if (hasNewDeletion) rewriteOutcomes(r, deleted, (body) => r.machine.eraseReply?.(r.state, body) ?? body);
  const isCheckpoint = isCheckpointRequested || hasNewDeletion;
  if (isCheckpoint) c.erasure = { ...c.erasure, checkpoint: { op, view } };
  if (isCompacted) c.erasure = { ...c.erasure, requested: c.erasure.checkpoint };
  return isCheckpoint;
}

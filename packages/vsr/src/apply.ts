import {
  assert,
  op as toOp,
  pipelineMax,
  type Prepare,
  type PrepareHeader,
  prepareBody,
  type Timestamp,
  unreachable,
  type SessionNumber,
} from '@kimberlite/base';
import { decodeBatch } from './batch.ts';
import { onCheckpointOp } from './checkpoint.ts';
import type { ClientRequest } from './client.ts';
import { considerCompaction } from './compact.ts';
import { lookAgain } from './due.ts';
import { isSuspect, noteDamage, reportState } from './divergence.ts';
import { forgetBehind } from './log-writes.ts';
import { noteWhole } from './epoch.ts';
import { applySystem, onSystemApplied } from './members.ts';
import { onOpApplied, onRequestApplied, onStateAdvanced } from './reads.ts';
import { readBehind } from './repair.ts';
import type { Replica } from './replica.ts';
import { isNormalPrimary } from './role.ts';
import { armTimer, notify, refuseRequest } from './send.ts';
import {
  insertSession,
  isIntact,
  keepOutcome,
  type Outcome,
  raiseFloor,
  seal,
  sealedOutcome,
  sessionFacts,
  sessionRow,
} from './sessions.ts';
import type { Applied } from './state-machine.ts';
import { decodeSystemOp, systemClient } from './system-op.ts';
import { requestLeft } from './pipeline.ts';

// Executing committed ops, in order, each once per boot.

/**
 * Ops applied in one turn: as many as a primary can have committed at once. So a primary that serves has applied what is
 * committed whenever a step ends, and a replica that is behind hears the others in between.
 */
const appliedAtOnceMax = pipelineMax;
/** And bytes of their bodies, where nobody waits for an answer: some milliseconds of work. */
const appliedBytesMax = 65_536;

/** Applies what is committed, linked from the head down, and in memory; asks for what is not. */
export function advanceApply<S>(r: Replica<S>): void {
  // The checkpoint it goes on from is still being read, or fetched.
  if (!r.stateLoaded) return;
  const isMuch = applyReady(r);
  if (r.applied < r.commit) readBehind(r);
  if (isMuch && r.applied < r.commit && r.bodies.has(r.applied + 1)) armTimer(r, 'go-on', 0);
  noteWhole(r);
  onStateAdvanced(r);
}

/** True: it was enough for one turn. */
function applyReady<S>(r: Replica<S>): boolean {
  const last = Math.min(r.commit, r.applied + appliedAtOnceMax);
  let bytes = 0;
  while (r.applied < last && r.linkedLow <= r.applied + 1) {
    const prepare = r.bodies.get(r.applied + 1);
    if (prepare === undefined || prepare.header.id !== r.log.get(r.applied + 1)?.id) return false;
    applyOp(r, prepare);
    bytes += prepare.header.bodyLengthBytes;
    if (bytes >= appliedBytesMax && !r.serving) return true;
  }
  return r.applied === last;
}

/** One committed op. The replay of a log goes through it too. */
export function applyOp<S>(r: Replica<S>, prepare: Prepare): void {
  const { header } = prepare;
  assert(header.op === r.applied + 1, 'ops are applied in order');
  assert(header.parent === r.appliedId, () => `op ${header.op} does not follow the applied op`);
  assert(header.timestamp > r.appliedTimestamp, () => `the timestamp goes back at op ${header.op} (pitfall 17)`);
  const batch = decodeBatch(prepareBody(prepare));
  assert(batch.ok, () => `op ${header.op} is committed but holds no batch`);
  const effects: unknown[] = [];
  let extraCheckpoint = false;
  r.appliedTimestamp = header.timestamp;
  for (const request of batch.value) {
    if (applyRequest(r, header, request, effects)) extraCheckpoint = true;
    requestLeft(r, request);
    onRequestApplied(r, header.op, request);
  }
  r.members.fences.delete(header.op);
  r.members.boundaries.delete(header.op);
  r.applied = header.op;
  r.appliedId = header.id;
  onOpApplied(r);
  if (effects.length > 0) {
    const replay = header.op <= r.replayUntil;
    const primary = isNormalPrimary(r);
    r.out.push({ type: 'apply-effects', op: header.op, timestamp: header.timestamp, primary, replay, effects });
  }
  reportState(r, header.op);
  onSystemApplied(r, header.op);
  onCheckpointOp(r, header, extraCheckpoint);
  considerCompaction(r);
  forgetBehind(r, header.op);
}

/** Table G, column apply. True: the state machine asks for a checkpoint at this op. */
function applyRequest<S>(r: Replica<S>, header: PrepareHeader, request: ClientRequest, effects: unknown[]): boolean {
  const { op, timestamp } = header;
  if (request.client === systemClient) return applySystemRequest(r, header, request, effects);
  const entry = r.sessions.get(request.client);
  if (entry !== undefined && entry.session === request.session) {
    if (!isIntact(entry)) noteDamage(r, `session ${entry.session}`);
    raiseFloor(r, entry, request.floor);
    entry.lastOp = op;
    seal(entry);
  }
  const { apply } = sessionRow(sessionFacts(r, request, { inFlight: false, queueFull: false }));
  // When the log is replayed, kept and not sent: a registration of then may have been evicted since.
  const answers = isNormalPrimary(r) && op > r.replayUntil && !isSuspect(r);
  // The same for a new primary that catches up with what others have applied; whoever asks it is refused until then.
  const tellsSessions = answers && r.serving;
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
      const applied = execute(r, header, request, effects);
      // A rejection is an outcome like any other and uses up its number (pitfall 37).
      const body = applied.storedReply ?? applied.reply;
      const outcome = sealedOutcome({ checksum: request.checksum, op, timestamp, body });
      keepOutcome(r, entry, request.number, outcome);
      seal(entry);
      if (answers) replyOutcome(r, request, outcome, applied.reply);
      return applied.checkpoint === true;
    }
    case 'skip-evicted':
      if (!answers) return false;
      // Refuse first: a client that sent the request only once then knows that it did not run, and can retry it.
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

function applySystemRequest<S>(
  r: Replica<S>,
  header: PrepareHeader,
  request: ClientRequest,
  effects: unknown[],
): boolean {
  const system = decodeSystemOp(request.body);
  if (system === null) return false;
  if (system.type !== 'command') return applySystem(r, header, system);
  const { body } = system;
  const applied = execute(r, header, { ...request, checksum: r.hasher(body), body }, effects);
  r.due = lookAgain();
  return applied.checkpoint === true;
}

function execute<S>(r: Replica<S>, header: PrepareHeader, request: ClientRequest, effects: unknown[]): Applied<S> {
  const { op, timestamp } = header;
  const { client, session, checksum, body } = request;
  const version = r.versions.inForce;
  const applied = r.machine.apply(r.state, { op: toOp(op), timestamp, client, session, checksum, body, version });
  r.state = applied.state;
  for (const effect of applied.effects) effects.push(effect);
  if (applied.dueChanged === true) r.due.changed = true;
  if (applied.compact === true) r.checkpointing.compaction = 'wanted';
  return applied;
}

export function replySession<S>(r: Replica<S>, request: ClientRequest): void {
  const entry = r.sessions.get(request.client);
  if (entry !== undefined) notify(r, request.client, { type: 'registered', session: entry.session });
}

export function replyOutcome<S>(r: Replica<S>, request: ClientRequest, outcome: Outcome, reply?: Uint8Array): void {
  const { client, session, number } = request;
  const { op, timestamp } = outcome;
  const body = reply ?? r.machine.restoreReply?.(outcome.body) ?? outcome.body;
  notify(r, client, { type: 'outcome', session, number, op: toOp(op), timestamp: timestamp as Timestamp, body });
}

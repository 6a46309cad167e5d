import { assert } from '@kimberlite/base';
import type { FreezeTenant, KernelError, MovePeer, MovePhase, MoveTenant } from '@kimberlite/language';
import { movesMax } from '@kimberlite/language';
import { tenantKey } from '@kimberlite/language/packed';
import { applyCreateTenant, removeTenant } from '../commands/schema/apply-schema.ts';
import { markArrival } from '../commands/schema/arrival.ts';
import { changeTenant } from '../draft/change-tenant.ts';
import type { Draft } from '../draft/draft.ts';
import { findMove, linkedMove, putMove, removeMove } from '../draft/move-record.ts';
import { moveStatus } from '../query/system/move-status.ts';
import { moveConflict, tooManyMoves } from '../rejections/reject-move.ts';
import { tenantNotFound } from '../rejections/reject-schema.ts';
import { beginJournal, trimJournal } from '../schema/journal.ts';
import { dropMoveTables } from '../schema/move-tables.ts';
import { movedProblem } from '../state/gates.ts';
import type { MoveRecord } from '../state/state.ts';
import { moveDigest } from './move-digest.ts';
import { finishCopy, storePart } from './store-part.ts';

// Applies the steps of moving a tenant between clusters. Each step first checks that the tenant's move record is in the
// expected phase, so a step may safely be repeated, delayed, or sent by two processes at once.

type Failure = KernelError | undefined;
type StepName = MoveTenant['step'];
type Step<Name extends StepName> = (
  draft: Draft,
  command: Extract<MoveTenant, { readonly step: Name }>,
  record: MoveRecord | undefined,
) => Failure;

/** Whether the record is of the command's move, and in one of these phases. */
const isIn = (record: MoveRecord | undefined, { move }: MoveTenant, ...phases: MovePhase[]): boolean =>
  record?.move === move && phases.includes(record.phase);

function conflict({ tenantId, step }: MoveTenant, record: MoveRecord | undefined): KernelError {
  const copy = record?.copy == null ? '' : ` with copy ${record.copy}`;
  const found = record === undefined ? 'no move is recorded' : `move ${record.move} is ${record.phase}${copy}`;
  return moveConflict(tenantId, 'phase', `this "${step}" does not apply, because ${found}`);
}

function digestProblem(tenantId: number, own: string | null, given: string): Failure {
  return own === given ? undefined : moveConflict(tenantId, 'digest', 'the two copies differ');
}

const lastArrival = (record: MoveRecord | undefined): MoveRecord | null =>
  record?.phase === 'arrived' ? record : (record?.arrival ?? null);

/** Replaces the record of an earlier move, if there is one. */
function start(draft: Draft, command: MoveTenant, phase: MovePhase, peer?: Pick<MoveRecord, keyof MovePeer>): void {
  const { tenantId, move } = command;
  const before = findMove(draft, tenantId);
  assert(linkedMove(before) === null, 'a tenant has one unfinished move at a time');
  putMove(draft, {
    tenantId,
    move,
    phase,
    cluster: peer?.cluster ?? null,
    endpoints: peer?.endpoints ?? [],
    copy: phase === 'arriving' ? draft.position : null,
    cursor: null,
    digest: null,
    position: null,
    timestamp: null,
    fencedUntil: null,
    since: draft.position,
    idleSince: phase === 'leaving' ? null : (before?.idleSince ?? draft.position),
    arrival: lastArrival(before),
  });
}

const update = (draft: Draft, tenantId: number, fields: Partial<MoveRecord>): undefined =>
  putMove(draft, { ...(findMove(draft, tenantId) as MoveRecord), ...fields });

/** Makes the tenant's watches and the dispatcher of its actions look at it again. */
function announce(draft: Draft, tenantId: number): undefined {
  for (const topic of [`changes/${tenantId}`, `actions/${tenantId}`] as const)
    draft.emit({ type: 'BroadcastMessage', topic, position: draft.position });
}

const begin: Step<'begin'> = (draft, command, record) => {
  const { tenantId, cluster } = command;
  if (isIn(record, command, 'leaving', 'released', 'moved') && record?.cluster === cluster) return undefined;
  if (record?.move === command.move || linkedMove(record) !== null) return conflict(command, record);
  if (draft.tenant(tenantId) === undefined) return movedProblem(draft, tenantId) ?? tenantNotFound(tenantId);
  start(draft, command, 'leaving', command);
  beginJournal(draft, tenantId);
  return undefined;
};

const receive: Step<'receive'> = (draft, command, record) => {
  const { tenantId, cluster } = command;
  if (isIn(record, command, 'arriving', 'arrived') && record?.cluster === cluster) return undefined;
  if (record?.move === command.move || linkedMove(record) !== null) return conflict(command, record);
  const problem = applyCreateTenant(draft, { type: 'CreateTenant', tenantId, name: 'arriving' });
  if (problem !== undefined) return problem;
  start(draft, command, 'arriving', command);
  return undefined;
};

const store: Step<'store'> = (draft, command, record) => {
  const { tenantId, copy, part } = command;
  if (!isIn(record, command, 'arriving') || record?.copy !== copy) return conflict(command, record);
  const stored = storePart(draft, tenantId, record.cursor, part);
  if (!stored.ok) return stored.error;
  const { cursor, digest } = stored.value;
  return update(draft, tenantId, { cursor, digest });
};

const confirm: Step<'confirm'> = (draft, command, record) => {
  if (!isIn(record, command, 'leaving')) return conflict(command, record);
  return trimJournal(draft, command.tenantId, command.cursor);
};

const fence: Step<'fence'> = (draft, command, record) => {
  const { tenantId, forMs } = command;
  if (!isIn(record, command, 'leaving')) return conflict(command, record);
  return update(draft, tenantId, { fencedUntil: forMs === 0 ? null : draft.timestamp + forMs * 1000 });
};

const release: Step<'release'> = (draft, command, record) => {
  const { tenantId, copy, digest } = command;
  if (isIn(record, command, 'released', 'moved') && record?.copy === copy)
    return digestProblem(tenantId, record.digest, digest);
  if (!isIn(record, command, 'leaving')) return conflict(command, record);
  const problem = digestProblem(tenantId, moveDigest(draft, tenantId), digest);
  if (problem !== undefined) return problem;
  dropMoveTables(draft, tenantId);
  const { position, timestamp } = draft;
  update(draft, tenantId, { phase: 'released', copy, digest, position, timestamp, fencedUntil: null });
  assert(
    movedProblem(draft, tenantId) !== undefined,
    'a cluster refuses the commands of a tenant that it has released',
  );
  return announce(draft, tenantId);
};

function newestOutcomeUs({ idempotency }: Draft, tenantId: number): number {
  const at = idempotency.get(tenantKey(tenantId))?.outcomes.descend();
  return at?.key === undefined ? 0 : at.value.timestamp;
}

const activate: Step<'activate'> = (draft, command, record) => {
  const { tenantId, copy, digest, position, timestamp } = command;
  const arrival = lastArrival(record);
  if (arrival?.move === command.move && arrival.copy === copy) return digestProblem(tenantId, arrival.digest, digest);
  if (!isIn(record, command, 'arriving') || record?.copy !== copy) return conflict(command, record);
  const problem = digestProblem(tenantId, record.digest, digest);
  if (problem !== undefined) return problem;
  // This cluster's time must have reached that of the tenant's newest remembered outcome. The command's `timestamp`
  // alone cannot ensure that, because an operator may have typed it.
  const earliestUs = Math.max(timestamp, newestOutcomeUs(draft, tenantId));
  if (draft.timestamp < earliestUs) {
    const behindMs = Math.ceil((earliestUs - draft.timestamp) / 1000);
    return moveConflict(tenantId, 'clock', `this cluster's time is ${behindMs} ms before the release`);
  }
  const unlinked = finishCopy(draft, tenantId);
  if (unlinked !== undefined) return unlinked;
  markArrival(draft, tenantId, position);
  update(draft, tenantId, { phase: 'arrived', position, timestamp, cursor: null, idleSince: null, arrival: null });
  assert(movedProblem(draft, tenantId) === undefined, 'a cluster accepts the commands of a tenant that has arrived');
  return announce(draft, tenantId);
};

const finish: Step<'finish'> = (draft, command, record) => {
  if (isIn(record, command, 'moved')) return undefined;
  if (!isIn(record, command, 'released')) return conflict(command, record);
  removeTenant(draft, command.tenantId);
  return update(draft, command.tenantId, { phase: 'moved' });
};

/**
 * Discards the target cluster's copy of the tenant. The `discarded` record gets the copy's id only if that copy was
 * never activated, because the source takes the id as proof that it may serve the tenant again.
 */
const discard: Step<'discard'> = (draft, command, record) => {
  const { tenantId, copy } = command;
  if (isIn(record, command, 'arriving')) {
    dropMoveTables(draft, tenantId);
    removeTenant(draft, tenantId);
    update(draft, tenantId, { phase: 'discarded', cursor: null, digest: null });
  } else if (!isIn(record, command, 'discarded')) {
    const isInUse = record?.move === command.move || record?.phase === 'arrived' || linkedMove(record) !== null;
    if (isInUse) return conflict(command, record);
    start(draft, command, 'discarded', record);
  }
  const idleSince = record?.idleSince ?? draft.position;
  return copy !== undefined && copy >= idleSince && copy < draft.position
    ? update(draft, tenantId, { copy })
    : undefined;
};

const cancel: Step<'cancel'> = (draft, command, record) => {
  const { tenantId, copy } = command;
  if (record?.move !== command.move) return undefined;
  if (record.phase === 'leaving') dropMoveTables(draft, tenantId);
  else if (record.phase !== 'released' || record.copy !== copy) return conflict(command, record);
  if (record.arrival === null) removeMove(draft, tenantId);
  else putMove(draft, record.arrival);
  return announce(draft, tenantId);
};

const redirect: Step<'redirect'> = (draft, command, record) => {
  if (!isIn(record, command, 'released', 'moved', 'discarded') || record?.cluster == null)
    return conflict(command, record);
  return update(draft, command.tenantId, { cluster: command.cluster ?? record.cluster, endpoints: command.endpoints });
};

const forget: Step<'forget'> = (draft, command, record) => {
  if (record === undefined) return undefined;
  if (!isIn(record, command, 'moved', 'arrived', 'discarded')) return conflict(command, record);
  return removeMove(draft, command.tenantId);
};

const steps: { readonly [Name in StepName]: Step<Name> } = {
  begin,
  receive,
  store,
  confirm,
  fence,
  release,
  activate,
  finish,
  discard,
  cancel,
  redirect,
  forget,
};

function takeStep(draft: Draft, command: MoveTenant): Failure {
  assert(draft.hasSavepoint, 'a step of a move can be undone');
  const problem = (steps[command.step] as Step<StepName>)(draft, command, findMove(draft, command.tenantId));
  return problem ?? (draft.moves.size > movesMax ? tooManyMoves(movesMax) : undefined);
}

export function applyMoveTenant(draft: Draft, command: MoveTenant): Failure {
  const problem = draft.atomically(takeStep, command);
  if (problem === undefined) draft.context.result = { move: moveStatus(draft, command.tenantId) };
  return problem;
}

export function applyFreezeTenant(draft: Draft, { tenantId, frozen }: FreezeTenant): Failure {
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  changeTenant(draft, tenantId, { isFrozen: frozen });
  return announce(draft, tenantId);
}

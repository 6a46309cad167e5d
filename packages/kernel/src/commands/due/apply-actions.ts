import { assert, isNatural, unreachable } from '@kimberlite/base';
import {
  actionAttemptsDefault,
  actionBackoffMsDefault,
  actionBackoffMsMax,
  type ActionCaller,
  actionLeaseMs,
  actionReturnedWaitMs,
  type ActionStep,
  type AdvanceActions,
  type CancelAction,
  failedActionKeptMs,
  type KernelError,
  type RetryAction,
  type StartAction,
  timerWork,
} from '@kimberlite/language';
import { parseFields } from '@kimberlite/language/shapes';
import type { Draft } from '../../draft/draft.ts';
import { spend } from '../../draft/write-limits.ts';
import { tenantNotFound } from '../../rejections/reject-schema.ts';
import { actionColumns, actionsTable } from '../../rows/internal-tables.ts';
import { insertRow } from '../rows/apply-row.ts';
import { nextUuid } from '../rows/generated-uuids.ts';
import { addTable } from '../schema/apply-schema.ts';
import {
  type ActionRow,
  findAction,
  listAction,
  readAction,
  removeAction,
  type StartedAction,
  updateAction,
} from './action-rows.ts';
import { dueInStartOrder } from './start-order.ts';

// The life of a started action. docs/internals/functions.md#started-actions has the table of its states.

type Failure = KernelError | undefined;

const anonymous: ActionCaller = { id: 'anonymous', role: 'admin', issuer: null };

const after = ({ timestamp }: Draft, ms: number): number => timestamp + ms * 1000;

function firstRow(draft: Draft, command: StartAction, runId: string): ActionRow {
  const { at, afterMs = 0, error = null } = command;
  return {
    runId,
    action: command.name,
    state: error === null ? 'pending' : 'failed',
    attempt: 0,
    failures: 0,
    attempts: command.attempts ?? actionAttemptsDefault,
    backoffMs: command.backoffMs ?? actionBackoffMsDefault,
    startedAt: draft.timestamp,
    dueAt: error === null ? Math.max(at ?? 0, after(draft, afterMs)) : null,
    lastError: error,
    holder: null,
    caller: command.caller ?? anonymous,
    input: command.input,
  };
}

function addAction(draft: Draft, tenantId: number, first: ActionRow): Failure {
  const parts = { tenantId, name: actionsTable, columns: actionColumns, keyPlaces: [0] };
  const table = draft.table(tenantId, actionsTable) ?? addTable(draft, parts);
  if ('code' in table) return table;
  const { action, runId, dueAt: askedAt } = first;
  const dueAt = askedAt === null ? null : dueInStartOrder(draft, tenantId, action, { dueAt: askedAt, runId });
  const row = dueAt === askedAt ? first : { ...first, dueAt };
  const expiresAt = askedAt === draft.timestamp ? undefined : (dueAt ?? after(draft, failedActionKeptMs));
  const fields = parseFields(actionsTable, row);
  const insert = { type: 'Insert', tenantId, table: actionsTable, row: fields, expiresAt: expiresAt ?? null } as const;
  const failure = insertRow(draft, table, fields, insert, null);
  if (failure === undefined) listAction(draft, { tenantId, expiresAt, row });
  return failure;
}

/**
 * Adds a row to `$actions`. After a rejection the caller must roll back the draft, because that table may already have
 * been created.
 */
export function applyStartAction(draft: Draft, command: StartAction): Failure {
  assert(draft.canUndoWrites, 'starting an action can be undone');
  const { tenantId } = command;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const runId = command.runId ?? nextUuid(draft, tenantId);
  const exists = command.runId !== undefined && findAction(draft, tenantId, runId) !== undefined;
  const failure = exists ? undefined : addAction(draft, tenantId, firstRow(draft, command, runId));
  if (failure !== undefined) return failure;
  // Return the run id only if the cluster generated it. An id that the client chose may be tenant data, and the stored
  // outcome is kept even after the tenant is deleted.
  draft.context.result = command.runId === undefined ? { runId } : { skipped: exists };
  return undefined;
}

export function applyRetryAction(draft: Draft, { tenantId, runId }: RetryAction): Failure {
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const action = findAction(draft, tenantId, runId);
  const retried = action?.expiresAt !== undefined && action.row.state !== 'running';
  if (retried) {
    const failures = action.row.state === 'failed' ? 0 : action.row.failures;
    updateAction(draft, action, { state: 'pending', failures, dueAt: draft.timestamp }, undefined);
  }
  draft.context.result = { retried };
  return undefined;
}

export function applyCancelAction(draft: Draft, { tenantId, runId }: CancelAction): Failure {
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const action = findAction(draft, tenantId, runId);
  if (action !== undefined) removeAction(draft, action);
  draft.context.result = { cancelled: action !== undefined };
  return undefined;
}

function wait(draft: Draft, action: StartedAction, set: Partial<ActionRow>, ms: number): void {
  const dueAt = after(draft, ms);
  updateAction(draft, action, { state: 'pending', holder: null, dueAt, ...set }, dueAt);
}

/** More doublings than this exceed the longest backoff. */
const doublingsMax = 30;

function fail(draft: Draft, action: StartedAction, event: Extract<ActionStep['event'], { type: 'failed' }>): void {
  const { message: lastError, jitterPermille } = event;
  const isFinal = event.isFinal === true;
  const { attempts, backoffMs } = action.row;
  // A failed attempt of a frozen tenant does not count, because the freeze may have caused it.
  if (!isFinal && draft.tenant(action.tenantId)?.isFrozen === true)
    return wait(draft, action, { lastError }, backoffMs);
  const failures = action.row.failures + 1;
  if (isFinal || failures >= attempts) {
    const set = { state: 'failed', holder: null, dueAt: null, failures, lastError } as const;
    return updateAction(draft, action, set, after(draft, failedActionKeptMs));
  }
  const waitMs = backoffMs * (1 << Math.min(failures - 1, doublingsMax));
  const permille = draft.rules.hasBackoffJitter && isNatural(jitterPermille) ? jitterPermille : 0;
  const jitterMs = Math.floor((waitMs * permille) / 1000);
  wait(draft, action, { failures, lastError }, Math.min(waitMs + jitterMs, actionBackoffMsMax));
}

function advance(draft: Draft, action: StartedAction, event: ActionStep['event']): void {
  const { attempt, holder } = action.row;
  switch (event.type) {
    case 'lease': {
      const set = {
        state: 'running',
        holder: event.holder,
        attempt: attempt + (event.holder === holder ? 0 : 1),
      } as const;
      return updateAction(draft, action, set, after(draft, actionLeaseMs));
    }
    case 'ok':
      return removeAction(draft, action);
    case 'failed':
      return fail(draft, action, event);
    case 'notRun':
      return wait(draft, action, { attempt: attempt - 1 }, actionReturnedWaitMs);
    default:
      return unreachable(event);
  }
}

export function applyAdvanceActions(draft: Draft, { tenantId, steps }: AdvanceActions): undefined {
  for (const { runId, version, event } of steps) {
    const action = findAction(draft, tenantId, runId);
    if (action?.version === version) advance(draft, action, event);
  }
}

/**
 * Handles a row of `$actions` that has reached its expiry. A lost lease is no failure, because the attempt may never
 * have begun.
 */
export function expireAction(draft: Draft, tenantId: number, key: string): void {
  const action = readAction(draft, tenantId, key);
  assert(action !== undefined, 'a due action exists');
  spend(draft, 2 * timerWork.timer + Math.ceil(action.row.input.length * timerWork.byte));
  if (action.row.state === 'failed') removeAction(draft, action);
  else updateAction(draft, action, { state: 'pending' }, undefined);
}

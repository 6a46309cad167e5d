import { assert, utf8Length } from '@kimberlite/base';
import {
  type CommandResult,
  type KernelError,
  type Parsed,
  type Precondition,
  type Read,
  returnedBytesMax,
  type Transaction,
  type TransactionPart,
  transactionPartsMax,
} from '@kimberlite/language';
import { type LoggedMutation, restoreRejection, runOf, within } from '@kimberlite/language/commands';
import type { PackedFields } from '@kimberlite/language/packed';
import { applyCancelAction, applyRetryAction, applyStartAction } from '../commands/due/apply-actions.ts';
import { applyCancel, applySchedule } from '../commands/due/apply-schedule.ts';
import { applyRetryTimer } from '../commands/due/failed-timers.ts';
import { applyBulkCommand } from '../commands/rows/apply-bulk.ts';
import { applyMessage } from '../commands/rows/apply-message.ts';
import { applyRowCommand, checkedKey, isRowWrite } from '../commands/rows/apply-row.ts';
import { readProblem } from '../commands/rows/check-read.ts';
import { guardFailure } from '../commands/rows/guard.ts';
import { applySignOut } from '../commands/tenants/sign-out.ts';
import type { Draft } from '../draft/draft.ts';
import { reserveReturned, returnedProblem, spend, surcharge } from '../draft/write-limits.ts';
import { isCurrent, storeChanges } from '../mutations/store-mutation.ts';
import { callFailure, conflict, diskFull, heapFull } from '../rejections/reject-call.ts';
import { preconditionFailed } from '../rejections/reject-row.ts';
import { tenantNotFound } from '../rejections/reject-schema.ts';
import { shownKey } from '../rows/shown-key.ts';

// A transaction runs under a savepoint, which its first rejection rolls back.

/** Why a precondition does not hold. */
function objection(draft: Draft, tenantId: number, condition: Precondition<PackedFields>): KernelError | undefined {
  const table = draft.table(tenantId, condition.table);
  if (table === undefined) return draft.missingTable(tenantId, condition.table);
  const key = checkedKey(table, condition.key, draft.version);
  if (typeof key !== 'string') return key;
  const row = table.rows.get(key);
  const { exists, version, where } = condition;
  const actual = row?.version ?? 0;
  const expected = exists === false ? 0 : (version ?? null);
  if (expected === null ? actual === 0 : actual !== expected) {
    return preconditionFailed(table, shownKey(table, condition.key), expected, actual);
  }
  if (where === undefined) return undefined;
  assert(row !== undefined, 'validation rejects where combined with exists: false');
  return guardFailure(draft, table, row, where);
}

/** Applies a command, or returns its rejection. */
export type Handler<C> = (draft: Draft, command: C) => KernelError | undefined;

interface PartHandler<C> {
  readonly apply: Handler<C>;
  /** Whether it can reject the command after it has changed the draft. */
  readonly needsSavepoint: boolean;
}

const rowHandler = { apply: applyRowCommand, needsSavepoint: false };
const bulkHandler = { apply: applyBulkCommand, needsSavepoint: true };

const partHandlers: { readonly [Type in TransactionPart['type']]: PartHandler<Parsed<Type>> } = {
  Insert: rowHandler,
  Update: rowHandler,
  Upsert: rowHandler,
  Delete: rowHandler,
  Increment: rowHandler,
  InsertMany: bulkHandler,
  UpdateWhere: bulkHandler,
  DeleteWhere: bulkHandler,
  Publish: { apply: applyMessage, needsSavepoint: false },
  Send: { apply: applyMessage, needsSavepoint: false },
  Schedule: { apply: applySchedule, needsSavepoint: true },
  Cancel: { apply: applyCancel, needsSavepoint: false },
  StartAction: { apply: applyStartAction, needsSavepoint: true },
  RetryAction: { apply: applyRetryAction, needsSavepoint: false },
  CancelAction: { apply: applyCancelAction, needsSavepoint: false },
  RetryTimer: { apply: applyRetryTimer, needsSavepoint: false },
  SignOut: { apply: applySignOut, needsSavepoint: true },
};

export const handlerOf = (command: TransactionPart<PackedFields>) =>
  partHandlers[command.type] as PartHandler<typeof command>;

/** Applies a command that a transaction could hold, outside a transaction. */
export function applyAlone(draft: Draft, command: TransactionPart<PackedFields>): KernelError | undefined {
  const { apply, needsSavepoint } = handlerOf(command);
  return needsSavepoint ? draft.atomically(apply, command) : apply(draft, command);
}

/**
 * Applies a transaction, or returns its rejection. `mayGrow` is whether it may add data. It is ignored for a mutation's
 * logged run, which the primary has already checked.
 */
export function applyTransaction(
  draft: Draft,
  command: Transaction<PackedFields>,
  mayGrow = true,
): KernelError | undefined {
  const run = runOf(command);
  if (run !== undefined) return applyRun(draft, command, run);
  const { tenantId, if: conditions, commands } = command;
  assert(conditions.length <= transactionPartsMax, 'a transaction has a bounded number of preconditions');
  assert(commands.length <= transactionPartsMax, 'a transaction has a bounded number of commands');
  for (let i = 0; i < conditions.length; i++) {
    const problem = objection(draft, tenantId, conditions[i] as Precondition<PackedFields>);
    if (problem !== undefined) return staleRead(draft, command) ?? within(`if[${i}]`, problem);
  }
  if (!mayGrow) return draft.atomically(applyWithoutGrowth, command);
  const isPlain = command.reads === undefined && command.result === undefined;
  const isSimple =
    commands.length === 0 ||
    (isPlain && commands.length === 1 && !handlerOf(commands[0] as TransactionPart<PackedFields>).needsSavepoint);
  return isSimple ? applyParts(draft, command) : draft.atomically(applyParts, command);
}

function applyWithoutGrowth(draft: Draft, command: Transaction<PackedFields>): KernelError | undefined {
  const { usedBytes } = draft;
  return applyParts(draft, command) ?? (draft.usedBytes > usedBytes ? diskFull() : undefined);
}

/**
 * Applies the changes of a mutation that the primary has run. If the tenant is still as the mutation found it
 * (`isCurrent`), the checks made during that run still hold, and are not repeated.
 */
function applyRun(draft: Draft, command: Transaction<PackedFields>, run: LoggedMutation): KernelError | undefined {
  const { tenantId, failure, result = '' } = command;
  const { changes } = run;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  if (!isCurrent(draft, tenantId, run)) return conflict(tenantId, null);
  if (changes !== null) {
    if (changes.work > 0) spend(draft, changes.work);
    if (changes.surcharge > 0) surcharge(draft, changes.surcharge);
    if (changes.rejection !== undefined || failure !== undefined) {
      draft.lastRunPosition = draft.position;
      return changes.rejection === undefined ? endRun(draft, command, result) : restoreRejection(changes.rejection);
    }
    const { context } = draft;
    // Skip the savepoint only if the result is sure to fit in the reply. A UTF-16 unit takes at most three bytes.
    if (context.storeOrThrow && returnedProblem(draft, 3 * result.length + resultOverheadBytes) === undefined) {
      context.timerMoved = false;
      context.storeOrThrow(changes);
      draft.lastRunPosition = draft.position;
      return endRun(draft, command, result);
    }
  }
  const problem = draft.atomically(changes === null ? applyParts : applyChanges, command);
  if (problem === undefined) draft.lastRunPosition = draft.position;
  return problem;
}

function applyChanges(draft: Draft, command: Transaction<PackedFields>): KernelError | undefined {
  const { tenantId, result = '' } = command;
  const changes = runOf(command)?.changes;
  return changes && storeChanges(draft, tenantId, changes) ? endRun(draft, command, result) : conflict(tenantId, null);
}

const noReads: readonly never[] = [];

/**
 * The conflict, if a read from before the transaction's first write has changed. It is checked when a precondition
 * fails: the precondition may have been computed from the stale read, so running the transaction again could succeed.
 */
function staleRead(draft: Draft, { tenantId, reads = noReads }: Transaction<PackedFields>): KernelError | undefined {
  for (let i = 0; i < reads.length && ((reads[i] as Read<PackedFields>).after ?? 0) === 0; i++) {
    const problem = readProblem(draft, tenantId, reads[i] as Read<PackedFields>, null);
    if (problem !== undefined) return within(`reads[${i}]`, problem);
  }
  return undefined;
}

function applyParts(draft: Draft, transaction: Transaction<PackedFields>): KernelError | undefined {
  const { tenantId, commands, reads = noReads } = transaction;
  const results = new Array<CommandResult | null>(commands.length);
  let next = 0;
  for (let i = 0; ; i++) {
    // Check the reads that came before command `i`. After the last command, check all remaining reads, even those whose
    // `after` exceeds the number of commands.
    for (
      ;
      next < reads.length && (i === commands.length || ((reads[next] as Read<PackedFields>).after ?? 0) <= i);
      next++
    ) {
      const problem = readProblem(draft, tenantId, reads[next] as Read<PackedFields>, i === 0 ? null : results[i - 1]);
      if (problem !== undefined) return within(`reads[${next}]`, problem);
    }
    if (i === commands.length) break;
    const each = commands[i] as TransactionPart<PackedFields>;
    assert(each.tenantId === tenantId, 'a transaction is about one tenant');
    const { deferredCount } = draft;
    const problem = isRowWrite(each) ? applyRowCommand(draft, each) : handlerOf(each).apply(draft, each);
    if (problem !== undefined) return within(`commands[${i}]`, problem);
    draft.attributeDeferred(deferredCount, 'commands', i);
    results[i] = draft.context.result ?? null;
    draft.context.result = undefined;
  }
  if (transaction.result !== undefined) return endRun(draft, transaction, transaction.result);
  draft.context.result = { results };
  return undefined;
}

/** What a result takes in a reply beyond its text. */
const resultOverheadBytes = 32;

/**
 * Stores the result of a function's run, or returns its failure. The result has the form of a returned row, so the
 * limits of replies and the erasure of deleted tenants cover it.
 */
function endRun(draft: Draft, { tenantId, failure }: Transaction<PackedFields>, json: string): KernelError | undefined {
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  if (failure === 'DiskFull' && draft.rules.reportsFullHeap) return heapFull(json) ?? diskFull();
  if (failure !== undefined) return callFailure(tenantId, failure, json);
  if (json === '') return undefined;
  const problem = reserveReturned(draft, Math.min(returnedBytesMax, utf8Length(json) + resultOverheadBytes));
  if (problem === undefined) draft.context.result = { row: { json } };
  return problem;
}

import { assert } from '@kimberlite/base';
import { applyBulkCommand } from './apply-bulk.ts';
import { applyMessage } from './apply-message.ts';
import { applyCancel, applySchedule } from './apply-schedule.ts';
import { applyRowCommand, checkedKey } from './apply-row.ts';
import { guardFailure } from './guard.ts';
import { shownKey } from '../values/shown-key.ts';
import type { CommandOf, Precondition, Transaction, TransactionPart } from '../command.ts';
import type { Draft } from '../state/draft.ts';
import type { KernelError } from '../error.ts';
import { transactionPartsMax } from '../limits.ts';
import type { CommandResult } from '../outcome.ts';
import type { Fields } from '../values/packed-fields.ts';
import { preconditionFailed } from '../rejections/reject-row.ts';
import { within } from '../rejections/stored-rejection.ts';

// A transaction runs under a savepoint, which its first rejection rolls back.

/** Why a precondition does not hold. */
function objection(draft: Draft, tenantId: number, condition: Precondition<Fields>): KernelError | undefined {
  const table = draft.table(tenantId, condition.table);
  if (table === undefined) return draft.missingTable(tenantId, condition.table);
  const key = checkedKey(table, condition.key);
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

const partHandlers: { readonly [Type in TransactionPart['type']]: PartHandler<CommandOf<Type>> } = {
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
};

const handlerOf = (command: TransactionPart<Fields>) => partHandlers[command.type] as PartHandler<typeof command>;

/** Applies a command that a transaction could hold, outside a transaction. */
export function applyAlone(draft: Draft, command: TransactionPart<Fields>): KernelError | undefined {
  const { apply, needsSavepoint } = handlerOf(command);
  return needsSavepoint ? draft.atomically(apply, command) : apply(draft, command);
}

export function applyTransaction(draft: Draft, command: Transaction<Fields>): KernelError | undefined {
  const { tenantId, if: conditions, commands } = command;
  assert(conditions.length <= transactionPartsMax, 'a transaction has a bounded number of preconditions');
  assert(
    commands.length > 0 && commands.length <= transactionPartsMax,
    'a transaction has a bounded number of commands',
  );
  for (let i = 0; i < conditions.length; i++) {
    const problem = objection(draft, tenantId, conditions[i] as Precondition<Fields>);
    if (problem !== undefined) return within(`if[${i}]`, problem);
  }
  const isSimple = commands.length === 1 && !handlerOf(commands[0] as TransactionPart<Fields>).needsSavepoint;
  return isSimple ? applyParts(draft, command) : draft.atomically(applyParts, command);
}

function applyParts(draft: Draft, { tenantId, commands }: Transaction<Fields>): KernelError | undefined {
  const results = new Array<CommandResult | null>(commands.length);
  for (let i = 0; i < commands.length; i++) {
    const each = commands[i] as TransactionPart<Fields>;
    assert(each.tenantId === tenantId, 'a transaction is about one tenant');
    const problem = handlerOf(each).apply(draft, each);
    if (problem !== undefined) return within(`commands[${i}]`, problem);
    results[i] = draft.result ?? null;
    draft.result = undefined;
  }
  draft.result = { results };
  return undefined;
}

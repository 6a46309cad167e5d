import { assert } from '@kimberlite/base';
import { applyBulkCommand } from './apply-bulk.ts';
import { applyMessage } from './apply-message.ts';
import { applyCancel, applySchedule } from './apply-schedule.ts';
import { applyRowCommand, checkedKey, whereFailure } from './apply-row.ts';
import { shownKey } from './build-row.ts';
import type { CommandOf, Precondition, Transaction, TransactionPart } from '../command.ts';
import type { Draft } from '../state/draft.ts';
import type { KernelError } from '../error.ts';
import { transactionPartsMax } from '../limits.ts';
import type { CommandResult } from '../outcome.ts';
import type { Fields } from '../values/packed-fields.ts';
import { preconditionFailed } from '../rejections/reject-row.ts';
import { within } from '../rejections/stored-rejection.ts';

// A transaction runs on a fork of the draft, which is adopted if all commands succeed and dropped at the first
// rejection. Commands therefore need no undo code.

/** Why a precondition does not hold. */
function objection(draft: Draft, tenantId: number, condition: Precondition): KernelError | undefined {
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
  return whereFailure(draft, table, condition.key, row, where);
}

/** Applies a command, or returns its rejection. */
export type Handler<C> = (draft: Draft, command: C) => KernelError | undefined;

interface PartHandler<C> {
  readonly apply: Handler<C>;
  /** Whether it can reject the command after it has changed the draft. */
  readonly needsFork: boolean;
}

const rowHandler = { apply: applyRowCommand, needsFork: false };
const bulkHandler = { apply: applyBulkCommand, needsFork: true };

const partHandlers: { readonly [Type in TransactionPart['type']]: PartHandler<CommandOf<Type>> } = {
  Insert: rowHandler,
  Update: rowHandler,
  Upsert: rowHandler,
  Delete: rowHandler,
  Increment: rowHandler,
  InsertMany: bulkHandler,
  UpdateWhere: bulkHandler,
  DeleteWhere: bulkHandler,
  Publish: { apply: applyMessage, needsFork: false },
  Send: { apply: applyMessage, needsFork: false },
  Schedule: { apply: applySchedule, needsFork: true },
  Cancel: { apply: applyCancel, needsFork: false },
};

const handlerOf = (command: TransactionPart<Fields>) => partHandlers[command.type] as PartHandler<typeof command>;

/** Applies a command that a transaction could hold, outside a transaction. */
export function applyAlone(draft: Draft, command: TransactionPart<Fields>): KernelError | undefined {
  const { apply, needsFork } = handlerOf(command);
  if (!needsFork) return apply(draft, command);
  const fork = draft.fork();
  const problem = apply(fork, command);
  if (problem === undefined) draft.become(fork);
  else draft.drop(fork);
  return problem;
}

export function applyTransaction(draft: Draft, command: Transaction<Fields>): KernelError | undefined {
  const { tenantId, if: conditions, commands } = command;
  assert(conditions.length <= transactionPartsMax, 'a transaction has a bounded number of preconditions');
  assert(
    commands.length > 0 && commands.length <= transactionPartsMax,
    'a transaction has a bounded number of commands',
  );
  for (let i = 0; i < conditions.length; i++) {
    const problem = objection(draft, tenantId, conditions[i] as Precondition);
    if (problem !== undefined) return within(`if[${i}]`, problem);
  }
  // A rejected write to one row has changed nothing, so it needs no fork if it is alone.
  const fork = commands.length === 1 && !commands.some((part) => handlerOf(part).needsFork) ? draft : draft.fork();
  const results: (CommandResult | null)[] = [];
  for (let i = 0; i < commands.length; i++) {
    const each = commands[i] as TransactionPart<Fields>;
    assert(each.tenantId === tenantId, 'a transaction is about one tenant');
    const problem = handlerOf(each).apply(fork, each);
    if (problem !== undefined) {
      if (fork !== draft) draft.drop(fork);
      return within(`commands[${i}]`, problem);
    }
    results.push(fork.result ?? null);
    fork.result = undefined;
  }
  fork.result = { results };
  if (fork !== draft) draft.become(fork);
  return undefined;
}

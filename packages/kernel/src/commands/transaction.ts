import { assert } from '@kimberlite/base';
import { applyRowCommand, checkedKey } from './apply-row.ts';
import { shownKey } from './build-row.ts';
import type { Precondition, RowCommand, Transaction } from '../command.ts';
import type { Draft } from '../state/draft.ts';
import type { KernelError } from '../error.ts';
import { transactionPartsMax } from '../limits.ts';
import type { CommandResult } from '../outcome.ts';
import { Matcher } from '../query/matcher.ts';
import { compileWhere } from '../query/where-operators.ts';
import type { Fields } from '../values/packed-fields.ts';
import * as reject from '../rejections/reject.ts';

// All or nothing: the commands run on a fork of the draft, which is taken over when all of them went through and dropped
// at the first rejection. So whatever a command may change is undone without anybody having to know of it here.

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
    return reject.preconditionFailed(table, shownKey(table, condition.key), expected, actual);
  }
  if (where === undefined) return undefined;
  const predicate = compileWhere(table, where, draft.version);
  if (!predicate.ok) return predicate.error;
  assert(row !== undefined, 'validation rejects where combined with exists: false');
  if (new Matcher(predicate.value, table).matches(row)) return undefined;
  return reject.columnsDiffer(table, shownKey(table, condition.key), Object.keys(where), actual);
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
    if (problem !== undefined) return reject.within(`if[${i}]`, problem);
  }
  // What is rejected has changed nothing, so a command that is alone needs no fork.
  const fork = commands.length === 1 ? draft : draft.fork();
  const results: (CommandResult | null)[] = [];
  for (let i = 0; i < commands.length; i++) {
    const each = commands[i] as RowCommand<Fields>;
    assert(each.tenantId === tenantId, 'a transaction is about one tenant');
    const problem = applyRowCommand(fork, each);
    if (problem !== undefined) {
      if (fork !== draft) draft.drop(fork);
      return reject.within(`commands[${i}]`, problem);
    }
    results.push(fork.result ?? null);
    fork.result = undefined;
  }
  fork.result = { results };
  if (fork !== draft) draft.become(fork);
  return undefined;
}

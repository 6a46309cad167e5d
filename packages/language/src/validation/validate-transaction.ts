import { err, ok, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { Precondition, Schedule, Transaction, TransactionPart } from '../commands/command.ts';
import { partsIn } from '../commands/command-definitions.ts';
import type { KernelError } from '../commands/error.ts';
import { conditionsMax, transactionPartsMax } from '../limits/limits.ts';
import type { Where } from '../queries/query-types.ts';
import { within } from '../commands/stored-rejection.ts';
import { type Allowance, checkWhere, whereProblem } from './validate-where.ts';
import { withReturning, writeCheck } from './validate-write.ts';
import { checkRunCommand, checkStartAction } from './validate-action.ts';
import { checkRun, checkTimerCall } from './validate-call.ts';
import { checkDelivery, checkTiming } from './validate-delivery.ts';
import { checkRetryTimer, checkTimerPast } from './validate-due.ts';
import { checkSignOut } from './validate-revocation.ts';
import {
  addGiven,
  type Check,
  checkDelete,
  checkInsert,
  checkUpdate,
  checkUpsert,
  type Given,
} from './validate-row-command.ts';
import {
  checkMembers,
  checkName,
  checkRow,
  checkTenantId,
  checkWhole,
  invalid,
  type Unknowns,
} from './validate-value.ts';
import { rulesIn } from './rules.ts';

/** The checks of the commands that a transaction may hold. They also check such a command when it is sent alone. */
export const partChecks: Readonly<Record<TransactionPart['type'], Check<TransactionPart>>> = {
  Insert: withReturning(checkInsert),
  Update: withReturning(checkUpdate),
  Upsert: withReturning(checkUpsert),
  Delete: withReturning(checkDelete),
  Increment: withReturning(writeCheck('Increment')),
  InsertMany: withReturning(writeCheck('InsertMany')),
  UpdateWhere: withReturning(writeCheck('UpdateWhere')),
  DeleteWhere: withReturning(writeCheck('DeleteWhere')),
  Publish: (value, given) => checkDelivery('Publish', value, given),
  Send: (value, given) => checkDelivery('Send', value, given),
  Schedule: checkSchedule,
  Cancel: (value, given) => checkDelivery('Cancel', value, given),
  StartAction: checkStartAction,
  RetryAction: (value, given) => checkRunCommand('RetryAction', value, given),
  CancelAction: (value, given) => checkRunCommand('CancelAction', value, given),
  SignOut: checkSignOut,
  RetryTimer: checkRetryTimer,
};

/** Checks one command of a transaction. */
export function checkPart(
  value: unknown,
  tenantId: number,
  version: number,
  isScheduled: boolean,
): Result<TransactionPart, KernelError> {
  if (!isRecord(value)) return invalid('', ['part', value]);
  const { tenantId: own = tenantId } = value;
  const type = value['type'] as TransactionPart['type'];
  const parts = partsIn(version);
  const allowed = parts.get(type);
  if (allowed === undefined) return invalid('type', ['partType', [...parts.keys()].join(', '), type]);
  if (own !== tenantId) return invalid('tenantId', ['partTenant', tenantId]);
  if (value['idempotencyId'] !== undefined) {
    return invalid('idempotencyId', ['partIdempotencyId']);
  }
  const known = checkMembers(value, '', allowed);
  if (!known.ok) return known;
  if (isScheduled && (type === 'Schedule' || value['returning'] !== undefined)) {
    return invalid(type === 'Schedule' ? 'type' : 'returning', [
      'rule',
      'a scheduled transaction cannot schedule timers or return rows; use everyMs to repeat it, and a watch to see its rows',
    ]);
  }
  return partChecks[type](value, { tenantId }, version);
}

/** All preconditions of a transaction share one `allowance` of conditions. */
function checkPrecondition(value: unknown, allowance: Allowance): Result<Precondition, KernelError> {
  if (!isRecord(value)) return invalid('', ['precondition', value]);
  const known = checkMembers(value, '', rulesIn(allowance.version).preconditionMembers);
  if (!known.ok) return known;
  const table = checkName(value['table'], 'table');
  if (!table.ok) return table;
  const key = checkRow(value['key'], 'key');
  if (!key.ok) return key;
  const { exists, version, where, nulls } = value;
  const condition: { -readonly [K in keyof Precondition]: Precondition[K] } = { table: table.value, key: key.value };
  if (exists !== undefined && typeof exists !== 'boolean') return invalid('exists', ['flag', exists]);
  if (exists === false) {
    if (version === undefined && where === undefined) return ok({ ...condition, exists });
    return invalid('exists', ['absentRow']);
  }
  if (version !== undefined) {
    const checked = checkWhole(version, 'version', 1, Number.MAX_SAFE_INTEGER);
    if (!checked.ok) return checked;
    condition.version = checked.value;
  }
  const rewritten =
    nulls === undefined ? ok(where) : checkWhere(where === undefined ? {} : where, allowance.version, nulls);
  if (!rewritten.ok) return rewritten;
  if (where === undefined) return ok(condition);
  const problem = whereProblem(rewritten.value, 'where', allowance);
  return problem === undefined ? ok({ ...condition, where: rewritten.value as Where }) : err(problem);
}

/** Checks each item of a list. A rejection names the item's index. */
function checkParts<T>(
  value: unknown,
  path: string,
  least: number,
  check: (part: unknown) => Result<T, KernelError>,
): Result<readonly T[], KernelError> {
  if (!Array.isArray(value) || value.length < least || value.length > transactionPartsMax) {
    return invalid(path, ['parts', least, transactionPartsMax, value]);
  }
  const parts: T[] = [];
  for (let i = 0; i < value.length; i++) {
    const part = check(value[i]);
    if (!part.ok) return err(within(`${path}[${i}]`, part.error));
    parts.push(part.value);
  }
  return ok(parts);
}

export function checkTransaction(
  value: Unknowns,
  given: Given,
  version: number,
  isScheduled = false,
): Result<Transaction, KernelError> {
  const tenantId = checkTenantId(given.tenantId ?? value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const allowance = { left: conditionsMax, version };
  const conditions = checkParts(value['if'] ?? [], 'if', 0, (part) => checkPrecondition(part, allowance));
  if (!conditions.ok) return conditions;
  const mayBeEmpty = value['result'] !== undefined || value['call'] !== undefined;
  const commands = checkParts(
    mayBeEmpty ? (value['commands'] ?? []) : value['commands'],
    'commands',
    mayBeEmpty ? 0 : 1,
    (part) => checkPart(part, tenantId.value, version, isScheduled),
  );
  if (!commands.ok) return commands;
  const transaction: Transaction = {
    type: 'Transaction',
    tenantId: tenantId.value,
    if: conditions.value,
    commands: commands.value,
  };
  addGiven(transaction, undefined, given);
  return checkRun(transaction, value, version);
}

function checkSchedule(value: Unknowns, given: Given, version: number): Result<Schedule, KernelError> {
  const timing = checkTiming(value);
  if (!timing.ok) return timing;
  const transaction = checkTransaction(value, given, version, true);
  if (!transaction.ok) return transaction;
  const past = checkTimerPast(value);
  if (!past.ok) return past;
  const schedule: Schedule = { ...transaction.value, type: 'Schedule', ...timing.value, ...past.value };
  if (value['call'] === undefined) return ok(schedule);
  if (schedule.if.length + schedule.commands.length > 0) return invalid('call', ['rule', 'excludes if and commands']);
  const call = checkTimerCall(value);
  return call.ok ? ok({ call: call.value, ...schedule }) : call;
}

import { isInForce, isWellFormed, ok, type Result, tokenLengthMax } from '@kimberlite/base';
import type { CallFailureKind, Invoke, Read, TimerCall, Transaction } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { transactionReadsMax } from '../limits/limits.ts';
import { within } from '../commands/stored-rejection.ts';
import { isRecord } from '../values/canonical-json.ts';
import { checkLabel } from './validate-delivery.ts';
import { checkQuery } from './validate-query.ts';
import type { Given } from './validate-row-command.ts';
import {
  checkMembers,
  checkName,
  checkRow,
  checkTenantId,
  checkWhole,
  invalid,
  type Unknowns,
} from './validate-value.ts';

// Calls to functions, and the members of a transaction that reads. They need protocol version 3.

type Checked<T> = Result<T, KernelError>;
type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export const isText = (value: unknown): value is string => typeof value === 'string' && isWellFormed(value);

function checkCall({ name, input }: Unknowns, prefix: string): Checked<Pick<Invoke, 'name' | 'input'>> {
  const checked = checkName(name, `${prefix}name`);
  if (!checked.ok) return checked;
  return isText(input) ? ok({ name: checked.value, input }) : invalid(`${prefix}input`, ['rule', 'must be JSON text']);
}

function addRetryRejected(command: { retryRejected?: boolean }, { retryRejected }: Unknowns): Checked<undefined> {
  if (retryRejected === true) command.retryRejected = true;
  const isValid = retryRejected === undefined || typeof retryRejected === 'boolean';
  return isValid ? ok(undefined) : invalid('retryRejected', ['flag', retryRejected]);
}

export function checkInvoke(value: Unknowns, { idempotencyId }: Given): Checked<Invoke> {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const call = checkCall(value, '');
  if (!call.ok) return call;
  const { name, input } = call.value;
  const invoke: Mutable<Invoke> = { type: 'Invoke', tenantId: tenantId.value, name, input };
  if (idempotencyId !== undefined) invoke.idempotencyId = idempotencyId;
  const flag = addRetryRejected(invoke, value);
  if (!flag.ok) return flag;
  const { token } = value;
  if (token === undefined) return ok(invoke);
  if (!isText(token) || token.length > tokenLengthMax)
    return invalid('token', ['rule', `must be text of at most ${tokenLengthMax} characters`]);
  invoke.token = token;
  return ok(invoke);
}

/** Checks the `call` of a Schedule. */
export function checkTimerCall({ call: value, at, everyMs }: Unknowns): Checked<TimerCall> {
  if (!isRecord(value)) return invalid('call', ['rule', 'must be an object with name and input']);
  const known = checkMembers(value, 'call', ['name', 'input', 'cron', 'timeZone']);
  if (!known.ok) return known;
  const checked = checkCall(value, 'call.');
  if (!checked.ok) return checked;
  const call: Mutable<TimerCall> = checked.value;
  for (const name of ['cron', 'timeZone'] as const) {
    if (value[name] === undefined) continue;
    const text = checkLabel(value[name], `call.${name}`);
    if (!text.ok) return text;
    call[name] = text.value;
  }
  const isSound = call.cron === undefined ? call.timeZone === undefined : at !== undefined && everyMs === undefined;
  return isSound ? ok(call) : invalid('call.cron', ['rule', 'needs at, excludes everyMs, and must accompany timeZone']);
}

const readMembers = ['after', 'table', 'key', 'query', 'version', 'digest'];

function checkSource(value: Unknowns, read: Mutable<Read>, tenantId: number, version: number): Checked<Read> {
  const { table, key, query } = value;
  if (query !== undefined && table === undefined && key === undefined) {
    const checked = checkQuery(query, version);
    if (!checked.ok) return checked;
    read.query = checked.value;
    return checked.value.tenantId === tenantId ? ok(read) : invalid('query.tenantId', ['partTenant', tenantId]);
  }
  if (query !== undefined) return invalid('query', ['rule', 'excludes table and key']);
  if (table === undefined && key === undefined) return ok(read);
  const name = checkName(table, 'table');
  if (!name.ok) return name;
  const row = checkRow(key, 'key');
  return row.ok ? ok(Object.assign(read, { table: name.value, key: row.value })) : row;
}

function checkRead(value: unknown, tenantId: number, version: number): Checked<Read> {
  if (!isRecord(value)) return invalid('', ['rule', 'a read must be an object']);
  const known = checkMembers(value, '', readMembers);
  if (!known.ok) return known;
  const read: Mutable<Read> = {};
  for (const name of ['after', 'version', 'digest'] as const) {
    if (value[name] === undefined) continue;
    const number = checkWhole(value[name], name, 0, Number.MAX_SAFE_INTEGER);
    if (!number.ok) return number;
    read[name] = number.value;
  }
  if (
    read.version === undefined ? read.digest === undefined : read.digest !== undefined || value['key'] === undefined
  ) {
    return invalid('digest', ['rule', 'specify digest, or for a read by key either digest or version']);
  }
  return checkSource(value, read, tenantId, version);
}

/** The kinds of failure in protocol version 3. A replicated rejection lists them, so they must not change. */
const failureKinds: Readonly<Record<Exclude<CallFailureKind, 'DiskFull' | 'InvalidInput'>, true>> = {
  FunctionRejected: true,
  FunctionFailed: true,
  FunctionNotFound: true,
  InvalidCommand: true,
  PermissionDenied: true,
  Conflict: true,
  NotRun: true,
};

const isFailureKind = (value: unknown, version: number): value is CallFailureKind =>
  value === 'DiskFull' || value === 'InvalidInput'
    ? isInForce(value === 'DiskFull' ? 'segments' : 'callers', version)
    : typeof value === 'string' && Object.hasOwn(failureKinds, value);

/**
 * Checks `reads`, `result`, `failure`, `fingerprint` and `retryRejected`, and adds those that are given to a new
 * transaction.
 */
export function checkRun(transaction: Mutable<Transaction>, value: Unknowns, version: number): Checked<Transaction> {
  const { reads, result, failure, fingerprint } = value;
  if (result !== undefined) {
    if (!isText(result)) return invalid('result', ['rule', 'must be text']);
    transaction.result = result;
  }
  if (failure !== undefined) {
    const kinds = Object.keys(failureKinds).join(', ');
    if (!isFailureKind(failure, version) || result === undefined)
      return invalid('failure', ['rule', `needs result, and must be one of ${kinds}`]);
    transaction.failure = failure;
  }
  if (fingerprint !== undefined) {
    const text = checkLabel(fingerprint, 'fingerprint');
    if (!text.ok) return text;
    transaction.fingerprint = text.value;
  }
  const flag = addRetryRejected(transaction, value);
  if (!flag.ok) return flag;
  if (reads === undefined) return ok(transaction);
  if (!Array.isArray(reads) || reads.length > transactionReadsMax) {
    return invalid('reads', ['parts', 0, transactionReadsMax, reads]);
  }
  const checked: Read[] = [];
  for (const [i, each] of reads.entries()) {
    const read = checkRead(each, transaction.tenantId, version);
    if (!read.ok) return { ok: false, error: within(`reads[${i}]`, read.error) };
    checked.push(read.value);
  }
  transaction.reads = checked;
  return ok(transaction);
}

import { err, ok, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { Precondition, RowCommand, Transaction } from '../command.ts';
import type { KernelError } from '../error.ts';
import { conditionsMax, transactionPartsMax } from '../limits.ts';
import type { Where } from '../query/query-types.ts';
import * as reject from '../rejections/reject.ts';
import { type Allowance, whereProblem } from './validate-where.ts';
import { addGiven, checkRowCommand, rowCommandMembers } from './validate-row-command.ts';
import {
  checkMembers,
  checkName,
  checkRow,
  checkTenantId,
  checkWhole,
  invalid,
  type Unknowns,
} from './validate-value.ts';

const rowCommandTypes = Object.keys(rowCommandMembers) as readonly RowCommand['type'][];

const isRowCommandType = (value: unknown): value is RowCommand['type'] =>
  rowCommandTypes.some((type) => type === value);

function checkCommand(value: unknown, tenantId: number): Result<RowCommand, KernelError> {
  if (!isRecord(value)) return invalid('', ['part', value]);
  const { type, tenantId: own = tenantId } = value;
  if (!isRowCommandType(type)) {
    return invalid('type', ['partType', rowCommandTypes.join(', '), type]);
  }
  if (own !== tenantId) return invalid('tenantId', ['partTenant', tenantId]);
  if (value['idempotencyId'] !== undefined) {
    return invalid('idempotencyId', ['partIdempotencyId']);
  }
  const known = checkMembers(value, '', rowCommandMembers[type]);
  return known.ok ? checkRowCommand(type, value, { tenantId }) : known;
}

/** `allowance`: conditions that all preconditions together may still have. */
function checkPrecondition(value: unknown, allowance: Allowance): Result<Precondition, KernelError> {
  if (!isRecord(value)) return invalid('', ['precondition', value]);
  const known = checkMembers(value, '', ['table', 'key', 'exists', 'version', 'where']);
  if (!known.ok) return known;
  const table = checkName(value['table'], 'table');
  if (!table.ok) return table;
  const key = checkRow(value['key'], 'key');
  if (!key.ok) return key;
  const { exists, version, where } = value;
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
  if (where === undefined) return ok(condition);
  const problem = whereProblem(where, 'where', allowance);
  return problem === undefined ? ok({ ...condition, where: where as Where }) : err(problem);
}

/** Each part of a list, or the first rejection with the place it is about. */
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
    if (!part.ok) return err(reject.within(`${path}[${i}]`, part.error));
    parts.push(part.value);
  }
  return ok(parts);
}

export function checkTransaction(
  value: Unknowns,
  given: { readonly idempotencyId?: string },
  version: number,
): Result<Transaction, KernelError> {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const allowance = { left: conditionsMax, version };
  const conditions = checkParts(value['if'] ?? [], 'if', 0, (part) => checkPrecondition(part, allowance));
  if (!conditions.ok) return conditions;
  const commands = checkParts(value['commands'], 'commands', 1, (part) => checkCommand(part, tenantId.value));
  if (!commands.ok) return commands;
  const transaction: Transaction = {
    type: 'Transaction',
    tenantId: tenantId.value,
    if: conditions.value,
    commands: commands.value,
  };
  addGiven(transaction, undefined, given);
  return ok(transaction);
}

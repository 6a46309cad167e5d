import { ok, type Result } from '@kimberlite/base';
import type { Assignments, BulkCommand, Increment, WriteCommand } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { bulkRowsMax } from '../limits/limits.ts';
import type { Computed, OrderBy, Where } from '../queries/query-types.ts';
import type { Row } from '../values/value.ts';
import { checkOrderBy, checkSelect } from './validate-query.ts';
import { addGiven, type Check, checkExpiry, checkIfVersion, checkTable, type Given } from './validate-row-command.ts';
import { checkRow, checkWhole, invalid, type Unknowns } from './validate-value.ts';
import { checkWhere } from './validate-where.ts';
import { checkComputed, queryScope } from './validate-computed.ts';

// What protocol version 2 adds to the row commands: `returning`, Increment and the commands for several rows.

type Checked = Result<void, KernelError>;
type NewerCommand = Increment | BulkCommand;
type Writable<T> = { -readonly [K in keyof T]: T[K] };

/** A command under construction. */
interface Parts extends Writable<Assignments>, Writable<Given> {
  type: NewerCommand['type'];
  table: string;
  key?: Row;
  rows?: Row[];
  where?: Where;
  orderBy?: readonly OrderBy[];
  limit?: number;
  computed?: Computed;
  assign?: Computed;
}

const operators = ['set', 'add', 'min', 'max'] as const;

function checkAssignments(command: Parts, value: Unknowns): Checked {
  const assigned = new Set<string>(command.assign && Object.keys(command.assign));
  for (const operator of operators) {
    if (value[operator] === undefined) continue;
    const row = checkRow(value[operator], operator);
    if (!row.ok) return row;
    for (const [name, operand] of Object.entries(row.value)) {
      const path = `${operator}.${name}`;
      if (assigned.has(name)) return invalid(path, ['duplicateName', name]);
      if (operand === null && operator !== 'set') return invalid(path, ['rule', 'is null; to store null, use set']);
      assigned.add(name);
    }
    command[operator] = row.value;
  }
  return assigned.size > 0 ? ok(undefined) : invalid('', ['rule', 'has no changes; specify set, add, min or max']);
}

function checkRows(command: Parts, { rows }: Unknowns): Checked {
  if (!Array.isArray(rows) || rows.length > bulkRowsMax) return invalid('rows', ['parts', 0, bulkRowsMax, rows]);
  command.rows = [];
  for (let i = 0; i < rows.length; i++) {
    const row = checkRow(rows[i], `rows[${i}]`, true);
    if (!row.ok) return row;
    command.rows.push(row.value);
  }
  return ok(undefined);
}

function checkExpressions(command: Parts, value: Unknowns, version: number): Checked {
  const scope = queryScope(version, value['nulls']);
  for (const member of ['computed', 'assign'] as const) {
    if (value[member] === undefined) continue;
    const checked = checkComputed(value[member], member, scope);
    if (!checked.ok) return checked;
    if (Object.keys(checked.value).length > 0) command[member] = checked.value;
  }
  return ok(undefined);
}

/** Adds the fields that select the rows to change. Only an Increment may omit `where`. */
function checkTarget(command: Parts, value: Unknowns, version: number): Checked {
  const { where, orderBy, limit } = value;
  const isKeyed = command.type === 'Increment';
  if (isKeyed) {
    const key = checkRow(value['key'], 'key');
    if (!key.ok) return key;
    command.key = key.value;
  } else if (where === undefined) return invalid('where', ['rule', 'is missing; to match every row, use {}']);
  const conditions = checkWhere(where === undefined ? {} : where, version, value['nulls']);
  if (!conditions.ok) return conditions;
  if (where !== undefined) command.where = conditions.value;
  if (orderBy !== undefined) {
    const order = checkOrderBy(orderBy);
    if (!order.ok) return order;
    command.orderBy = order.value;
  }
  if (limit !== undefined) {
    const rows = checkWhole(limit, 'limit', 1, bulkRowsMax);
    if (!rows.ok) return rows;
    command.limit = rows.value;
  }
  const expressions = isKeyed ? undefined : checkExpressions(command, value, version);
  if (expressions?.ok === false) return expressions;
  return command.type === 'DeleteWhere' ? ok(undefined) : checkAssignments(command, value);
}

/** Returns the check of an Increment or a command for several rows. */
export function writeCheck(type: Parts['type']): Check<NewerCommand> {
  return (value, given, version) => {
    const at = checkTable(value, given);
    if (!at.ok) return at;
    const command: Parts = { type, tenantId: at.value.tenantId, table: at.value.table };
    const target = type === 'InsertMany' ? checkRows(command, value) : checkTarget(command, value, version);
    if (!target.ok) return target;
    const ifVersion = checkIfVersion(value, 1);
    if (!ifVersion.ok) return ifVersion;
    addGiven(command, ifVersion.value, given);
    const expiry = checkExpiry(command, value);
    return expiry.ok ? ok(command as NewerCommand) : expiry;
  };
}

/** Extends the check of a write with that of its `returning`. */
export function withReturning(check: Check<WriteCommand>): Check<WriteCommand> {
  return (value, given, version) => {
    const command = check(value, given, version);
    const { returning } = value;
    if (!command.ok || returning === undefined) return command;
    if (returning !== true && !(Array.isArray(returning) && returning.length > 0)) {
      return invalid('returning', ['rule', 'must be true or a list of column names; omit it to return nothing']);
    }
    const columns = returning === true ? ok(true as const) : checkSelect(returning, version, 'returning');
    return columns.ok ? ok(Object.assign(command.value, { returning: columns.value })) : columns;
  };
}

import { ok, protocolVersion, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import { keptValue, toCell } from '../values/cell.ts';
import type { KernelError } from '../commands/error.ts';
import { columnsMax } from '../limits/limits.ts';
import { checkAllowedValues } from './validate-constraints.ts';
import { checkMembers, checkName, checkValue, checkWhole, invalid, type Unknowns } from './validate-value.ts';
import type { Column, ColumnType } from '../values/value.ts';
import { columnRules } from '../values/column-rules.ts';
import { columnTypes } from '../values/column-types.ts';
import { rulesIn } from './rules.ts';

interface TypeAndNull {
  readonly type: ColumnType;
  readonly nullable: boolean;
}

function checkType(value: unknown, path: string, version: number): Result<TypeAndNull, KernelError> {
  const types = columnTypes.filter((type) => columnRules[type].since <= version);
  const type = types.find((name) => value === name || value === `${name}?`);
  if (type === undefined) return invalid(path, ['columnType', types.join(', '), value]);
  return ok({ type, nullable: value !== type });
}

function checkColumn(
  name: string,
  value: unknown,
  path: string,
  known: readonly string[],
  version: number,
): Result<Column, KernelError> {
  if (!isRecord(value)) {
    const type = checkType(value, path, version);
    return type.ok ? ok({ name, ...type.value }) : type;
  }
  const members = checkMembers(value, path, known);
  if (!members.ok) return members;
  const type = checkType(value['type'], `${path}.type`, version);
  if (!type.ok) return type;
  const given = value['nullable'];
  if (given !== undefined && typeof given !== 'boolean') return invalid(`${path}.nullable`, ['flag', given]);
  const nullable = type.value.nullable || given === true;
  const fallback = value['default'];
  const column = checkGenerated({ name, type: type.value.type, nullable }, value, path, version);
  const full = !column.ok || fallback === undefined ? column : checkDefault(column.value, fallback, `${path}.default`);
  return !full.ok || value['values'] === undefined ? full : withValues(full.value, value['values'], path);
}

function withValues(column: Column, given: unknown, path: string): Result<Column, KernelError> {
  if (column.type !== 'text') return invalid(`${path}.values`, ['rule', 'is allowed only for a text column']);
  const values = checkAllowedValues(given, `${path}.values`);
  if (!values.ok) return values;
  const isAllowed = typeof column.default !== 'string' || values.value.includes(column.default);
  return isAllowed
    ? ok({ ...column, values: values.value })
    : invalid(`${path}.default`, ['rule', 'must be one of values']);
}

function checkGenerated(column: Column, value: Unknowns, path: string, version: number): Result<Column, KernelError> {
  const { generated, lastId } = value;
  if (lastId !== undefined && generated !== 'id') {
    return invalid(`${path}.lastId`, ['rule', 'is allowed only with generated: "id"']);
  }
  if (generated === undefined) return ok(column);
  if (generated === 'now' && column.type === 'timestamp') return ok({ ...column, generated });
  if (generated === 'uuid' && column.type === 'uuid') return ok({ ...column, generated });
  if (generated !== 'id' || column.type !== 'int' || column.nullable || value['default'] !== undefined) {
    const rule = 'must be "id" on an int column without null or a default, or "now" on a timestamp column';
    const full = version < columnRules.uuid.since ? rule : `${rule}, or "uuid" on a uuid column`;
    return invalid(`${path}.generated`, ['rule', full]);
  }
  if (lastId === undefined) return ok({ ...column, generated });
  const last = checkWhole(lastId, `${path}.lastId`, 0, Number.MAX_SAFE_INTEGER);
  return last.ok ? ok({ ...column, generated, lastId: last.value }) : last;
}

function checkDefault(column: Column, given: unknown, path: string): Result<Column, KernelError> {
  const value = checkValue(given, path);
  if (!value.ok) return value;
  if (value.value === null) {
    return column.nullable ? ok({ ...column, default: null }) : invalid(path, ['nullDefault']);
  }
  const cell = toCell(column.type, value.value);
  if (cell === undefined) return invalid(path, ['defaultValue', column.type, given]);
  return ok({ ...column, default: keptValue(column.type, cell) });
}

/** `{ id: "int", … }` or a list of `{ name, type, … }`, as a list in the given order. */
export function checkColumns(
  value: unknown,
  at = 'columns',
  version = protocolVersion,
): Result<readonly Column[], KernelError> {
  const given: [unknown, unknown, string][] = [];
  // Accept `name` only in the list form. In the object form, the key is the name.
  const known = [...(Array.isArray(value) ? ['name'] : []), ...rulesIn(version).columnMembers];
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length && i <= columnsMax; i++) {
      const item: unknown = value[i];
      if (!isRecord(item)) return invalid(`${at}[${i}]`, ['column', item]);
      given.push([item['name'], item, `${at}[${i}]`]);
    }
  } else if (isRecord(value)) {
    for (const name of Object.keys(value)) given.push([name, value[name], `${at}.${name}`]);
  } else return invalid(at, ['columns', value]);
  if (given.length === 0 || given.length > columnsMax) return invalid(at, ['columnCount', columnsMax]);
  const columns: Column[] = [];
  const seen = new Set<string>();
  for (const [givenName, item, path] of given) {
    const name = checkName(givenName, path);
    if (!name.ok) return name;
    if (seen.has(name.value)) return invalid(path, ['duplicateName', name.value]);
    seen.add(name.value);
    const column = checkColumn(name.value, item, path, known, version);
    if (!column.ok) return column;
    columns.push(column.value);
  }
  return ok(columns);
}

/** The primary key's columns exist, are not nullable and have an order. They include the generated id, if any. */
export function checkPrimaryKey(columns: readonly Column[], key: readonly string[]): Result<void, KernelError> {
  for (const [i, name] of key.entries()) {
    const path = `primaryKey[${i}]`;
    const column = columns.find((candidate) => candidate.name === name);
    if (column === undefined) return invalid(path, ['undefinedKey', name]);
    if (column.nullable) return invalid(path, ['nullableKey', name]);
    if (column.type === 'json') return invalid(path, ['jsonKey', name]);
  }
  const stray = columns
    .filter(({ generated }) => generated === 'id')
    .find(({ name }, i) => i > 0 || !key.includes(name));
  return stray === undefined ? ok(undefined) : strayId(`columns.${stray.name}`);
}

export const strayId = (path: string) =>
  invalid(path, ['rule', 'a table can have one generated id, which must be in its primary key']);

import { err, isWellFormed, ok, type Result, utf8Length } from '@kimberlite/base';
import { isJsonValue, isRecord } from '../values/canonical-json.ts';
import type { KernelError } from '../commands/error.ts';
import { columnsMax, idempotencyIdBytesMax, nameLengthMax } from '../limits/limits.ts';
import { invalidField, invalidTenantId } from '../rejections/invalid-input.ts';
import { clip } from '../rejections/shown-values.ts';
import { isInt64 } from '../values/text-forms.ts';
import type { Row, Value } from '../values/value.ts';
import { isName } from './name.ts';
import type { Problem } from '../rejections/validation-problems.ts';

const { hasOwnProperty } = Object.prototype;

// Checks of the parts of commands and queries. Each takes the value's path, for the error message.

/** An unvalidated command or query. */
export type Unknowns = Readonly<Record<string, unknown>>;

export const invalid = (path: string, problem: Problem): { readonly ok: false; readonly error: KernelError } =>
  err(invalidField(path, problem));

export function checkName(value: unknown, path: string): Result<string, KernelError> {
  return isName(value) ? ok(value) : invalid(path, ['name', value]);
}

export function checkTenantId(value: unknown): Result<number, KernelError> {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value > 0) return ok(value);
  return err(invalidTenantId(typeof value === 'number' && Number.isFinite(value) ? value : null));
}

export function checkWhole(value: unknown, path: string, low: number, high: number): Result<number, KernelError> {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= low && value <= high) return ok(value + 0);
  return invalid(path, ['integer', low, high, value]);
}

/** A non-empty list of distinct names. */
export function checkNames(value: unknown, path: string, max: number): Result<readonly string[], KernelError> {
  if (!Array.isArray(value) || value.length === 0 || value.length > max) {
    return invalid(path, ['names', max, value]);
  }
  const names: string[] = [];
  for (let i = 0; i < value.length; i++) {
    const name = checkName(value[i], `${path}[${i}]`);
    if (!name.ok) return name;
    if (names.includes(name.value)) return invalid(`${path}[${i}]`, ['duplicateName', name.value]);
    names.push(name.value);
  }
  return ok(names);
}

/** A display name, which may hold any characters. */
export function checkTitle(value: unknown, path: string): Result<string, KernelError> {
  if (typeof value === 'string' && value.length > 0 && value.length <= nameLengthMax && isWellFormed(value))
    return ok(value);
  return invalid(path, ['title', nameLengthMax, value]);
}

export function checkIdempotencyId(value: unknown): Result<string, KernelError> {
  if (typeof value === 'string' && value.length > 0 && value.length <= idempotencyIdBytesMax) {
    if (isWellFormed(value) && utf8Length(value) <= idempotencyIdBytesMax) return ok(value);
  }
  return invalid('idempotencyId', ['idempotencyId', idempotencyIdBytesMax, value]);
}

/** The value's problem, or undefined if it is valid. `depth` is the nesting that its container has already used. */
export function valueProblem(value: unknown, depth = 0): Problem | undefined {
  switch (typeof value) {
    case 'boolean':
      return undefined;
    case 'number':
      return Number.isFinite(value) ? undefined : ['notFinite', value];
    case 'string':
      return isWellFormed(value) ? undefined : ['loneSurrogate'];
    case 'bigint':
      return isInt64(value) ? undefined : ['notInt64', value];
    case 'undefined':
      return ['undefinedValue'];
    case 'object':
      if (value === null || value instanceof Uint8Array) return undefined;
      return isJsonValue(value, depth) ? undefined : ['notJson'];
    default:
      return ['notData', typeof value];
  }
}

export function checkValue(value: unknown, path: string): Result<Value, KernelError> {
  const problem = valueProblem(value);
  return problem === undefined ? ok(value as Value) : invalid(path, problem);
}

/** Checks an object that maps column names to values, and returns a copy. */
export function checkRow(value: unknown, path: string, mayBeEmpty = false): Result<Row, KernelError> {
  if (!isRecord(value)) return invalid(path, ['row', value]);
  const row: Record<string, Value> = {};
  let count = 0;
  for (const name in value) {
    if (!hasOwnProperty.call(value, name)) continue;
    if (!isName(name)) return invalid(`${path}[${JSON.stringify(clip(name))}]`, ['columnName']);
    if (++count > columnsMax) return invalid(path, ['rowWidth', columnsMax]);
    const member = value[name];
    const problem = valueProblem(member);
    if (problem !== undefined) return invalid(`${path}.${name}`, problem);
    row[name] = member as Value;
  }
  return count > 0 || mayBeEmpty ? ok(row) : invalid(path, ['emptyRow']);
}

/** Rejects unknown members, so that a misspelt option is not silently ignored. */
export function checkMembers(value: Unknowns, path: string, known: readonly string[]): Result<void, KernelError> {
  for (const name in value) {
    if (known.includes(name) || !hasOwnProperty.call(value, name) || value[name] === undefined) continue;
    return invalid(path === '' ? clip(name) : `${path}.${clip(name)}`, ['unknownField', known.join(', ')]);
  }
  return ok(undefined);
}

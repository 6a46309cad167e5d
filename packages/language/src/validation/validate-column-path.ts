import { isInForce, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '../commands/error.ts';
import { checkName } from './validate-value.ts';

/** Characters of a path through references. */
const pathLengthMax = 1_024;

/**
 * A column's name, or names joined by dots. A name may hold dots too, so a path differs from one only in its length.
 */
export function checkColumnPath(value: unknown, path: string, version: number): Result<string, KernelError> {
  const isPath =
    isInForce('relations', version) &&
    typeof value === 'string' &&
    value.length <= pathLengthMax &&
    /^[A-Za-z_][\w-]*\.[\w.-]+$/.test(value);
  return isPath ? ok(value) : checkName(value, path);
}

import { isInForce, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '../commands/error.ts';
import { checkName } from './validate-value.ts';

/** Characters of a path through references. */
const pathLengthMax = 1_024;

/**
 * Checks a column name, or a path such as `customer.name`. A column name may contain dots too, so the only difference
 * here is that a path may be longer.
 */
export function checkColumnPath(value: unknown, path: string, version: number): Result<string, KernelError> {
  const isPath =
    isInForce('relations', version) &&
    typeof value === 'string' &&
    value.length <= pathLengthMax &&
    /^[A-Za-z_][\w-]*\.[\w.-]+$/.test(value);
  return isPath ? ok(value) : checkName(value, path);
}

import { assert } from '@kimberlite/base';
import type { KernelError } from '../error.ts';
import { showKey } from './shown-values.ts';

/**
 * The `problem` of an index or projection whose background build failed. This text is replicated state, so it is kept
 * apart from error messages: changing it needs a protocol version.
 */
export function buildProblem(of: { readonly kind: string; readonly name: string }, error: KernelError): string {
  if (error.code === 'UniqueViolation') {
    return `unique index "${error.index}" of table "${error.table}" has ${showKey(error.key)} already; change the value, or the other row first`;
  }
  if (error.code === 'RowTooLarge') {
    return `the key in ${of.kind} "${of.name}" for table "${error.table}" takes ${error.bytes} bytes and may take ${error.bytesMax}; split it or keep large values elsewhere`;
  }
  assert('limitBytes' in error, 'a build fails only on a duplicate, a long key or a byte quota');
  const remedy = error.scope === 'cluster' ? 'the budget with SetBudget' : 'quotaBytes with SetQuota';
  return `the ${error.scope} uses ${error.usedBytes} of ${error.limitBytes} bytes and this needs ${error.neededBytes} more; delete rows or raise ${remedy}, then try again`;
}

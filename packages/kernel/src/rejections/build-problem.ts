import { assert } from '@kimberlite/base';
import type { KernelError, Row } from '@kimberlite/language';
import { storedForm } from '@kimberlite/language/commands';
import { showKey } from '@kimberlite/language/rejections';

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

/** How a row breaks a constraint. `name` is that of the column, check or reference. */
export type Violation =
  | { readonly kind: 'required' | 'check' | 'size'; readonly name: string }
  | { readonly kind: 'values'; readonly name: string; readonly value: string; readonly allowed: string }
  | { readonly kind: 'type'; readonly name: string; readonly value: string; readonly type: string }
  | { readonly kind: 'reference'; readonly name: string; readonly value: string; readonly table: string };

/** Describes a row that violates a constraint. The text is replicated state, as part of `alterationProblem`. */
export function violationText(table: string, key: Row, violation: Violation): string {
  const row = `row ${showKey(key)} of table "${table}"`;
  const { name } = violation;
  switch (violation.kind) {
    case 'required':
      return `${row} has no value in the required column "${name}"`;
    case 'check':
      return `${row} fails the check "${name}"`;
    case 'size':
      return `${row} would be too large with the new types of its columns`;
    case 'values':
      return `${row} has ${JSON.stringify(violation.value)} in column "${name}", which allows only: ${violation.allowed}`;
    case 'type':
      return `${row} has ${JSON.stringify(violation.value)} in column "${name}", which the type ${violation.type} cannot hold`;
    case 'reference':
      return `${row} has ${violation.value}, but reference "${name}" finds no such row in table "${violation.table}"`;
  }
}

/** The index whose key was too large. `named` is the second stored argument of a RowTooLarge rejection. */
const changedIndex = (named: unknown): { readonly kind: string; readonly name: string } => ({
  kind: 'index',
  name: (named as { readonly name?: string } | undefined)?.name ?? '',
});

/** The `problem` of an alteration that failed in the background. */
export function alterationProblem(error: KernelError): string {
  const stored = storedForm(error);
  if (stored?.kind !== 'existingRowViolation') return buildProblem(changedIndex(stored?.args[1]), error);
  const [table, key, violation] = stored.args as [{ readonly name: string }, Row, Violation];
  return violationText(table.name, key, violation);
}

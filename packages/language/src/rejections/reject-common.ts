import type { KernelError } from '../commands/error.ts';
import { defineRejection } from '../commands/stored-rejection.ts';

// What the rejections in this folder share. Replicated state holds a rejection's kind and arguments
// (stored-rejection.ts) or, in protocol version 1, a frozen text (version-1-wording.ts). Anything that `apply` can
// return therefore needs a kind.

export interface TableName {
  readonly tenantId: number;
  readonly name: string;
}

/**
 * Defines a kind of rejection that is about a table. Callers may pass the whole table object, of which only the tenant
 * id and the name are stored.
 */
export function defineInTable<Args extends readonly unknown[]>(
  kind: string,
  build: (at: TableName, ...args: Args) => KernelError,
): (at: TableName, ...args: Args) => KernelError {
  const make = defineRejection<[TableName, ...Args]>(kind, build);
  return ({ tenantId, name }, ...args) => make({ tenantId, name }, ...args);
}

/** Names something that depends on a table's columns. */
export interface DerivedName {
  readonly kind: 'index' | 'projection' | 'reference' | 'check';
  readonly name: string;
}

export const showDerived = ({ kind, name }: DerivedName): string => `${kind} "${name}"`;

export const typeMismatch = (
  at: TableName,
  column: string,
  { expected, got }: { readonly expected: string; readonly got: string },
  problem: string,
): KernelError => ({
  code: 'TypeMismatch',
  message: `column "${column}" of table "${at.name}" ${problem}`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
  expected,
  got,
});

export const stateTransitionFailed = (reason: string): KernelError => ({
  code: 'StateTransitionFailed',
  message: reason,
  retryable: false,
  reason,
});

import type { KernelError } from '../error.ts';
import type { ColumnType } from '../values/value.ts';
import { defineInTable, type TableName, typeMismatch } from './reject.ts';

export const wrongOperator = defineInTable(
  'wrongOperator',
  (at: TableName, column: string, type: ColumnType, operator: string) =>
    typeMismatch(
      at,
      column,
      { expected: 'a text or json column', got: operator },
      `has type ${type}, which does not support ${operator}; use it on a text or json column`,
    ),
);

const overLimit = (
  { tenantId, name }: TableName,
  bound: 'queryMemoryBytesMax' | 'queryRunMsMax',
  limit: number,
  problem: string,
): KernelError => ({
  code: 'QueryTooExpensive',
  message: `the query on table "${name}" ${problem}`,
  retryable: false,
  tenantId,
  table: name,
  bound,
  limit,
  suggestedIndex: [],
});

export const queryTooLarge = defineInTable('queryTooLarge', (at: TableName, limitBytes: number) =>
  overLimit(
    at,
    'queryMemoryBytesMax',
    limitBytes,
    `needs more than ${limitBytes / 1_048_576} MiB (queryMemoryBytesMax) for its groups, distinct values, sort keys, or rows written since the state that it reads; narrow it with where, lower its limit, use a later "at", or create a projection`,
  ),
);

/** Never stored: a query in the log has no time limit. */
export const queryTooSlow = (at: TableName, limitMs: number): KernelError =>
  overLimit(
    at,
    'queryRunMsMax',
    limitMs,
    `did not finish within ${limitMs} ms (queryRunMsMax); run fewer large queries at once, narrow it with an indexed column, or create a projection`,
  );

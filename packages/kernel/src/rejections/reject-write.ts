import type { ColumnType, KernelError } from '@kimberlite/language';
import { defineRejection } from '@kimberlite/language/commands';
import type { TableName } from '@kimberlite/language/rejections';
import { defineInTable, invalidCommand, stateTransitionFailed, typeMismatch } from '@kimberlite/language/rejections';
import { columnRules, decimalDigitsMax } from '@kimberlite/language/values';

// Rejections of Increment, `returning`, generated ids and the commands for several rows. None occurs in protocol
// version 1.

const overflow = (at: TableName, column: string, problem: string): KernelError => ({
  code: 'NumericOverflow',
  message: `column "${column}" of table "${at.name}" ${problem}`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
});

export const sumOverflows = defineInTable('sumOverflows', (at: TableName, column: string, type: ColumnType) =>
  overflow(
    at,
    column,
    type === 'decimal'
      ? `would have more than ${decimalDigitsMax} digits; add a smaller or a rounded amount`
      : `would exceed the range of a 64-bit ${columnRules[type].cell}; add a smaller amount`,
  ),
);

export const idsExhausted = defineInTable('idsExhausted', (at: TableName, column: string) =>
  overflow(at, column, 'has reached the highest generated id, 2^53-1; specify the id'),
);

export const notAddable = defineInTable('notAddable', (at: TableName, column: string, type: ColumnType) =>
  typeMismatch(
    at,
    column,
    { expected: 'an int, float or timestamp column', got: type },
    `has type ${type}, but add needs int, float, decimal or timestamp; use set`,
  ),
);

export const wrongDuration = defineInTable('wrongDuration', (at: TableName, column: string, got: string) =>
  typeMismatch(
    at,
    column,
    { expected: 'microseconds as an integer', got },
    'is a timestamp, so add takes a duration; give it in microseconds, as an integer',
  ),
);

export const keyColumnAssigned = defineRejection('keyColumnAssigned', (operator: string, column: string) =>
  invalidCommand(`${operator}.${column}`, `is in the primary key and cannot be updated; remove it from ${operator}`),
);

export const resultTooLarge = defineRejection('resultTooLarge', (bytesMax: number) =>
  stateTransitionFailed(
    `the returned rows would exceed the limit of ${bytesMax} bytes, so nothing was written; return fewer columns, or write fewer rows at once`,
  ),
);

export const insertTooLarge = defineRejection('insertTooLarge', (bytesMax: number) =>
  stateTransitionFailed(`the rows, with their defaults, exceed the limit of ${bytesMax} bytes; insert fewer at once`),
);

export const transactionTooExpensive = defineRejection('transactionTooExpensive', () =>
  stateTransitionFailed(
    'the earlier commands of the transaction reached the limit on rows examined and written; add an index, lower their limits or split the transaction',
  ),
);

export const batchLimitReached = defineRejection('batchLimitReached', (limit: 'work' | 'returned') => ({
  code: 'QuotaExceeded',
  message: `the commands committed together with this one reached the shared limit on ${limit === 'work' ? 'rows examined and written' : 'returned rows'}, so it was not run; send it again`,
  retryable: true,
  scope: 'batch',
}));

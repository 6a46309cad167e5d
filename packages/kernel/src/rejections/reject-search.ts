import type { ColumnType } from '@kimberlite/language';
import { defineRejection } from '@kimberlite/language/commands';
import { defineInTable, stateTransitionFailed, type TableName, typeMismatch } from '@kimberlite/language/rejections';
import { queryTooExpensive } from './reject-query.ts';
import { indexNotFound } from './reject-schema.ts';

// Rejections about text indexes. They need protocol version 4.

export const notSearchable = defineInTable('notSearchable', (at: TableName, column: string, type: ColumnType) =>
  typeMismatch(at, column, { expected: 'text', got: type }, `has type ${type}; list only text columns in a text index`),
);

export const noTextIndex = defineInTable('noTextIndex', (at: TableName, index: string) => ({
  ...indexNotFound(at.tenantId, index),
  message: `table "${at.name}" has no text index "${index}"; create one with { search: [columns] }`,
}));

export const textIndexNotReady = defineRejection('textIndexNotReady', (index: string, problem: string | null) =>
  problem === null
    ? {
        ...stateTransitionFailed(`index "${index}" is still building; retry when $indexes shows it as ready`),
        retryable: true,
      }
    : stateTransitionFailed(`index "${index}" failed to build and must be dropped: ${problem}`),
);

export const searchTooExpensive = defineInTable('searchTooExpensive', (at: TableName, limit: number) => ({
  ...queryTooExpensive(at, { bound: 'rowsExaminedMax', limit }, []),
  message: `the search in table "${at.name}" would examine more than ${limit} rows (rowsExaminedMax); add a rarer word, or search outside a transaction or mutation`,
}));

export const tooMuchText = defineInTable('tooMuchText', (at: TableName) =>
  stateTransitionFailed(
    `the command changes too many words in the text indexes of table "${at.name}"; write fewer rows or less text at once`,
  ),
);

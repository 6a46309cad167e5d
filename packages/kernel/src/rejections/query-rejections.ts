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

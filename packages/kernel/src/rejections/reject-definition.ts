import type { ColumnType } from '@kimberlite/language';
import { defineInTable, type TableName, typeMismatch } from '@kimberlite/language/rejections';

// Rejections of a call whose `types` do not fit a table. They need protocol version 4.

export const unexpectedType = defineInTable('unexpectedType', (at: TableName, column: string, type: ColumnType) =>
  typeMismatch(
    at,
    column,
    { expected: 'the type in its definition', got: type },
    `has type ${type}, unlike its definition, which would change the meaning of this call; update the definition, or run migrate`,
  ),
);

export const columnRenamed = defineInTable('columnRenamed', (at: TableName, column: string) => ({
  code: 'ColumnNotFound',
  message: `table "${at.name}" has no column "${column}", because it was renamed; update the definition`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

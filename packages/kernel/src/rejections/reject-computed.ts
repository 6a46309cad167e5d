import type { ColumnType } from '@kimberlite/language';
import { type OperatorName, signatures } from '@kimberlite/language/queries';
import { defineInTable, invalidCommand, type TableName, typeMismatch } from '@kimberlite/language/rejections';
import { columnRules } from '@kimberlite/language/values';

// Rejections of computed columns. They need protocol version 4.

export const computedNameTaken = defineInTable('computedNameTaken', (at: TableName, name: string) =>
  invalidCommand(`computed.${name}`, `is already a column of table "${at.name}"; choose another name`),
);

export const computedFromItself = defineInTable('computedFromItself', (_at: TableName, name: string) =>
  invalidCommand(`computed.${name}`, 'depends on itself; compute it from other columns'),
);

export const unknownOperand = defineInTable('unknownOperand', (at: TableName, column: string, known: string) => ({
  code: 'ColumnNotFound',
  message: `unknown column "${column}" in an expression on table "${at.name}"; write constant text as { "value": "${column}" }, or use one of: ${known}`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const wrongOperands = defineInTable(
  'wrongOperands',
  (at: TableName, name: string, operator: OperatorName, got: string) => {
    const { takes } = signatures[operator];
    const problem = `cannot be computed: ${operator} takes ${takes}, but got ${got}; change an operand, or cast it`;
    return typeMismatch(at, name, { expected: takes, got }, problem);
  },
);

export const wrongConstant = defineInTable(
  'wrongConstant',
  (at: TableName, name: string, type: ColumnType, got: string) =>
    typeMismatch(
      at,
      name,
      { expected: type, got },
      `cannot be computed: a constant is not a valid ${type}; pass ${columnRules[type].takes}`,
    ),
);

export const countOfOne = defineInTable('countOfOne', (at: TableName, relation: string) =>
  invalidCommand('count', `a row of table "${at.name}" has at most one "${relation}"; count a relation with many rows`),
);

export const computedOverflows = defineInTable('computedOverflows', (at: TableName, name: string, type: string) =>
  typeMismatch(
    at,
    name,
    { expected: type, got: 'overflow' },
    `cannot be computed: a result is outside the range of ${type}; ${type === 'int' ? 'cast an operand to decimal' : 'use smaller operands'}`,
  ),
);

export const notAssignable = defineInTable('notAssignable', (at: TableName, name: string, type: string, got: string) =>
  typeMismatch(
    at,
    name,
    { expected: type, got },
    `is ${type}, and cannot hold the ${got} that assign computes; round or cast it`,
  ),
);

const excesses = {
  rowBytesMax: (limit: number) => `take more than ${limit} bytes in one row; compute shorter values`,
  computedRowWorkMax: () => 'read too much text in one row; use fewer operations on long values',
  rowsExaminedMax: (limit: number) =>
    `need more work than ${limit} rows, the limit in a transaction or write; narrow the where, or lower the limit`,
};

export const computedTooExpensive = defineInTable(
  'computedTooExpensive',
  (at: TableName, bound: keyof typeof excesses, limit: number) => ({
    code: 'QueryTooExpensive',
    message: `the computed columns and counts of table "${at.name}" ${excesses[bound](limit)}`,
    retryable: false,
    tenantId: at.tenantId,
    table: at.name,
    bound,
    limit,
    suggestedIndex: [],
  }),
);

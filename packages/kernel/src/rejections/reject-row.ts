import type { Column, ColumnType, KernelError, Row, Value } from '@kimberlite/language';
import { defineRejection } from '@kimberlite/language/commands';
import {
  clip,
  defineInTable,
  type DerivedName,
  explainMismatch,
  invalidCommand,
  scalarText,
  showDerived,
  showKey,
  type TableName,
  typeMismatch,
} from '@kimberlite/language/rejections';
import { columnRules, kindOf } from '@kimberlite/language/values';

// Rejections about one row: its key, its values and its preconditions.

export const notNullViolation = defineInTable('notNullViolation', (at: TableName, column: string) => ({
  code: 'NotNullViolation',
  message: `column "${column}" of table "${at.name}" is not nullable, but its value is null or missing; provide a value`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const duplicateKey = defineInTable('duplicateKey', (at: TableName, key: Row, version: number) => ({
  code: 'DuplicateKey',
  message: `table "${at.name}" already has a row with ${showKey(key)}; use Update or Upsert to change it`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  key,
  version,
}));

export const uniqueViolation = defineInTable('uniqueViolation', (at: TableName, index: string, key: Row) => ({
  code: 'UniqueViolation',
  message: `unique index "${index}" of table "${at.name}" would have two rows with ${showKey(key)}; change the value in one of them`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  index,
  key,
}));

export const rowNotFound = defineInTable('rowNotFound', (at: TableName, key: Row) => ({
  code: 'RowNotFound',
  message: `table "${at.name}" has no row with ${showKey(key)}; check the key, or whether the row was deleted or has expired`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  key,
}));

const sizedParts = { row: 'row', schema: 'schema', primaryKey: 'primary key' } as const;

export const rowTooLarge = defineInTable(
  'rowTooLarge',
  (at: TableName, what: keyof typeof sizedParts | DerivedName, bytes: number, bytesMax: number) => ({
    code: 'RowTooLarge',
    message: `the ${typeof what === 'string' ? sizedParts[what] : `key in ${showDerived(what)}`} for table "${at.name}" is ${bytes} bytes, over the limit of ${bytesMax}; use ${what === 'schema' ? 'smaller defaults' : what === 'row' ? 'smaller values or several rows' : 'shorter values in its columns'}`,
    retryable: false,
    tenantId: at.tenantId,
    table: at.name,
    bytes,
    bytesMax,
  }),
);

/** `expected` is 0 if the row must not exist, and null if any version would do. */
export const preconditionFailed = defineInTable(
  'preconditionFailed',
  (at: TableName, key: Row, expected: number | null, actual: number) => {
    const [row, table] = [`row ${showKey(key)}`, `table "${at.name}"`];
    const found =
      actual === 0
        ? `${row} of ${table} does not exist (expected ${expected === null ? 'it to exist' : `version ${expected}`})`
        : `${row} of ${table} is at version ${actual} (expected ${expected === 0 ? 'no row' : `version ${expected}`})`;
    return versionConflict(at, key, expected, actual, `${found}; read the current state before retrying`);
  },
);

/** The row exists, but does not match the precondition's `where`. */
const unmetWhere = defineInTable('columnsDiffer', (at: TableName, key: Row, columns: string, actual: number) =>
  versionConflict(
    at,
    key,
    null,
    actual,
    `row ${showKey(key)} of table "${at.name}" does not match the precondition's where (${columns}); read the current state before retrying`,
  ),
);

export const columnsDiffer = (at: TableName, key: Row, columns: readonly string[], actual: number): KernelError =>
  unmetWhere(at, key, clip(columns.join(', ')), actual);

const versionConflict = (
  at: TableName,
  key: Row,
  expectedVersion: number | null,
  actualVersion: number,
  message: string,
): KernelError => ({
  code: 'PreconditionFailed',
  message,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  key,
  expectedVersion,
  actualVersion,
});

export const keyColumnMissing = defineRejection('keyColumnMissing', (column: string) =>
  invalidCommand(`key.${column}`, 'is missing; specify every primary key column'),
);

export const notKeyColumn = defineRejection('notKeyColumn', (column: string) =>
  invalidCommand(
    `key.${column}`,
    'is not in the primary key; remove it from key (to check its value, use where in a transaction precondition)',
  ),
);

export const keyColumnSet = defineRejection('keyColumnSet', (column: string) =>
  invalidCommand(
    `set.${column}`,
    'is in the primary key and cannot be updated; remove it from set, or delete the row and insert a new one',
  ),
);

const unconvertible = defineInTable(
  'wrongValueType',
  (at: TableName, column: string, type: ColumnType, got: string, text: string | null) =>
    typeMismatch(
      at,
      column,
      { expected: columnRules[type].takes, got },
      `has type ${type}: ${explainMismatch(type, got, text)}`,
    ),
);

export const wrongValueType = (at: TableName, { name, type }: Column, value: Value): KernelError =>
  unconvertible(at, name, type, kindOf(value), scalarText(value));

import type { KernelError } from '@kimberlite/language';
import { defineRejection } from '@kimberlite/language/commands';
import type { DerivedName, TableName } from '@kimberlite/language/rejections';
import { clip, defineInTable, showDerived, stateTransitionFailed, typeMismatch } from '@kimberlite/language/rejections';

// Rejections about tenants, tables, columns, indexes and projections.

export const tenantNotFound = defineRejection('tenantNotFound', (tenantId: number) => ({
  code: 'TenantNotFound',
  message: `tenant ${tenantId} does not exist; check the tenantId against $tenants`,
  retryable: false,
  tenantId,
}));

export const tenantAlreadyExists = defineRejection('tenantAlreadyExists', (tenantId: number, name: string) => ({
  code: 'TenantAlreadyExists',
  message: `tenant ${tenantId} already exists with the name "${name}"; use another tenantId`,
  retryable: false,
  tenantId,
}));

export const tableNotFound = defineRejection('tableNotFound', (tenantId: number, table: string) => ({
  code: 'TableNotFound',
  message: `tenant ${tenantId} has no table "${clip(table)}"; check the name against $tables`,
  retryable: false,
  tenantId,
  table,
}));

export const tableAlreadyExists = defineRejection('tableAlreadyExists', (tenantId: number, table: string) => ({
  code: 'TableAlreadyExists',
  message: `tenant ${tenantId} already has a table or projection "${table}"; use another name or drop it first`,
  retryable: false,
  tenantId,
  table,
}));

export const indexNotFound = defineRejection('indexNotFound', (tenantId: number, index: string) => ({
  code: 'IndexNotFound',
  message: `tenant ${tenantId} has no index "${index}"; check the name against $indexes`,
  retryable: false,
  tenantId,
  index,
}));

export const indexAlreadyExists = defineRejection('indexAlreadyExists', (tenantId: number, index: string) => ({
  code: 'IndexAlreadyExists',
  message: `tenant ${tenantId} already has an index "${index}" (index names are per tenant); use another name`,
  retryable: false,
  tenantId,
  index,
}));

export const projectionNotFound = defineRejection('projectionNotFound', (tenantId: number, projection: string) => ({
  code: 'ProjectionNotFound',
  message: `tenant ${tenantId} has no projection "${projection}"; check the name against $projections`,
  retryable: false,
  tenantId,
  projection,
}));

export const isProjection = defineRejection('isProjection', (projection: string, table: string) =>
  stateTransitionFailed(
    `"${projection}" is a projection, not a table; use its source table "${table}", or DropProjection to drop it`,
  ),
);

const unknownColumn = defineInTable('columnNotFound', (at: TableName, column: string, known: string) => ({
  code: 'ColumnNotFound',
  message: `unknown column "${clip(column)}" for table "${at.name}"; available columns: ${known}`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const columnNotFound = (at: TableName, column: string, known: readonly string[]): KernelError =>
  unknownColumn(at, column, clip(known.join(', ')));

export const columnAlreadyExists = defineInTable('columnAlreadyExists', (at: TableName, column: string) => ({
  code: 'ColumnAlreadyExists',
  message: `table "${at.name}" would have two columns named "${column}"; use another name, or rename or drop the other column`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const columnInUse = defineInTable(
  'columnInUse',
  (at: TableName, column: string, user: DerivedName | 'primaryKey') =>
    stateTransitionFailed(
      user === 'primaryKey'
        ? `column "${column}" of table "${at.name}" is in the primary key and cannot be dropped; copy the rows to a table with another key`
        : `column "${column}" of table "${at.name}" is used by ${showDerived(user)}; drop the ${user.kind} first`,
    ),
);

/** `use`: `index`, or the part of a query that compares values, such as `orderBy`. */
export const jsonHasNoOrder = defineInTable('jsonHasNoOrder', (at: TableName, column: string, use: string) =>
  typeMismatch(
    at,
    column,
    { expected: 'values that have an order', got: 'json' },
    `is json, which has no order and cannot be used for ${use === 'index' ? 'an index' : use}; use another column`,
  ),
);

import type { KernelError, Row } from '@kimberlite/language';
import { defineInTable, showKey, stateTransitionFailed, type TableName } from '@kimberlite/language/rejections';
import { type Violation, violationText } from './build-problem.ts';

// Rejections of references, checks, allowed values and changes of columns. They need protocol version 3.

const fixes: Readonly<Record<Violation['kind'], string>> = {
  required: 'provide a value',
  values: 'use one of them',
  check: 'change its values',
  reference: 'insert that row first, or in the same transaction',
  type: 'use a value that fits',
  size: 'use smaller values',
};

function violated(at: TableName, key: Row, violation: Violation, fix: string): KernelError {
  const message = `${violationText(at.name, key, violation)}; ${fix}`;
  const common = { message, retryable: false, tenantId: at.tenantId, table: at.name, key };
  const { name } = violation;
  switch (violation.kind) {
    case 'required':
      return { code: 'NotNullViolation', ...common, column: name };
    case 'values':
    case 'type':
      return { code: 'CheckViolation', ...common, check: null, column: name };
    case 'check':
      return { code: 'CheckViolation', ...common, check: name, column: null };
    case 'size':
      return { code: 'CheckViolation', ...common, check: null, column: null };
    case 'reference':
      return { code: 'ReferenceViolation', ...common, reference: name, child: at.name, parent: violation.table };
  }
}

export const constraintViolation = defineInTable(
  'constraintViolation',
  (at: TableName, key: Row, violation: Violation) => violated(at, key, violation, fixes[violation.kind]),
);

export const existingRowViolation = defineInTable(
  'existingRowViolation',
  (at: TableName, key: Row, violation: Violation) =>
    violated(at, key, violation, 'the schema is unchanged, so correct or delete the row and try again'),
);

/**
 * Rejects removing a row to which rows of the table `child` still refer. The error names none of those rows, because
 * the client may not be allowed to read that table.
 */
export const stillReferenced = defineInTable(
  'stillReferenced',
  (at: TableName, key: Row, child: string, reference: string) => ({
    code: 'ReferenceViolation',
    message: `rows of table "${child}" refer to row ${showKey(key)} of table "${at.name}" by reference "${reference}"; delete or change them first, or in the same transaction`,
    retryable: false,
    tenantId: at.tenantId,
    table: at.name,
    key,
    reference,
    child,
    parent: at.name,
  }),
);

export const cascadeTooLarge = defineInTable('cascadeTooLarge', (at: TableName, key: Row, rowsMax: number) => ({
  code: 'CascadeTooLarge',
  message: `deleting row ${showKey(key)} of table "${at.name}" would delete or change over ${rowsMax} other rows, or too many large ones; remove its dependent rows with deleteWhere first`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  key,
}));

export const tableBusy = defineInTable('tableBusy', (at: TableName, position: number) => ({
  code: 'TableBusy',
  message: `table "${at.name}" is still being altered by the command at position ${position}; send this command again when that has ended`,
  retryable: true,
  tenantId: at.tenantId,
  table: at.name,
  position,
}));

export const tableReferenced = defineInTable('tableReferenced', (at: TableName, child: string) =>
  stateTransitionFailed(
    `table "${child}" has a reference to table "${at.name}"; drop that reference or that table first`,
  ),
);

export const ambiguousRelation = defineInTable('ambiguousRelation', (at: TableName, name: string) =>
  stateTransitionFailed(
    `several references to table "${at.name}" are known there as "${name}"; give each an inverse name`,
  ),
);

export const checksTooExpensive = defineInTable('checksTooExpensive', (at: TableName) =>
  stateTransitionFailed(
    `the command reached its limit on work before the checks of table "${at.name}" had read all rows; write fewer rows at once`,
  ),
);

export const noTextToFold = defineInTable('noTextToFold', (at: TableName, index: string) =>
  stateTransitionFailed(`index "${index}" of table "${at.name}" has ignoreCase, but no text column; remove the option`),
);

type Kind = 'reference' | 'check';

export const constraintNotFound = defineInTable('constraintNotFound', (at: TableName, kind: Kind, name: string) => ({
  code: 'ConstraintNotFound',
  message: `table "${at.name}" has no ${kind} "${name}"; check the name against $tables`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  constraint: name,
}));

export const tooManyConstraints = defineInTable('tooManyConstraints', (at: TableName, kind: Kind, limit: number) =>
  stateTransitionFailed(`table "${at.name}" would exceed the limit of ${limit} ${kind}s; drop one first`),
);

export const tooManyConditions = defineInTable('tooManyConditions', (at: TableName, limit: number) =>
  stateTransitionFailed(
    `the checks of table "${at.name}" would have over ${limit} conditions together; simplify or drop some`,
  ),
);

type ConstraintProblem =
  | readonly ['exists' | 'isColumn']
  | readonly ['notNullable', column: string]
  | readonly ['inverseTaken', parent: string, inverse: string]
  | readonly ['keyTypes', parent: string, key: string];

function constraintText(problem: ConstraintProblem): string {
  switch (problem[0]) {
    case 'exists':
      return 'already exists; to replace it, also drop it in the same command';
    case 'isColumn':
      return 'would have the name of a column; give one of them another name';
    case 'notNullable':
      return `has onDelete "setNull", but column "${problem[1]}" would not be nullable; change one of them`;
    case 'inverseTaken':
      return `has the inverse name "${problem[2]}", which table "${problem[1]}" already uses; choose another`;
    case 'keyTypes':
      return `does not match the primary key of table "${problem[1]}" (${problem[2]}); use columns of those types, in that order`;
  }
}

export const invalidConstraint = defineInTable(
  'invalidConstraint',
  (at: TableName, kind: Kind, name: string, problem: ConstraintProblem): KernelError => {
    const message = `${kind} "${name}" of table "${at.name}" ${constraintText(problem)}`;
    if (problem[0] !== 'exists') return stateTransitionFailed(message);
    return {
      code: 'ConstraintAlreadyExists',
      message,
      retryable: false,
      tenantId: at.tenantId,
      table: at.name,
      constraint: name,
    };
  },
);

export type ChangeProblem =
  | readonly ['inKey' | 'generated' | 'notText' | 'default']
  | readonly ['conversion', from: string, to: string, possible: string];

function changeText(problem: ChangeProblem): string {
  switch (problem[0]) {
    case 'inKey':
      return 'is in the primary key, so its type and nullability are fixed; copy the rows to a table with another key';
    case 'generated':
      return 'is generated, so it cannot get another type or a default; add a new column instead';
    case 'notText':
      return 'is not text, so it cannot have allowed values; use a check';
    case 'default':
      return 'has a default that does not fit the change; also give a new default, or null for none';
    case 'conversion':
      return `cannot change from ${problem[1]} to ${problem[2]}; ${problem[3] && `change it to one of ${problem[3]}, or `}add a new column and backfill it`;
  }
}

export const invalidChange = defineInTable('invalidChange', (at: TableName, column: string, problem: ChangeProblem) =>
  stateTransitionFailed(`column "${column}" of table "${at.name}" ${changeText(problem)}`),
);

import type { KernelError } from '@kimberlite/language';
import { clip, defineInTable, invalidCommand, type TableName } from '@kimberlite/language/rejections';

// Rejections of paths through references, and of conditions on relations. They need protocol version 3.

const notFound = (at: TableName, column: string, message: string): KernelError => ({
  code: 'ColumnNotFound',
  message,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
});

const noSuchRelation = defineInTable('unknownRelation', (at: TableName, name: string, known: string) =>
  notFound(
    at,
    name,
    `unknown relation "${clip(name)}" for table "${at.name}"; ${known === '' ? 'declare a reference first' : `available relations: ${known}`}`,
  ),
);

export const unknownRelation = (at: TableName, name: string, known: readonly string[]): KernelError =>
  noSuchRelation(at, name, clip(known.join(', ')));

export const pathThroughMany = defineInTable('pathThroughMany', (at: TableName, path: string, relation: string) =>
  notFound(
    at,
    path,
    `"${clip(path)}" is not a path, because a row of table "${at.name}" can have many "${relation}"; test them with some or none, or read them using with`,
  ),
);

export const pathTooLong = defineInTable('pathTooLong', (at: TableName, rest: string, limit: number) =>
  notFound(at, rest, `a path follows more than ${limit} references before "${clip(rest)}"; use a shorter one`),
);

export const tooManyJoins = defineInTable('tooManyJoins', (at: TableName, limit: number) =>
  invalidCommand('', `the paths from table "${at.name}" follow more than ${limit} references in total; use fewer`),
);

export const relationNotAllowed = defineInTable('relationNotAllowed', (at: TableName, name: string) =>
  notFound(
    at,
    name,
    `"${clip(name)}" needs related rows, but this condition can read only one row of table "${at.name}"; relations work in the where of a query, updateWhere or deleteWhere`,
  ),
);

import type { ColumnType, KernelError } from '@kimberlite/language';
import { defineRejection } from '@kimberlite/language/commands';
import type { TableName } from '@kimberlite/language/rejections';
import { defineInTable, invalidCommand, stateTransitionFailed, typeMismatch } from '@kimberlite/language/rejections';
import { tableNotFound } from './reject-schema.ts';

// Rejections of queries: their operators, their cost, their cursors and the history that they read.

/** `problem` is why the build failed, or null if it is still running. */
export const projectionNotReady = defineRejection('projectionNotReady', (projection: string, problem: string | null) =>
  problem === null
    ? {
        ...stateTransitionFailed(
          `projection "${projection}" is still building; retry when $projections shows it as ready`,
        ),
        retryable: true,
      }
    : stateTransitionFailed(`projection "${projection}" failed to build and must be dropped: ${problem}`),
);

export const sessionsElsewhere = defineRejection('sessionsElsewhere', () =>
  stateTransitionFailed('$sessions cannot be read by a Query command; use an ordinary query'),
);

export const notSummable = defineInTable('notSummable', (at: TableName, column: string, aggregate: string) =>
  typeMismatch(
    at,
    column,
    { expected: 'an int or float column', got: aggregate },
    `is not numeric; use ${aggregate} on an int, float or decimal column`,
  ),
);

export const notATimestamp = defineInTable('notATimestamp', (at: TableName, column: string, type: ColumnType) =>
  typeMismatch(
    at,
    column,
    { expected: 'a timestamp column', got: type },
    `has type ${type}, so it cannot be grouped by a unit of time; name a timestamp column, or list it without a unit`,
  ),
);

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

export const wrongPrefixType = defineInTable('wrongPrefixType', (at: TableName, column: string, got: string) =>
  typeMismatch(
    at,
    column,
    { expected: 'prefix with text or bytes only', got: `prefix with ${got}` },
    `cannot be matched by this prefix (${got}); use a string on a text column, or bytes (base64 in JSON) on a bytes column`,
  ),
);

export const wrongJsonOperator = defineInTable('wrongJsonOperator', (at: TableName, column: string, operator: string) =>
  typeMismatch(
    at,
    column,
    { expected: 'eq, ne and in only, because json has no order', got: operator },
    `is json, which has no order and does not support ${operator}; use eq, ne or in`,
  ),
);

/** A limit on what one query may examine. */
export interface QueryBound {
  readonly bound: 'rowsExaminedMax' | 'charactersExaminedMax';
  readonly limit: number;
}

export const queryTooExpensive = defineInTable(
  'queryTooExpensive',
  (at: TableName, { bound, limit }: QueryBound, suggestedIndex: readonly string[]) => ({
    code: 'QueryTooExpensive',
    message:
      `the query on table "${at.name}" would examine more than ${limit} ` +
      `${bound === 'rowsExaminedMax' ? 'rows' : 'characters of text'} (${bound}); ` +
      (suggestedIndex.length > 0
        ? `narrow it by primary key, or create an index on (${suggestedIndex.join(', ')}) and wait until it is ready (projections, system tables and queries with "at" cannot use indexes)`
        : 'narrow it with a condition on the primary key or an indexed column, or use CreateProjection for aggregates over many rows'),
    retryable: false,
    tenantId: at.tenantId,
    table: at.name,
    bound,
    limit,
    suggestedIndex,
  }),
);

/**
 * Rejects a query whose `at` lies too many changes back. The message advises no narrower `where`, because such a query
 * goes through all of the tenant's later changes whatever its condition.
 */
export const tooFarBack = defineInTable('tooFarBack', (at: TableName, { bound, limit }: QueryBound) => ({
  ...queryTooExpensive(at, { bound, limit }, []),
  message: `reading table "${at.name}" at that point would undo more than ${limit} of the tenant's changes (${bound}); use a later "at"`,
}));

const overLimit = (
  { tenantId, name }: TableName,
  bound: 'queryMemoryBytesMax' | 'queryReplyBytesMax' | 'queryRunMsMax',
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

export const relationIsColumn = defineInTable('relationIsColumn', (at: TableName, name: string) =>
  invalidCommand(
    'with',
    `"${name}" is a column of table "${at.name}"; list it in select, or give the reference to that table another inverse name`,
  ),
);

export const relatedRowsTooLarge = defineInTable(
  'relatedRowsTooLarge',
  (at: TableName, relation: string, limit: number) =>
    overLimit(
      at,
      'queryReplyBytesMax',
      limit,
      `has a row that exceeds ${limit} bytes with its related rows (queryReplyBytesMax); give "${relation}" a limit, select fewer columns, or page through that table with a query of its own`,
    ),
);

export const relatedRowsTooMany = defineInTable(
  'relatedRowsTooMany',
  (at: TableName, { bound, limit }: QueryBound) => ({
    ...queryTooExpensive(at, { bound, limit }, []),
    message: `the query on table "${at.name}" would examine more than ${limit} ${bound === 'rowsExaminedMax' ? 'rows' : 'characters of text'} (${bound}) with its related rows; lower its limit, or narrow its relations with an indexed where or orderBy and a limit`,
  }),
);

/** A query ran out of time. This error is never stored, because a query in the log has no time limit. */
export const queryTooSlow = (at: TableName, limitMs: number): KernelError =>
  overLimit(
    at,
    'queryRunMsMax',
    limitMs,
    `did not finish within ${limitMs} ms (queryRunMsMax); run fewer large queries at once, narrow it with an indexed column, or create a projection`,
  );

export const cursorOfOtherQuery = defineRejection('cursorOfOtherQuery', () =>
  invalidCommand(
    'cursor',
    'is malformed or belongs to another query; repeat the original query, or start without a cursor',
  ),
);

export const cursorOfOtherQueryOrCluster = defineRejection('cursorOfOtherQueryOrCluster', () =>
  invalidCommand(
    'cursor',
    'is malformed, belongs to another query, or was issued before a restore; start without a cursor',
  ),
);

export const tableCreatedLater = defineRejection(
  'tableCreatedLater',
  (tenantId: number, table: string, created: number) => ({
    ...tableNotFound(tenantId, table),
    message: `table "${table}" was created at position ${created}, after the requested point; use that position or a later one`,
  }),
);

/** `oldest` is null if the position is in the future. */
export const positionUnavailable = defineRejection(
  'positionUnavailable',
  ({ oldest, newest }: { oldest: number | null; newest: number }) => ({
    code: 'PositionUnavailable',
    message:
      oldest === null
        ? `the requested position or time is in the future for this replica, which is at position ${newest}; use an earlier one or retry later`
        : `the tenant's history starts at position ${oldest}; use that position or a later one (SetRetention controls how much is kept from now on)`,
    retryable: oldest === null,
    oldest,
    newest,
  }),
);

export const positionLost = defineRejection('positionLost', (position: number, oldest: number, newest: number) => ({
  code: 'PositionUnavailable',
  message: `position ${position} is not known to be in the backup that this cluster was restored from; use position ${oldest} or a later one`,
  retryable: false,
  oldest,
  newest,
}));

export const projectionHasNoPast = defineRejection('projectionHasNoPast', () =>
  invalidCommand('at', 'projections have no history; query the source table with groupBy and aggregates'),
);

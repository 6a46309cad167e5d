import { ok, type Result } from '@kimberlite/base';
import type { KernelError, Query } from '@kimberlite/language';
import { type Prepared, prepare } from '../plan/prepare-query.ts';
import type { Source } from '../scan/search.ts';
import { compileQueryWhere } from './computed-where.ts';
import { withJoins } from './joins.ts';
import type { RelatedTables } from './related-tables.ts';

export interface PreparedRows {
  /** The query's source, with an added column for each path in `select` and `orderBy`. */
  readonly source: Source;
  readonly prepared: Prepared;
}

/** Resolves a query without groups against its source, with its paths and its conditions on relations. */
export function prepareRows(related: RelatedTables, own: Source, asked: Query): Result<PreparedRows, KernelError> {
  const source = withJoins(related, own, asked);
  if (!source.ok) return source;
  const { table } = source.value;
  const prepared = prepare(related.state, table, asked, asked.where, (where) =>
    compileQueryWhere(related, own.table, source.value.joins, where),
  );
  return prepared.ok ? ok({ source: source.value, prepared: prepared.value }) : prepared;
}

import type { QueryInput, Row } from '@kimberlite/language';
import type { QueryResult } from '../calls/call-types.ts';
import { internals } from '../calls/internals.ts';
import type { LiveQueryInput, RoundSource } from '../live/live-types.ts';
import { checkOnePage } from '../live/one-page.ts';
import { Undecided } from '../live/undecided.ts';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import type { Target } from './target.ts';
import { mappedQuery } from '../calls/row-mapping.ts';

/**
 * Returns a function that describes a table's live query for a node to run, and throws if the query is invalid. Returns
 * undefined if `database` is the application's own `Executor` instead of an SDK client.
 */
export function tableRounds<R>(
  { database, tenantId, name, mapping }: Target,
  input: LiveQueryInput,
): (() => RoundSource<QueryResult<R>>) | undefined {
  const own = internals.get(database);
  if (own === undefined) return undefined;
  const query = { ...input, tenantId, table: name } as QueryInput;
  /**
   * The ids of the loose values (see `loose-values.ts`) that have turned out to come from an altered table, and so are
   * errors.
   */
  const refused = new Set<string | undefined>();
  const show = (found: readonly Row[]): readonly Row[] => {
    if (mapping === undefined) return found;
    const { loose } = mapping;
    const [rows, open] = loose.collect(tenantId, (onLoose) => found.map(mapping.output(query, onLoose)));
    if (open === undefined) return rows;
    for (const { id, error } of open) if (refused.has(id)) throw error();
    throw new Undecided(loose.findRefused(tenantId, open).then((value) => refused.add(value?.id)));
  };
  return () => ({
    driver: own.driver,
    tenantId,
    body: own.encodeLive(mappedQuery(query, mapping)),
    // This query only obtains a position. Every token of the tenant may look up the empty name in `$tables`.
    startBody: own.encodeLive({ tenantId, table: '$tables', where: { table: '' } }),
    resultOf: (answer, position) => {
      const rows = show(own.rowsOf(answer)) as readonly R[];
      const result = { ...answer, rows, position };
      checkOnePage(input, result);
      return result;
    },
    errorOf: (error) => new KimberliteError(rejection(error)),
  });
}

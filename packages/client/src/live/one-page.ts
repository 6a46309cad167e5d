import type { QueryResult } from '../calls/call-types.ts';
import { KimberliteError } from '../session/failure.ts';
import type { LiveQueryInput } from './live-types.ts';

/** The `limit` of a query that has none. */
const limitDefault = 1_000;

/**
 * Throws if a live result was cut short by the size limit of a page. Further pages cannot be added, because they would
 * come from other states.
 */
export function checkOnePage({ limit }: LiveQueryInput, { rows, cursor }: QueryResult<unknown>): void {
  if (cursor === undefined || rows.length >= (limit ?? limitDefault)) return;
  throw new KimberliteError({
    code: 'QueryTooExpensive',
    message: `a live query must fit in one page, but this one reached the size limit after ${rows.length} rows; lower its limit or select fewer columns`,
    retryable: false,
    outcome: 'not-applied',
  });
}

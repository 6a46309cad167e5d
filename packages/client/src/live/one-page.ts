import type { QueryResult } from '../calls/call-types.ts';
import { KimberliteError } from '../session/failure.ts';
import type { LiveQueryInput } from './live-types.ts';

/** The `limit` of a query that has none. */
const limitDefault = 1_000;

/** Later pages would come from other states, so a live result must fit in the first. */
export function checkOnePage({ limit }: LiveQueryInput, { rows, cursor }: QueryResult<unknown>): void {
  if (cursor === undefined || rows.length >= (limit ?? limitDefault)) return;
  throw new KimberliteError({
    code: 'QueryTooExpensive',
    message: `a live query must fit in one page, but this one reached the size limit after ${rows.length} rows; lower its limit or select fewer columns`,
    retryable: false,
    outcome: 'not-applied',
  });
}

import type { MomentInput } from '@kimberlite/language';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import type { QueryResult, ReadOptions, ScanOptions } from './call-types.ts';

/** The members of a query that a scan inspects or sets. */
interface Paging {
  readonly limit?: number;
  readonly cursor?: string | undefined;
  readonly explain?: boolean;
  readonly at?: MomentInput | Date;
}

const pageSizeDefault = 1_000;
/** The largest `limit` of a query. */
const pageSizeMax = 10_000;

function problemOf({ limit, cursor, explain }: Paging, pageSize: number): string | null {
  if (cursor !== undefined || explain !== undefined) return 'scan: does not take cursor or explain; use query';
  if (limit !== undefined && !(Number.isSafeInteger(limit) && limit >= 0)) {
    return `limit: must be a non-negative integer, not ${String(limit)}; omit it to scan every row`;
  }
  if (Number.isInteger(pageSize) && pageSize >= 1 && pageSize <= pageSizeMax) return null;
  return `pageSize: must be an integer from 1 to ${pageSizeMax}, not ${String(pageSize)}`;
}

/** Explains the cluster's refusal of an `at` that the scan, not the caller, added. */
function withoutHistory(error: unknown): never {
  if (!(error instanceof KimberliteError) || error.code !== 'InvalidCommand') throw error;
  const problem = 'the result exceeds one page, and projections and system tables have no history to page through';
  const fix = `raise pageSize (up to ${pageSizeMax}), or pass snapshot: false to read each page from the latest state`;
  throw new KimberliteError(invalidOption(`scan: ${problem}; ${fix}`));
}

/** Yields the rows of a query, reading one page at a time. */
export async function* scanRows<R, Query extends Paging>(
  read: (query: Query, options: ReadOptions) => Promise<QueryResult<R>>,
  query: Query,
  { pageSize = pageSizeDefault, snapshot = true, ...options }: ScanOptions,
): AsyncGenerator<R, undefined> {
  const problem = problemOf(query, pageSize);
  if (problem !== null) throw new KimberliteError(invalidOption(problem));
  let left = query.limit ?? Number.POSITIVE_INFINITY;
  if (left === 0) return;
  let pinned = query;
  const readPage = (cursor?: string): Promise<QueryResult<R>> =>
    read({ ...pinned, limit: Math.min(pageSize, left), cursor }, options);
  let page = await readPage();
  const { position } = page;
  // A later page may come from another replica, which must not be behind the first.
  if (options.consistency !== undefined && options.consistency !== 'linearizable') {
    options.consistency = { atLeast: position };
  }
  if (snapshot && query.at === undefined && page.cursor !== undefined && page.rows.length < left) {
    // Read the first page again, pinned with `at`. A source without a history then fails before any row is yielded, and
    // the new cursor is one that nodes of every release accept with `at`.
    pinned = { ...query, at: position };
    page = await readPage().catch(withoutHistory);
  }
  for (;;) {
    yield* page.rows;
    left -= page.rows.length;
    if (page.cursor === undefined || left === 0) return;
    page = await readPage(page.cursor);
  }
}

import { encodeValue } from '@kimberlite/client/internal';
import { z } from 'zod';

/**
 * The largest page size that a client may request. A live page can grow to twice its size, which must still fit a
 * query's largest `limit`.
 */
const pageSizeMax = 5_000;
/** A page that has outgrown its size is cut into pages of at least this many rows. */
const splitRowsMin = 50;

/**
 * Marks a query that `paginate` has made. If its cursor is invalid because the handler's `where` has changed, the call
 * is rejected instead of failing, and the client restarts the list. The mark's value is the page's `until`, if it has
 * one.
 */
export const ofPage = Symbol.for('kimberlite.page');

/** The part of a list that a client asks for. */
export interface PageInput {
  /** The number of rows, unless `until` is given. */
  readonly size: number;
  /** The `end` of the previous page. */
  readonly after?: string | undefined;
  /** An earlier `end` of this page, which then has all rows up to there. */
  readonly until?: string | null | undefined;
}

/** A part of a list. */
export interface ListPage<Row> {
  /** The rows, in the query's order. */
  readonly rows: readonly Row[];
  /** Where the page ends, or null at the end of the list. It is before `until` if the page has grown too large. */
  readonly end: string | null;
  /** Whether rows follow `end`. */
  readonly hasMore: boolean;
}

/** The schema of the member `page` in the input of a query that uses {@link paginate}. */
export const pageInput: z.ZodType<PageInput, PageInput> = z.object({
  size: z.int().min(1).max(pageSizeMax),
  after: z.string().optional(),
  until: z.string().nullish(),
});

/**
 * Reads one page of a growing list, for `useList` and `FunctionsClient.list`. `read` must spread `range` into one
 * query, and return that query's result unchanged. It runs several times.
 * @example
 * feed: query(z.object({ page: pageInput }), ({ tx }, { page }) =>
 *   paginate(page, (range) => tx.table(posts).query({ orderBy: [{ column: 'id', direction: 'desc' }], ...range })),
 * ),
 */
export function paginate<Row>(
  { size, after, until }: PageInput,
  read: (range: { readonly limit: number; readonly cursor?: string }) => {
    readonly rows: readonly Row[];
    readonly cursor?: string | undefined;
  },
): ListPage<Row> {
  const from = (cursor: string | undefined, limit: number): ReturnType<typeof read> => {
    const range = { limit, [ofPage]: until ?? true, ...(cursor !== undefined && { cursor }) };
    const found = read(range);
    if (found.rows.length > limit) throw new TypeError('paginate: the query ignores its range; end it with ...range');
    return found;
  };
  const isFollowed = (cursor: string | undefined): boolean => cursor !== undefined && from(cursor, 1).rows.length > 0;
  const first = (limit: number): ListPage<Row> => {
    const { rows, cursor } = from(after, limit);
    const hasMore = isFollowed(cursor);
    return { rows, end: hasMore ? (cursor ?? null) : null, hasMore };
  };
  if (until === undefined) return first(size);

  // A query cannot stop at a cursor. So read the first row after `until`, and end the page just before that row.
  const next = until === null ? { rows: [] } : from(until, 1);
  const hasMore = next.rows.length > 0;
  const nextText = encodeValue(next.rows[0]);
  const isNext = (row: Row, at: number): boolean => {
    if (encodeValue(row) !== nextText) return false;
    // Compare cursors too, because different rows can look equal if their key is not selected. The list's last row may
    // have no cursor.
    const { cursor } = from(after, at + 1);
    return cursor === next.cursor || (!isFollowed(cursor) && !isFollowed(next.cursor));
  };
  let count = 0;
  // Try a short read first. Most pages have not grown, and a long read would make their live queries depend on the rows
  // of later pages.
  for (const limit of [size + 1, 2 * Math.max(size, splitRowsMin)]) {
    const { rows, cursor } = from(after, limit);
    const at = hasMore ? rows.findIndex(isNext) : -1;
    if (at >= 0) return { rows: rows.slice(0, at), end: until, hasMore };
    if (!hasMore && !isFollowed(cursor)) return { rows, end: until, hasMore };
    count = rows.length;
  }
  return first(Math.max(1, count >> 1));
}

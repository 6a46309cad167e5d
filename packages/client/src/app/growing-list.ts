import { invalidOption } from '../driver/call-options.ts';
import { type LiveCallSnapshot, loading } from '../functions/live-call.ts';
import { KimberliteError } from '../session/failure.ts';
import type { ListSnapshot, Store } from './client-types.ts';

export type Snapshot = LiveCallSnapshot<unknown>;

/** A running query or list. */
export interface Source {
  /** Returns the current result. It can go back to `loading` after a result, while the next one is incomplete. */
  readonly read: () => Snapshot;
  readonly stop: () => void;
  /**
   * Whether some of a list's pages are still loading. The list is then read again at the next update, even if it has
   * reported no change.
   */
  readonly isIncomplete?: () => boolean;
  readonly loadMore?: () => void;
}

/** The cursor at which a page ends, or null for the end of the list. */
type End = string | null;

/** What `paginate` returns. */
export interface PageResult {
  readonly rows: readonly unknown[];
  readonly end: End;
  readonly hasMore: boolean;
}

export interface ListValue extends Omit<PageResult, 'end'> {
  readonly ends: readonly End[];
  readonly isLoadingMore: boolean;
}

interface Page extends Source {
  /** The cursor at which the page ends. Undefined until its first result has arrived. */
  readonly until: End | undefined;
}

/**
 * When many rows are inserted at once, pages are split. This is the most pages, of 50 rows or more, that one such burst
 * may add. Beyond it the list is cut short, because the client's other queries wait for the new pages.
 */
const splitsMax = 20;
/**
 * How often in a row a list may restart because its cursors are outdated. A query whose `where` differs on every run
 * would otherwise restart forever.
 */
const restartsMax = 3;

export const sourceOf = ({ subscribe, getSnapshot }: Store<Snapshot>, changed: () => void): Source => ({
  read: getSnapshot,
  stop: subscribe(changed),
});

/**
 * Follows a list as one live query per page. Each page covers the rows between two fixed cursors, and all pages are
 * updated together from the same database state, so no row is missed or repeated. If `shown`, an earlier result, is
 * given, the list starts with the same pages.
 */
export function growingList(follow: (range: object) => Source, shown: ListValue | undefined): Source {
  const open = (after?: End, until?: End): Page => ({ until, ...follow({ after, until }) });
  const pages = shown?.ends.map((until, at, ends) => open(ends[at - 1], until)) ?? [open()];
  const replace = (at: number, count: number, ...added: Page[]): void => {
    for (const page of pages.splice(at, count, ...added)) page.stop();
  };
  let shownRows = shown?.rows.length ?? 0;
  /** After the list has restarted from its first page, how many rows it must load to be as long as before. */
  let owedRows = 0;
  let splits = 0;
  let restarts = 0;

  function loadMore(): void {
    const until = pages.at(-1)?.until;
    if (until) pages.push(open(until));
  }

  function read(): Snapshot {
    const value = { rows: [] as unknown[], hasMore: false, ends: [] as End[], isLoadingMore: false };
    let position = 0;
    for (const [at, { read, until }] of pages.entries()) {
      const page = read();
      if (page.status === 'loading') {
        if (at === 0 || until !== undefined || owedRows > 0) return loading;
        value.isLoadingMore = true;
        break;
      }
      if (page.status === 'failed') {
        if (page.error.details['code'] !== 'PageOutdated' || restarts++ >= restartsMax)
          return { ...page, value: undefined };
        owedRows = shownRows;
        replace(0, Infinity, open());
        return loading;
      }
      const { rows, end, hasMore } = Object(page.value) as PageResult;
      if (end === undefined || !Array.isArray(rows)) {
        const error = new KimberliteError(invalidOption("a list's query must return the result of paginate"));
        return { status: 'failed', value: undefined, error };
      }
      const after = value.ends.at(-1);
      if (end === until) restarts = 0;
      else if (until !== undefined && splits++ < splitsMax) {
        replace(at, 1, open(after, end), open(end, until));
        return loading;
      } else replace(at, Infinity, open(after, end));
      value.rows.push(...rows);
      value.ends.push(end);
      value.hasMore = hasMore;
      position = Math.max(position, page.position);
    }
    if (value.hasMore && value.rows.length < owedRows) {
      loadMore();
      return loading;
    }
    shownRows = value.rows.length;
    owedRows = splits = 0;
    return { status: 'ready', value, position };
  }

  const isIncomplete = (): boolean => pages.some((page) => page.read() === loading);
  return { read, loadMore, isIncomplete, stop: () => replace(0, Infinity) };
}

export function listSnapshot({ status, value, error }: Snapshot, loadMore: () => void): ListSnapshot<never> {
  const { rows = [], hasMore = false, isLoadingMore = false } = (value ?? {}) as Partial<ListValue>;
  return { status, rows: rows as never[], error, hasMore, isLoadingMore, loadMore };
}

import { isObject } from '@kimberlite/base/internal';
import type { Row } from '@kimberlite/language';
import type { QueryResult } from '../calls/call-types.ts';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import { follow } from './follower.ts';
import { liveOptionsProblem } from './live-options.ts';
import { type Follow, LiveStore } from './live-store.ts';
import type { LiveOptions, LiveQueryInput, LiveResult, LiveSnapshot, LiveSource } from './live-types.ts';
import { inRounds } from './rounds.ts';
import { StableRows } from './stable-rows.ts';
import { restartedWhenDecided } from './undecided.ts';
import { type Subscribe, subscriber } from './subscribe.ts';

const loading = { status: 'loading', rows: [] } as const;

/**
 * The current result of a query and each later one, across reconnects and failovers. Iterate with `for await`, or pass
 * {@link subscribe} and {@link getSnapshot} to React's `useSyncExternalStore`.
 *
 * A client's live queries of one tenant always show one position, and include the client's writes once those have
 * resolved, unless they have `mayLag`. All iterators and subscribers share one watch. Without any, a live query holds
 * nothing open.
 */
export class LiveQuery<R = Row> implements AsyncIterable<LiveResult<R>> {
  private readonly store: LiveStore<QueryResult<R>, LiveSnapshot<R>>;

  constructor(follow: Follow<QueryResult<R>>, signal: AbortSignal | undefined, query?: object) {
    const stable = new StableRows<R>(query);
    this.store = new LiveStore<QueryResult<R>, LiveSnapshot<R>>({
      follow,
      signal,
      loading,
      ready: ({ rows: fresh, cursor, position }, last) => {
        const rows = stable.next(fresh);
        const more = cursor !== undefined;
        const isSame = last.status === 'ready' && last.rows === rows && last.more === more;
        return isSame ? last : { status: 'ready', rows, more, position };
      },
      failed: (error, { rows }) => ({ status: 'failed', rows, error }),
    });
  }

  /**
   * Calls `listener` whenever the snapshot changes, and returns a function that unsubscribes. The first subscriber
   * starts the query, and the last one to leave stops it. After an error, it recovers once the cause is gone.
   * @example
   * const { status, rows, error } = useSyncExternalStore(live.subscribe, live.getSnapshot);
   */
  readonly subscribe: Subscribe<LiveSnapshot<R>> = subscriber(
    (listener) => this.store.subscribe(listener),
    () => this.getSnapshot(),
  );

  /** Returns the latest state, which is the same object until it changes. It does not start the query. */
  readonly getSnapshot = (): LiveSnapshot<R> => this.store.snapshot;

  /**
   * Yields the current result, then the latest one whenever it differs. A slow loop skips results. The loop ends when
   * the client closes, and throws a {@link KimberliteError} if the query fails.
   */
  [Symbol.asyncIterator](): AsyncGenerator<LiveResult<R>, undefined> {
    return this.store.iterate((result) => result);
  }
}

/**
 * Creates the live query behind `Table.live`.
 * @throws `InvalidCommand` for an option or a query member that a live query does not support. The first read checks
 * the rest of the query.
 */
export function liveQuery<R, Query extends LiveQueryInput>(
  source: LiveSource<R, Query>,
  query: Query,
  options: LiveOptions = {},
): LiveQuery<R> {
  const problem = problemOf(source.name, query, options);
  if (problem !== null) throw new KimberliteError(invalidOption(problem));
  const { rounds } = source;
  const inClient: Follow<QueryResult<R>> = (sink, signal) =>
    follow(source, query, (result) => sink.ready(result)(), signal);
  const chosen = rounds === undefined ? inClient : restartedWhenDecided(inRounds(rounds, inClient, options.mayLag));
  return new LiveQuery<R>(chosen, options.signal, query);
}

function problemOf(table: unknown, query: unknown, options: unknown): string | null {
  if (!isObject(query) || !isObject(options)) return 'live: the query and the options must be objects';
  if (String(table).startsWith('$')) return `table: system table ${table} has no live queries; use query`;
  const member = ['at', 'cursor', 'explain'].find((name) => query[name] !== undefined);
  if (member !== undefined) return `${member}: a live query does not support it; omit it or use query`;
  return liveOptionsProblem(options);
}

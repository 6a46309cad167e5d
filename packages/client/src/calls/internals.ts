import type { ChangeFilter, Nulls, QueryInput, Row } from '@kimberlite/language';
import type { TypedAnswer } from '@kimberlite/wire/client';
import type { TableDriver } from '../driver/table-driver.ts';
import type { Subscription, Watch, WatchOptions } from '../watch/watch.ts';
import type { Executor } from './executor.ts';
import type { RowMapping } from './row-mapping.ts';

/** What tables need from their database beyond its public interface. */
export interface Internals {
  readonly driver: TableDriver;
  readonly ints: 'auto' | 'bigint';
  readonly nulls: Nulls;
  readonly watch: (filter: ChangeFilter, options: WatchOptions, mapping: RowMapping) => Watch;
  readonly subscribe: <M>(filter: ChangeFilter, options?: WatchOptions) => Subscription<M>;
  /** The body of a live query. Throws if the query is invalid. */
  readonly encodeLive: (query: QueryInput) => Uint8Array;
  /** The rows of an answer, as `query` returns them. */
  readonly rowsOf: (answer: TypedAnswer) => readonly Row[];
}

export const internals = new WeakMap<Executor, Internals>();

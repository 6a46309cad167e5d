import type { ChangeFilter, CommandInput, QueryInput } from '@kimberlite/language';
import type { Watch, WatchOptions } from '../watch/watch.ts';
import type { QueryResult, ReadOptions, WriteOptions, WriteResult } from './call-types.ts';

/** The raw calls of a `Database`, on which tenants, tables and transactions are built. */
export interface Executor {
  exec(command: CommandInput, options?: WriteOptions): Promise<WriteResult>;
  query(query: QueryInput, options?: ReadOptions): Promise<QueryResult>;
  watch(filter: ChangeFilter, options?: WatchOptions): Watch;
}

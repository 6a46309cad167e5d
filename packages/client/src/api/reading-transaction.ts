import type { QueryInput, Row } from '@kimberlite/language';
import type { GetOptions, QueryResult, ScanOptions, TableQueryInput } from '../calls/call-types.ts';
import type { Executor } from '../calls/executor.ts';
import type { Default, Fields, Found, Known, Only } from '../calls/typed-rows.ts';
import type { TableDefinition } from '../schema/define-table.ts';
import type { TypedReadingTable } from '../schema/typed-table.ts';
import type { ReadSet } from './read-set.ts';
import { Table } from './table.ts';
import type { Target } from './target.ts';
import { type Recording, type TargetOf, TransactionBuilder, TransactionTable } from './transaction.ts';

type PageQuery = Omit<TableQueryInput, 'at'>;
type ScanQuery = Omit<PageQuery, 'cursor' | 'explain'>;
type Selection = Pick<GetOptions, 'select'>;

/** A table or projection in `Tenant.transact`. It reads the transaction's snapshot, and records writes. */
export class ReadingTable<R extends object = Row> extends TransactionTable<R> {
  private readonly reader: (isByKey: boolean) => Table<R>;

  constructor(target: Target, recording: Recording, reads: ReadSet) {
    super(target, recording);
    this.reader = (isByKey) => {
      const after = recording.commands.length;
      // The cast is safe, because `Table` calls only `query` on its executor when it reads.
      const executor = { query: (query: QueryInput) => reads.read(query, after, isByKey) } as Executor;
      return new Table(executor, target.tenantId, target.name, target.mapping);
    };
  }

  /** Returns the row with this primary key, or null. With `select`, changes to other columns cause no conflict. */
  get<const Options extends Selection = Default>(
    key: Fields<R>,
    options?: Options & Only<Options, Selection>,
  ): Promise<Found<R, Options> | null> {
    return this.reader(true).get(key, options as Selection) as Promise<Found<R, Options> | null>;
  }

  /** Returns one page of matching rows, up to 1,000 by default. */
  query<const Query extends PageQuery = Default>(
    query?: Query & Only<Query, PageQuery>,
  ): Promise<QueryResult<Found<R, Query>>> {
    const page: Promise<unknown> = this.reader(false).query(query as PageQuery);
    return page as Promise<QueryResult<Found<R, Query>>>;
  }

  /**
   * Yields every matching row, reading a page at a time. The loop may write to the table; the scan does not see that.
   */
  scan<const Query extends ScanQuery = Default>(
    query?: Query & Only<Query, ScanQuery>,
    options?: Pick<ScanOptions, 'pageSize'>,
  ): AsyncGenerator<Found<R, Query>, undefined> {
    // The scan needs no snapshot of its own, because the transaction already reads from one.
    const rows = this.reader(false).scan(query as ScanQuery, { ...options, snapshot: false });
    return rows as AsyncGenerator<Found<R, Query>, undefined>;
  }
}

/** Reads a snapshot and records writes. It is valid only inside the callback of `Tenant.transact`. */
export class ReadingTransaction extends TransactionBuilder {
  private readonly handleOf: (table: string | TableDefinition) => object;

  constructor(recording: Recording, targetOf: TargetOf, reads: ReadSet) {
    super(recording, targetOf);
    this.handleOf = (table) => new ReadingTable(targetOf(table), recording, reads);
  }

  /** Returns a handle that reads and writes a defined table of this tenant. */
  override table<D extends TableDefinition>(definition: Known<D>): TypedReadingTable<D>;
  /** Returns an untyped handle that reads and writes a table, or reads a projection, of this tenant. */
  override table<R extends object = Row>(table: string): ReadingTable<R>;
  override table(table: string | TableDefinition): object {
    return this.handleOf(table);
  }
}

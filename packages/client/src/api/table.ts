import type { CommandInput, Expiring, Row } from '@kimberlite/kernel';
import { readByKey } from './key-reads.ts';
import type { Columns, Default, Found, Only, RowInput } from './typed-rows.ts';
import type { TableWatchOptions, Watch } from '../watch/watch.ts';
import type {
  GetOptions,
  InsertOptions,
  QueryResult,
  ReadOptions,
  RowWriteOptions,
  TableQuery,
  WriteOptions,
  WriteResult,
} from './call-types.ts';
import type { Database } from './database.ts';

/**
 * A handle for one table, returned by `Tenant.table`. Rows and keys are plain objects that map column names to values.
 * A failed call rejects with a {@link KimberliteError}.
 */
export class Table<R extends object = Row, New extends object = RowInput<R>> {
  readonly tenantId: number;
  readonly name: string;
  private readonly database: Database;

  constructor(database: Database, tenantId: number, name: string) {
    this.database = database;
    this.tenantId = tenantId;
    this.name = name;
  }

  /**
   * Inserts a row. An omitted column takes its default, or null if it is nullable.
   * @throws `DuplicateKey` if a row has that primary key.
   * @example
   * const { position } = await patients.insert({ id: 1, name: 'Ada' });
   */
  insert(row: New, options?: InsertOptions): Promise<WriteResult> {
    const { tenantId, name: table } = this;
    return this.database.exec(withExpiry({ type: 'Insert', tenantId, table, row: asRow(row) }, options), options);
  }

  /**
   * Changes some columns of an existing row. The row keeps its expiry unless the options set one.
   * @param key Every column of the primary key.
   * @param set The new values. Primary key columns cannot change.
   * @throws `RowNotFound` if the row does not exist, or `PreconditionFailed` if `ifVersion` does not match.
   * @example
   * await patients.update({ id: 1 }, { ward: 2 }, { ifVersion: position });
   */
  update(key: Columns<R>, set: Columns<R>, options?: RowWriteOptions): Promise<WriteResult> {
    const command = {
      type: 'Update',
      tenantId: this.tenantId,
      table: this.name,
      key: asRow(key),
      set: asRow(set),
    } as const;
    return this.database.exec(withExpiry(withVersion(command, options), options), options);
  }

  /**
   * Inserts a row, or replaces the entire row with that primary key, including its expiry.
   * @throws `PreconditionFailed` if `ifVersion` does not match.
   */
  upsert(row: New, options?: RowWriteOptions): Promise<WriteResult> {
    const command = { type: 'Upsert', tenantId: this.tenantId, table: this.name, row: asRow(row) } as const;
    return this.database.exec(withExpiry(withVersion(command, options), options), options);
  }

  /**
   * Deletes the row with this primary key.
   * @throws `RowNotFound` if the row does not exist, or `PreconditionFailed` if `ifVersion` does not match.
   */
  delete(key: Columns<R>, options?: WriteOptions & { readonly ifVersion?: number }): Promise<WriteResult> {
    const command = { type: 'Delete', tenantId: this.tenantId, table: this.name, key: asRow(key) } as const;
    return this.database.exec(withVersion(command, options), options);
  }

  /**
   * Returns the row with this primary key, or null if there is none.
   * @throws `InvalidCommand` if the key is empty or matches several rows.
   * @example
   * const ada = await patients.get({ id: 1 }, { select: ['name', '$version'] });
   */
  get<const Options extends GetOptions = Default>(
    key: Columns<R>,
    options?: Options & Only<Options, GetOptions>,
  ): Promise<Found<R, Options> | null> {
    return readByKey(this.database, this, key, options) as Promise<Found<R, Options> | null>;
  }

  /**
   * Returns one page of matching rows, up to 1,000 by default. If the result has a `cursor`, repeat the query with it
   * for the next page.
   * @throws `QueryTooExpensive` if the query reaches its work limit without a result; an index usually helps.
   * @example
   * const { rows, cursor } = await patients.query({ where: { ward: 2 }, orderBy: ['name'], limit: 50 });
   */
  async query<const Query extends TableQuery = Default>(
    query?: Query & Only<Query, TableQuery>,
    options?: ReadOptions,
  ): Promise<QueryResult<Found<R, Query>>> {
    const { cursor, ...rest }: TableQuery = query ?? {};
    const whole = cursor === undefined ? rest : { ...rest, cursor };
    const found = await this.database.query({ ...whole, ...this.names() }, options);
    return found as QueryResult<Found<R, Query>>;
  }

  /**
   * Watches the table's committed changes, resuming automatically after a reconnect or failover. Iteration throws
   * `Resync` if changes would be skipped.
   * @example
   * const { rows, position } = await patients.query();
   * for await (const { change, before, after } of patients.watch({ from: position })) {
   *   console.log(change, before, after);
   * }
   */
  watch({ where, ...options }: TableWatchOptions = {}): Watch<R> {
    const watch: Watch<object> = this.database.watch(
      { ...this.names(), ...(where === undefined ? {} : { where }) },
      options,
    );
    return watch as Watch<R>;
  }

  private names(): { readonly tenantId: number; readonly table: string } {
    return { tenantId: this.tenantId, table: this.name };
  }
}

/** What is in it is checked when it is sent. */
const asRow = (row: object): Row => row as Row;

// These add to a new command in place, because spreading costs more than encoding the command.

function withVersion<C extends CommandInput>(command: C, options: { readonly ifVersion?: number } | undefined): C {
  const ifVersion = options?.ifVersion;
  return ifVersion === undefined ? command : Object.assign(command, { ifVersion });
}

function withExpiry<C extends CommandInput>(command: C, options: Expiring | undefined): C {
  if (options?.expiresAt !== undefined) Object.assign(command, { expiresAt: options.expiresAt });
  if (options?.ttlMs !== undefined) Object.assign(command, { ttlMs: options.ttlMs });
  return command;
}

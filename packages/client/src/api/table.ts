import type { Expiring, Row, Value } from '@kimberlite/kernel';
import { invalidOption } from '../transport/driver.ts';
import { KimberliteError } from '../session/failure.ts';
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
    return this.database.exec({ type: 'Insert', ...this.names(), row: asRow(row), ...expiry(options) }, options);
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
    const change = { key: asRow(key), set: asRow(set), ...version(options), ...expiry(options) };
    return this.database.exec({ type: 'Update', ...this.names(), ...change }, options);
  }

  /**
   * Inserts a row, or replaces the entire row with that primary key, including its expiry.
   * @throws `PreconditionFailed` if `ifVersion` does not match.
   */
  upsert(row: New, options?: RowWriteOptions): Promise<WriteResult> {
    const change = { row: asRow(row), ...version(options), ...expiry(options) };
    return this.database.exec({ type: 'Upsert', ...this.names(), ...change }, options);
  }

  /**
   * Deletes the row with this primary key.
   * @throws `RowNotFound` if the row does not exist, or `PreconditionFailed` if `ifVersion` does not match.
   */
  delete(key: Columns<R>, options?: WriteOptions & { readonly ifVersion?: number }): Promise<WriteResult> {
    return this.database.exec({ type: 'Delete', ...this.names(), key: asRow(key), ...version(options) }, options);
  }

  /**
   * Returns the row with this primary key, or null if there is none.
   * @throws `InvalidCommand` if the key is empty or matches several rows.
   * @example
   * const ada = await patients.get({ id: 1 }, { select: ['name', '$version'] });
   */
  async get<const Options extends GetOptions = Default>(
    key: Columns<R>,
    options?: Options & Only<Options, GetOptions>,
  ): Promise<Found<R, Options> | null> {
    // By nothing any row would be found: the wrong one, where it is the only one.
    if (typeof key !== 'object' || key === null || Object.keys(key).length === 0) {
      throw new KimberliteError(invalidOption('key: must name the columns of the primary key, such as { id: 1 }'));
    }
    const where = Object.fromEntries(Object.entries(key).map(([column, value]) => [column, { eq: value as Value }]));
    const { tenantId, name: table } = this;
    // A second row shows that this is no whole key: which of the rows was meant?
    const byKey = { tenantId, table, where, limit: 2 };
    const select = options?.select;
    const { rows } = await this.database.query(select === undefined ? byKey : { ...byKey, select }, options);
    if (rows.length < 2) return (rows[0] ?? null) as Found<R, Options> | null;
    const rule = `matches several rows of "${table}"; give every column of the primary key, or use query`;
    throw new KimberliteError(invalidOption(`key: ${rule}`));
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

const version = (options: { readonly ifVersion?: number } = {}): { ifVersion?: number } =>
  options.ifVersion === undefined ? {} : { ifVersion: options.ifVersion };

const expiry = ({ expiresAt, ttlMs }: Expiring = {}): Expiring => ({
  ...(expiresAt !== undefined && { expiresAt }),
  ...(ttlMs !== undefined && { ttlMs }),
});

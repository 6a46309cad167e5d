import type { ChangeFilter, CommandInput, QueryInput, Row } from '@kimberlite/language';
import type {
  GetOptions,
  QueryResult,
  ReadOptions,
  ScanOptions,
  TableQueryInput,
  WriteOptions,
  WriteResult,
} from '../calls/call-types.ts';
import type { Executor } from '../calls/executor.ts';
import { internals } from '../calls/internals.ts';
import { readByKey } from '../calls/key-reads.ts';
import { type Loaded, type LoadOptions, loadRows } from '../calls/load.ts';
import type { OnLoose } from '../calls/loose-values.ts';
import { type ClientMapping, mappedQuery } from '../calls/row-mapping.ts';
import { scanRows } from '../calls/scan.ts';
import type { Dated, Default, Fields, Found, Only, Returned, RowInput, WhereInput } from '../calls/typed-rows.ts';
import { commandOptions, type Draft, finishCommand, moveOptions } from '../calls/write-commands.ts';
import type {
  DeleteSettings,
  Expiry,
  IfVersion,
  InsertSettings,
  MergeSettings,
  ReturningInput,
  RowSettings,
  WithRow,
} from '../calls/write-types.ts';
import { type LiveQuery, liveQuery } from '../live/live-query.ts';
import type { LiveOptions } from '../live/live-types.ts';
import { performWrite, TableWrites, type Untyped } from '../schema/table-writes.ts';
import type { TableWatchOptions, Watch } from '../watch/watch.ts';
import { tableRounds } from './table-rounds.ts';
import { convertResult } from './write-results.ts';

type ScanQuery = Omit<TableQueryInput, 'cursor' | 'explain'>;
type LiveInput = Omit<ScanQuery, 'at'>;

/**
 * A handle for one table, returned by `Tenant.table`. Rows and keys are plain objects that map column names to values.
 * A failed call rejects with a {@link KimberliteError}.
 */
export class Table<R extends object = Row, New extends object = RowInput<R>> extends TableWrites<
  Untyped<R, New | Dated<New>>,
  'client'
> {
  /** The id of the tenant that owns the table. */
  readonly tenantId: number;
  /** The name of the table or projection. */
  readonly name: string;
  private readonly database: Executor;
  private readonly mapping: ClientMapping | undefined;

  constructor(database: Executor, tenantId: number, name: string, mapping?: ClientMapping) {
    super();
    this.database = database;
    this.tenantId = tenantId;
    this.name = name;
    this.mapping = mapping;
  }

  // The last overload of each write exists so that a function which returns a plain `WriteResult`, such as a mock,
  // stays assignable to the method. For an overloaded method, the compiler checks that with `Names = any`, whose result
  // has no row.

  override insert<const Names extends ReturningInput = never>(
    row: New | Dated<New>,
    options?: WriteOptions & InsertSettings<Names>,
  ): Promise<WriteResult & WithRow<Returned<R, Names>>>;
  override insert(row: New | Dated<New>, options?: WriteOptions & InsertSettings<never>): Promise<WriteResult>;
  override insert(
    row: New | Dated<New>,
    options?: WriteOptions & InsertSettings<ReturningInput>,
  ): Promise<WriteResult> {
    return this.writeRow({ type: 'Insert', tenantId: this.tenantId, table: this.name, row }, options);
  }

  override update<const Names extends ReturningInput = never>(
    key: Fields<R>,
    set: Fields<R>,
    options?: WriteOptions & RowSettings<Names>,
  ): Promise<WriteResult & WithRow<Returned<R, Names>>>;
  override update(key: Fields<R>, set: Fields<R>, options?: WriteOptions & RowSettings<never>): Promise<WriteResult>;
  override update(
    key: Fields<R>,
    set: Fields<R>,
    options?: WriteOptions & RowSettings<ReturningInput>,
  ): Promise<WriteResult> {
    return this.writeRow({ type: 'Update', tenantId: this.tenantId, table: this.name, key, set }, options);
  }

  override upsert<const Names extends ReturningInput = never>(
    row: Fields<R>,
    options: WriteOptions & MergeSettings<Names>,
  ): Promise<WriteResult & WithRow<Returned<R, Names>>>;
  override upsert<const Names extends ReturningInput = never>(
    row: New | Dated<New>,
    options?: WriteOptions & RowSettings<Names>,
  ): Promise<WriteResult & WithRow<Returned<R, Names>>>;
  override upsert(row: New | Dated<New>, options?: WriteOptions & RowSettings<never>): Promise<WriteResult>;
  override upsert(row: object, options?: WriteOptions & RowSettings<ReturningInput>): Promise<WriteResult> {
    return this.writeRow({ type: 'Upsert', tenantId: this.tenantId, table: this.name, row }, options);
  }

  override delete<const Names extends ReturningInput = never>(
    key: Fields<R>,
    options?: WriteOptions & DeleteSettings<Names>,
  ): Promise<WriteResult & WithRow<Returned<R, Names>>>;
  override delete(key: Fields<R>, options?: WriteOptions & DeleteSettings<never>): Promise<WriteResult>;
  override delete(key: Fields<R>, options?: WriteOptions & DeleteSettings<ReturningInput>): Promise<WriteResult> {
    return this.writeRow({ type: 'Delete', tenantId: this.tenantId, table: this.name, key }, options);
  }

  /**
   * Inserts any number of rows, in order, in batches that fit a request. **It is not atomic.** If a batch fails, the
   * earlier ones stay, and the error's `details.loaded` is their number of rows.
   * @example
   * const { count } = await patients.load(readPatients());
   */
  load(rows: Iterable<New | Dated<New>> | AsyncIterable<New | Dated<New>>, options?: LoadOptions): Promise<Loaded> {
    const insert = (batch: readonly object[], each: WriteOptions): Promise<WriteResult> =>
      this[performWrite]({ type: 'InsertMany', rows: batch }, each);
    return loadRows(insert, rows, options);
  }

  /**
   * Returns the row with this primary key, or null if there is none.
   * @throws `InvalidCommand` if the key is empty or matches several rows.
   * @example
   * const ada = await patients.get({ id: 1 }, { select: ['name', '$version'] });
   */
  get<const Options extends GetOptions = Default>(
    key: Fields<R>,
    options?: Options & Only<Options, GetOptions>,
  ): Promise<Found<R, Options> | null> {
    const { database, mapping } = this;
    const found =
      mapping === undefined ? readByKey(database, this, key, options) : this.getMapped(mapping, key, options);
    return found as Promise<Found<R, Options> | null>;
  }

  /**
   * Returns one page of matching rows, up to 1,000 by default. If the result has a `cursor`, repeat the query with it
   * for the next page.
   * @example
   * const { rows, cursor } = await patients.query({ where: { ward: 2 }, orderBy: ['name'], limit: 50 });
   */
  query<const Query extends TableQueryInput = Default>(
    query?: Query & Only<Query, TableQueryInput>,
    options?: ReadOptions,
  ): Promise<QueryResult<Found<R, Query>>> {
    return this.read(query ?? {}, options);
  }

  /**
   * Yields every matching row from one snapshot, reading a page at a time. `limit` caps the total. A projection has no
   * history, so its result must fit in one page unless `snapshot` is false.
   * @throws `PositionUnavailable` if the snapshot leaves the retained history during the scan.
   * @example
   * for await (const patient of patients.scan({ where: { ward: 2 } })) console.log(patient);
   */
  scan<const Query extends ScanQuery = Default>(
    query?: Query & Only<Query, ScanQuery>,
    options: ScanOptions = {},
  ): AsyncGenerator<Found<R, Query>, undefined> {
    return scanRows<Found<R, Query>, TableQueryInput>((page, read) => this.read(page, read), query ?? {}, options);
  }

  /**
   * Returns the current result of a query and each later one. See {@link LiveQuery}.
   * @example
   * for await (const { rows } of patients.live({ where: { ward: 2 }, orderBy: ['name'] })) render(rows);
   */
  live<const Query extends LiveInput = Default>(
    query?: Query & Only<Query, LiveInput>,
    options?: LiveOptions,
  ): LiveQuery<Found<R, Query>> {
    const { database, tenantId, name } = this;
    const input: LiveInput = query ?? {};
    const { nulls } = input;
    return liveQuery<Found<R, Query>, LiveInput>(
      {
        database,
        tenantId,
        name,
        query: (asked, read) => this.read(asked, read),
        watch: (watched) => this.watch(nulls === undefined ? watched : { nulls, ...watched }),
        rounds: tableRounds({ database, tenantId, name, mapping: this.mapping }, input),
      },
      input,
      options,
    );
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
  watch(options: Omit<TableWatchOptions, 'where'> & { readonly where?: WhereInput } = {}): Watch<R> {
    const { where, nulls, ...rest } = options;
    const { database, mapping } = this;
    const filter = { ...this.names(), ...(where === undefined ? {} : { where }), nulls } as ChangeFilter;
    const watch: Watch<object> =
      (mapping && internals.get(database)?.watch(filter, rest, mapping)) ?? database.watch(filter, rest);
    return watch as Watch<R>;
  }

  private names(): { readonly tenantId: number; readonly table: string } {
    return { tenantId: this.tenantId, table: this.name };
  }

  private async read<Found>({ cursor, ...rest }: TableQueryInput, options?: ReadOptions): Promise<QueryResult<Found>> {
    const { mapping } = this;
    const query = { ...(cursor === undefined ? rest : { ...rest, cursor }), ...this.names() } as QueryInput;
    const found = await this.database.query(mappedQuery(query, mapping), options);
    if (mapping === undefined) return found as QueryResult<Found>;
    const show = (onLoose: OnLoose): object => ({ ...found, rows: found.rows.map(mapping.output(query, onLoose)) });
    return mapping.loose.convert(this.tenantId, show, options) as QueryResult<Found>;
  }

  private async getMapped(mapping: ClientMapping, key: unknown, options?: GetOptions): Promise<Row | null> {
    const row = await readByKey(this.database, this, mapping.input({ key }).key, options, mapping);
    if (row === null) return null;
    const show = (onLoose: OnLoose): Row => mapping.output({ select: options?.select }, onLoose)(row);
    return mapping.loose.convert(this.tenantId, show, options);
  }

  /**
   * Sends a write of one row. In the common case, it adds the options to `command` itself, because copying the command
   * would cost more than encoding it.
   */
  private writeRow<Result>(
    command: Draft,
    options: (WriteOptions & IfVersion & Expiry<number | Date>) | undefined,
  ): Promise<Result> {
    if (this.mapping !== undefined || (options != null && ('returning' in options || 'merge' in options)))
      return this[performWrite](command, options);
    if (options?.ifVersion !== undefined && command.type !== 'Insert') command['ifVersion'] = options.ifVersion;
    if (options?.expiresAt !== undefined && command.type !== 'Delete') command['expiresAt'] = options.expiresAt;
    if (options?.ttlMs !== undefined && command.type !== 'Delete') command['ttlMs'] = options.ttlMs;
    return this.database.exec(command as unknown as CommandInput, options) as Promise<Result>;
  }

  protected async [performWrite]<Result>(draft: Draft, options: WriteOptions | undefined): Promise<Result> {
    const { database, tenantId, name, mapping } = this;
    draft['tenantId'] = tenantId;
    draft['table'] = name;
    const others = moveOptions(draft, options, commandOptions);
    const command = finishCommand(draft, mapping);
    const types = mapping?.writeTypes(command);
    if (types !== undefined) command['types'] = types;
    const done = await database.exec(command as unknown as CommandInput, others);
    if (done.result === undefined) return done as Result;
    const result = await convertResult({ database, tenantId, name, mapping }, command, done.result, options);
    return Object.assign({}, result, done, { result }) as Result;
  }
}

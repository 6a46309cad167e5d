import type {
  Aggregates,
  AlterTable,
  ColumnChange,
  ColumnInput,
  CommandInput,
  JsonValue,
  Reference,
  Row,
} from '@kimberlite/language';
import { deadlineOf, type Derived, isBuilding, untilBuilt } from '../calls/await-build.ts';
import type { ReadOptions, TransactionResult, WriteOptions, WriteResult } from '../calls/call-types.ts';
import type { Executor } from '../calls/executor.ts';
import { type Internals, internals } from '../calls/internals.ts';
import { execSchemaCommand } from '../calls/schema-commands.ts';
import type { CallTiming, CancelResult, ScheduleResult, Timing } from '../calls/timer-types.ts';
import type { Known, RowInput, WhereInput } from '../calls/typed-rows.ts';
import type {
  CreateOptions,
  DropOptions,
  PendingWrites,
  ResultsOf,
  SchemaResult,
  WithReturned,
} from '../calls/write-types.ts';
import { createApi } from '../functions/api.ts';
import { clusterClock } from '../functions/cluster-clock.ts';
import { type FunctionCalls, functionCalls } from '../functions/function-calls.ts';
import type { AnyFunctions, ClusterClock, FunctionsApi } from '../functions/function-types.ts';
import { scheduleCall } from '../functions/schedule-call.ts';
import type {
  ColumnDefinition,
  IndexDefinition,
  TableDefinition,
  TextIndexDefinition,
} from '../schema/define-table.ts';
import type { TypedTable } from '../schema/typed-table.ts';
import type { Subscription, Watch, WatchOptions } from '../watch/watch.ts';
import { alterTable } from './alter-table.ts';
import { acquireLock, type Lock, type LockOptions } from './lock.ts';
import { type MigrateOptions, type Migration, migrate, type Schema } from './migrate.ts';
import type { ReadingTransaction } from './reading-transaction.ts';
import { Table } from './table.ts';
import { targetOf } from './target.ts';
import { transact } from './transact.ts';
import { runTransaction, scheduleCommand, type TransactionBuilder } from './transaction.ts';

/** A handle for one tenant's tables, transactions, messages, timers and locks, returned by {@link Database.tenant}. */
export class Tenant {
  /** The id that was passed to `Database.tenant`. */
  readonly tenantId: number;
  private readonly database: Executor;

  constructor(database: Executor, tenantId: number) {
    this.database = database;
    this.tenantId = tenantId;
  }

  /**
   * Brings the tenant's tables to their definitions. It runs the steps that have not run yet, makes the changes that
   * lose no data, and waits for all of it. Several clients may call it at once. Other tables, indexes and constraints
   * are left alone.
   * @throws `InvalidCommand` with the plan, instead of applying it, if it refuses a change.
   * @throws `NotNullViolation`, `CheckViolation` or `ReferenceViolation` if an existing row does not fit a definition.
   * @example
   * await clinic.migrate([patients, visits], {
   *   steps: [{ name: 'ward-to-unit', table: patients, rename: { ward: 'unit' } }],
   * });
   */
  migrate(schema: Schema, options: MigrateOptions = {}): Promise<Migration> {
    return migrate(this.database, this.tenantId, schema, options);
  }

  /**
   * Creates a table. Column types are `int`, `float`, `decimal`, `text`, `uuid`, `bool`, `bytes`, `timestamp` and
   * `json`. A trailing `?` makes a column nullable.
   * @throws `TableAlreadyExists` if a table or projection has that name.
   * @example
   * await clinic.createTable('patients', { columns: { id: 'int', name: 'text', ward: 'int?' }, primaryKey: ['id'] });
   */
  createTable(
    table: string,
    schema: {
      readonly columns: Readonly<Record<string, ColumnInput | ColumnDefinition>>;
      readonly primaryKey: readonly string[];
      /** References by name, each to an existing table or to this one. */
      readonly references?: Readonly<Record<string, Reference>>;
      /** Conditions by name, which every row must satisfy. */
      readonly checks?: Readonly<Record<string, WhereInput>>;
    },
    options?: CreateOptions,
  ): Promise<SchemaResult> {
    const { tenantId } = this;
    return execSchemaCommand(
      this.database,
      { type: 'CreateTable', tenantId, table, ...schema } as CommandInput,
      options,
    );
  }

  /**
   * Changes a table's schema atomically. `add`, `rename` and `drop` take effect at once. `change`, `addReferences` and
   * `addChecks` cannot be combined with those three. They check the existing rows while the table stays in use, and the
   * call waits for that as {@link createIndex} does.
   * @throws `NotNullViolation`, `CheckViolation` or `ReferenceViolation` if a row does not fit. `details.key` is its
   * primary key, and the schema is unchanged.
   * @throws `TableBusy` while an earlier alteration is checking rows.
   * @example
   * await clinic.alterTable('patients', { change: { ward: { nullable: false } } });
   */
  alterTable(
    table: string,
    changes: {
      /** New columns. Each must be nullable or have a default. */
      readonly add?: Readonly<Record<string, ColumnInput | ColumnDefinition>>;
      /** Maps current column names to new ones. */
      readonly rename?: Readonly<Record<string, string>>;
      /** The columns to remove. No index, projection, reference or check may use them. */
      readonly drop?: readonly string[];
      /** New settings by column. Those that are omitted stay, and null removes a default or the allowed values. */
      readonly change?: Readonly<
        Record<string, Omit<ColumnChange, 'default'> & { readonly default?: ColumnChange['default'] | Date }>
      >;
      /** New references by name. To replace one, drop it in the same call. */
      readonly addReferences?: Readonly<Record<string, Reference>>;
      /** The references to remove. */
      readonly dropReferences?: readonly string[];
      /** New checks by name. To replace one, drop it in the same call. */
      readonly addChecks?: Readonly<Record<string, WhereInput>>;
      /** The checks to remove. */
      readonly dropChecks?: readonly string[];
      /**
       * Rewrites the rows without the values of columns that earlier calls have dropped. It needs space for a second
       * copy of the table meanwhile. History and backups keep the values for their retention.
       */
      readonly purge?: boolean;
    },
    options?: WriteOptions,
  ): Promise<WriteResult> {
    const command = { type: 'AlterTable', tenantId: this.tenantId, table, ...changes } as unknown as AlterTable;
    return alterTable(this.database, command, options);
  }

  /**
   * Deletes a table and all its rows.
   * @throws `TableNotFound` if it does not exist.
   */
  dropTable(table: string, options?: DropOptions): Promise<SchemaResult> {
    return execSchemaCommand(this.database, { type: 'DropTable', tenantId: this.tenantId, table }, options);
  }

  /**
   * Creates an index and waits until it is built. The build has no time limit unless you pass `timeoutMs`, and
   * continues if you stop waiting.
   * @throws `IndexAlreadyExists` if any table of the tenant has an index of that name.
   * @throws `UniqueViolation`, or `StateTransitionFailed` from a background build, if existing rows violate `unique`.
   * Drop a failed index before you create it again.
   * @example
   * await clinic.createIndex('patients', 'by_ward', { columns: ['ward'] });
   * await clinic.createIndex('patients', 'words', { search: ['name', 'notes'] });
   */
  createIndex(
    table: string,
    index: string,
    of: IndexDefinition | TextIndexDefinition,
    options?: CreateOptions,
  ): Promise<SchemaResult> {
    const { tenantId } = this;
    const command = { type: 'CreateIndex', tenantId, table, index, ...of } as CommandInput;
    return this.build(command, { tenantId, kind: 'index', name: index }, options);
  }

  /**
   * Deletes an index.
   * @throws `IndexNotFound` if it does not exist.
   */
  dropIndex(index: string, options?: DropOptions): Promise<SchemaResult> {
    return execSchemaCommand(this.database, { type: 'DropIndex', tenantId: this.tenantId, index }, options);
  }

  /** Watches the committed changes of all the tenant's tables. See {@link Table.watch}. */
  watch(options?: WatchOptions): Watch {
    return this.database.watch({ tenantId: this.tenantId, table: null }, options);
  }

  /**
   * Creates a projection: a materialized aggregate of one table that every write keeps current. Waits for the build as
   * {@link createIndex} does. Query it like a table.
   * @example
   * await clinic.createProjection('per_ward', { table: 'patients', groupBy: ['ward'], aggregates: { n: 'count' } });
   * const { rows } = await clinic.table('per_ward').query();
   */
  createProjection(
    projection: string,
    of: {
      readonly table: string;
      readonly where?: WhereInput;
      readonly groupBy?: readonly string[];
      readonly aggregates: Aggregates;
    },
    options?: CreateOptions,
  ): Promise<SchemaResult> {
    const { tenantId } = this;
    const command = { type: 'CreateProjection', tenantId, projection, ...of } as CommandInput;
    return this.build(command, { tenantId, kind: 'projection', name: projection }, options);
  }

  /**
   * Deletes a projection. Its source table is unchanged.
   * @throws `ProjectionNotFound` if it does not exist.
   */
  dropProjection(projection: string, options?: DropOptions): Promise<SchemaResult> {
    return execSchemaCommand(this.database, { type: 'DropProjection', tenantId: this.tenantId, projection }, options);
  }

  /**
   * Lists the tenant's tables as rows of the system table `$tables`, with their `columns`, `references` and `checks`.
   * `alteringSince` is the position of an alteration that is still checking rows, or null.
   */
  async tables(options?: ReadOptions): Promise<readonly Row[]> {
    return (await this.database.query({ tenantId: this.tenantId, table: '$tables' }, options)).rows;
  }

  /**
   * Changes rows of this tenant atomically. On rejection nothing changes, and the error's `details.at` names the
   * failing part, such as `if[0]` or `commands[2]`. A guard covers only its own row: it does not notice rows that were
   * inserted since a query.
   * @param build Records up to 256 preconditions and 256 writes, which are sent as one command. It must be synchronous;
   * to read and then write, use {@link transact}. If it returns writes that have results, alone or in a list or an
   * object, the transaction's `returned` holds those results in the same shape.
   * @example
   * await clinic.transaction((tx) => {
   *   tx.require({ table: 'patients', key: { id: 2 } });
   *   tx.table('patients').delete({ id: 1 }).insert({ id: 3, name: 'Ada' });
   * });
   */
  transaction<const T = void>(
    build: (tx: TransactionBuilder) => T,
    options?: WriteOptions,
  ): Promise<TransactionResult & WithReturned<T>>;
  transaction(build: (tx: TransactionBuilder) => void, options?: WriteOptions): Promise<TransactionResult>;
  transaction(build: (tx: TransactionBuilder) => unknown, options?: WriteOptions): Promise<TransactionResult> {
    return runTransaction(this.database, this.tenantId, build, options);
  }

  /**
   * Reads and writes as one strictly serializable transaction, and resolves with what the callback returns. Reads see
   * one snapshot. If anything that was read changes before the commit, the callback runs again, so it should have no
   * other effects. If it throws, nothing is written.
   * @param run If it returns writes that have results, alone or in a list or an object, their results take their place.
   * @param options `timeoutMs` covers all runs. A call that repeats an `idempotencyKey` gets the first call's value.
   * @throws `Conflict` if no run could commit within `timeoutMs`.
   * @throws `InvalidCommand` for a read of rows that the callback has already written.
   * @example
   * await shop.transact(async (tx) => {
   *   const { rows } = await tx.table(orders).query({ where: { customer, status: 'open' } });
   *   if (rows.length >= 3) throw new Error('too many open orders');
   *   tx.table(orders).insert({ id, customer, status: 'open' });
   * });
   */
  transact<T extends PendingWrites>(
    run: (tx: ReadingTransaction) => T | Promise<T>,
    options?: WriteOptions,
  ): Promise<ResultsOf<T>>;
  transact<T>(run: (tx: ReadingTransaction) => T | Promise<T>, options?: WriteOptions): Promise<T>;
  transact(run: (tx: ReadingTransaction) => unknown, options: WriteOptions = {}): Promise<unknown> {
    return transact(this.database, this.tenantId, run, options);
  }

  /**
   * Returns a handle whose types follow from the definition, without checking that the table exists or matches it.
   * @example
   * const ada = await clinic.table(patients).get({ id: 1 });
   */
  table<D extends TableDefinition>(definition: Known<D>): TypedTable<D>;
  /**
   * Returns an untyped handle for a table or projection, without checking that it exists.
   * @typeParam R The row type. It is not checked against the table's schema.
   * @typeParam New The type of inserted rows. Pass it to make columns with defaults optional.
   * @example
   * const patients = clinic.table<Patient>('patients');
   */
  table<R extends object = Row, New extends object = RowInput<R>>(table: string): Table<R, New>;
  table(table: string | TableDefinition): object {
    const { name, mapping } = targetOf(this.database, this.tenantId, table);
    return new Table(this.database, this.tenantId, name, mapping);
  }

  /**
   * Returns the application's functions, as the nodes' module defines them. Import only the module's type, so that its
   * code stays out of a browser bundle.
   * @example
   * import type app from './app.js';
   * const api = shop.functions<typeof app>();
   * const ordered = await api.order({ sku: 'tea' });
   * if (!ordered.ok) console.log(ordered.error);
   */
  functions<App extends object = AnyFunctions>(): FunctionsApi<App> {
    return createApi(this.functionCalls());
  }

  /**
   * Reads the clock of the cluster that serves this tenant, within half a round trip.
   * @example
   * const clock = await shop.clock();
   * const leftMs = lot.closesAt.getTime() - clock.now().getTime();
   */
  clock(): Promise<ClusterClock> {
    return clusterClock(() => this.functionCalls());
  }

  /**
   * Acquires a named lock, waiting up to `timeoutMs` (30,000 ms by default). The lock renews itself until it is
   * released or lost. Only its fencing token guarantees exclusion; see {@link Lock}.
   * @throws `Timeout` if the lock is not acquired in time.
   * @example
   * await using lock = await clinic.lock('nightly-report');
   * await storage.write(report, { fencingToken: lock.token });
   */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return acquireLock(this, name, options);
  }

  /**
   * Publishes a JSON value of up to 256 KiB to a topic. It is kept as long as the tenant's history.
   * @example
   * await clinic.publish('ward:2', { admitted: 'Ada' });
   */
  publish(topic: string, message: unknown, options?: WriteOptions): Promise<WriteResult> {
    return this.run({ type: 'Publish', topic, message }, options);
  }

  /**
   * Yields each message of a topic once and in commit order, including across failovers. Iteration throws `Resync` if
   * the subscriber falls behind the retained history.
   * @typeParam M The type of the messages. It is not checked.
   * @example
   * for await (const { message } of clinic.subscribe('ward:2')) console.log(message);
   */
  subscribe<M = JsonValue>(topic: string, options?: WatchOptions): Subscription<M> {
    return this.listen({ topic: topic ?? '' }, options);
  }

  /** Sends a JSON value to the client that reads this {@link inbox}. Success means committed, not received. */
  send(inbox: string, message: unknown, options?: WriteOptions): Promise<WriteResult> {
    return this.run({ type: 'Send', inbox, message }, options);
  }

  /**
   * Yields the direct messages to an inbox, with the guarantees of {@link subscribe}. A token that is limited to tables
   * can read only the inbox that is named after its subject.
   */
  inbox<M = JsonValue>(name: string, options?: WatchOptions): Subscription<M> {
    return this.listen({ inbox: name ?? '' }, options);
  }

  /**
   * Stores a transaction that the cluster runs once per due time and never early, whether or not a client is connected.
   * It replaces any timer of that name. The system table `$timers` shows the outcome.
   * @param build Runs now, and records what {@link transaction} would. It cannot schedule timers or use `returning`.
   * @example
   * await clinic.schedule('discharge:1', { afterMs: 60_000 }, (tx) => tx.table('patients').delete({ id: 1 }));
   */
  schedule(
    timer: string,
    timing: Timing,
    build: (tx: TransactionBuilder) => unknown,
    options?: WriteOptions,
  ): Promise<ScheduleResult>;
  /**
   * Stores a timer that calls a mutation once per due time. It needs a token with the `admin` role.
   * @throws `InvalidCommand` if the module has no such mutation, or the input or the cron schedule is invalid.
   * @example
   * await shop.schedule('report', { cron: '0 3 * * *', timeZone: 'Europe/Berlin' }, 'report', { days: 1 });
   */
  schedule(
    timer: string,
    timing: CallTiming,
    mutation: string,
    input?: unknown,
    options?: WriteOptions,
  ): Promise<ScheduleResult>;
  async schedule(
    timer: string,
    timing: CallTiming,
    work: string | ((tx: TransactionBuilder) => unknown),
    given?: unknown,
    options?: WriteOptions,
  ): Promise<ScheduleResult> {
    if (typeof work === 'string')
      return scheduleCall(this.functionCalls(), { timer, timing, name: work, input: given }, options);
    return this.run(
      scheduleCommand((table) => targetOf(this.database, this.tenantId, table), timer, timing, work),
      given as WriteOptions | undefined,
    );
  }

  /** Removes a timer and its last outcome. Once this has succeeded, the timer does not run again. */
  cancel(timer: string, options?: WriteOptions): Promise<CancelResult> {
    return this.run({ type: 'Cancel', timer }, options);
  }

  /**
   * Runs a timer's failed due time again, or ends its wait for a retry. `retried` says whether it did either. Needs the
   * `admin` role.
   */
  retryTimer(timer: string, options?: WriteOptions): Promise<WriteResult & { readonly retried: boolean }> {
    return this.run({ type: 'RetryTimer', timer }, options);
  }

  private functionCalls(): FunctionCalls {
    return functionCalls((internals.get(this.database) as Internals).driver, this.tenantId);
  }

  /** Executes a command for this tenant, and adds the members of its result to the reply. */
  private async run<Done extends WriteResult>(command: object, options?: WriteOptions): Promise<Done> {
    const done = await this.database.exec(Object.assign(command, { tenantId: this.tenantId }) as CommandInput, options);
    return Object.assign(done, done.result) as WriteResult as Done;
  }

  /**
   * Subscribes to a topic or an inbox. Without either name it would watch all tables, so callers replace a missing name
   * with an empty one, which is rejected.
   */
  private listen<M>(
    source: { readonly topic?: string; readonly inbox?: string },
    options?: WatchOptions,
  ): Subscription<M> {
    const { subscribe } = internals.get(this.database) as Internals;
    return subscribe({ tenantId: this.tenantId, table: null, ...source }, options);
  }

  /**
   * Creates an index or a projection and waits until it is built, even if `ifNotExists` found the build already in
   * progress.
   */
  private async build(command: CommandInput, derived: Derived, options?: CreateOptions): Promise<SchemaResult> {
    const untilMs = deadlineOf(options);
    const done = await execSchemaCommand(this.database, command, options);
    if (isBuilding(done.result) || done.skipped === true) await untilBuilt(this.database, derived, options, untilMs);
    return done;
  }
}

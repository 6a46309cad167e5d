import { isNatural } from '@kimberlite/base';
import type {
  Aggregates,
  ChangeFilter,
  ColumnInput,
  Command,
  CommandInput,
  Expiring,
  OrderBy,
  Plan,
  Query,
  MomentInput,
  QueryInput,
  Quotas,
  Row,
  Value,
  Where,
} from '@kimberlite/kernel';
import {
  encodeCommand,
  encodeQuery,
  type TypedAnswer,
  validate,
  validateQuery,
  type WatchedChange,
} from '@kimberlite/wire/client';
import { beginWatch } from '../watch/begin-watch.ts';
import { isBuilding, untilBuilt } from './await-build.ts';
import { type CallOptions, type Driver, invalidOption, isSignal, orThrow } from '../transport/driver.ts';
import { acquireLock, type Lock, type LockOptions } from './lock.ts';
import { mistakeOf } from './command-guards.ts';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import type { CallResult, Level } from '../session/session-types.ts';
import { oncePassed } from './await-timestamp.ts';
import { type ClusterStatus, clusterStatus } from '../status/status.ts';
import { buildTransaction, resultsOf, type TransactionBuilder } from './transaction.ts';
import type { Columns, Default, Found, Only, RowInput } from './typed-rows.ts';
import { type RowChange, type TableWatchOptions, Watch, type WatchOptions } from '../watch/watch.ts';

export interface WriteOptions extends CallOptions {
  /** Makes the command take effect once across clients and restarts, within the documented window. */
  readonly idempotencyKey?: string | undefined;
}

/** When the row is to expire: `ttlMs` after the write, or `expiresAt` (microseconds since 1970; null: never). */
export interface InsertOptions extends WriteOptions, Expiring {}

export interface RowWriteOptions extends InsertOptions {
  /** Applies only while the row's `$version` is this (of an upsert, 0: while there is no such row). */
  readonly ifVersion?: number;
}

export interface ReadOptions extends CallOptions {
  /** Default `linearizable`. `local` may be stale; `{ atLeast }` has seen that position. */
  readonly consistency?: 'linearizable' | 'local' | { readonly atLeast: number };
}

export interface GetOptions extends ReadOptions {
  readonly select?: readonly string[];
}

/** What a command that was applied gives back. */
export interface WriteResult {
  /** Running number of the command; the row's `$version` after it. */
  readonly position: number;
  /** Microseconds since 1970. */
  readonly timestamp: number;
  readonly op: number;
  /** True when the idempotency key had been used before: this is the first outcome again. */
  readonly isReplay: boolean;
  readonly result?: unknown;
}

export interface TransactionResult extends WriteResult {
  /** What each command gave back, in their order; null for one that gives nothing. */
  readonly results: ReturnType<typeof resultsOf>;
}

/** One command of `exec([…])`. */
export type ExecResult =
  | ({ readonly ok: true } & WriteResult)
  | { readonly ok: false; readonly error: KimberliteError };

export interface QueryResult<R = Row> {
  readonly rows: readonly R[];
  /** Present when there may be more rows: pass it to the same query again. */
  readonly cursor?: string;
  readonly position: number;
  readonly timestamp: number;
  readonly plan?: Plan;
  /** Of a `local` read: microseconds since the replica last had all that a primary said was committed; null if it never did. */
  readonly staleForUs?: number | null;
}

export interface TableQuery {
  readonly where?: Where;
  /** One row for each combination of these columns' values; with `aggregates` alone, one for all rows. */
  readonly groupBy?: readonly string[];
  /** Such as `{ n: 'count', total: { sum: 'amount' } }`; also avg, min and max. */
  readonly aggregates?: Aggregates;
  readonly select?: readonly string[];
  readonly orderBy?: readonly OrderBy[];
  readonly limit?: number;
  /** Of the answer before. Undefined: from the beginning. */
  readonly cursor?: string | undefined;
  readonly explain?: boolean;
  /** The rows as they were behind that position, or at that time: ISO 8601, or `{ timestamp }` in microseconds since 1970. */
  readonly at?: MomentInput;
}

/** Throws on anything else: the cluster hangs up on what it cannot read, and all calls would wait for that. */
function levelOf(consistency: unknown = 'linearizable'): Level {
  if (consistency === 'linearizable' || consistency === 'local') return { type: consistency };
  if (typeof consistency === 'object' && consistency !== null && 'atLeast' in consistency) {
    if (isNatural(consistency.atLeast)) return { type: 'at-least', position: consistency.atLeast };
  }
  const rule = "must be 'linearizable', 'local', or { atLeast: position } with a position from 0";
  throw new KimberliteError(invalidOption(`consistency: ${rule}`));
}

/** A connected client. Safe to share; calls take effect in the order they are issued. */
export class Database {
  private readonly driver: Driver;
  private readonly ints: 'auto' | 'bigint';

  constructor(driver: Driver, ints: 'auto' | 'bigint') {
    this.driver = driver;
    this.ints = ints;
  }

  /** Submits one command as the kernel has it, or a list in order: not atomic, and going on after a rejection. */
  exec(command: CommandInput, options?: WriteOptions): Promise<WriteResult>;
  exec(commands: readonly CommandInput[], options?: CallOptions): Promise<readonly ExecResult[]>;
  async exec(
    commands: CommandInput | readonly CommandInput[],
    options: WriteOptions = {},
  ): Promise<WriteResult | readonly ExecResult[]> {
    if (!isList(commands)) return writeResult(await this.submit(commands, options));
    if (options.idempotencyKey !== undefined) {
      // All would have the same, and only the first would take effect.
      const rule = 'is for one command; of a list, give each command an idempotencyId of its own';
      throw new KimberliteError(invalidOption(`idempotencyKey: ${rule}`));
    }
    // All are issued in this turn, in order, so they travel together.
    const results = await Promise.all(commands.map((command) => this.submit(command, options)));
    return results.map((result) => {
      if (result.type === 'failure') return { ok: false, error: new KimberliteError(result.failure) };
      return { ok: true, ...writeResult(result) };
    });
  }

  query(query: QueryInput, options: ReadOptions = {}): Promise<QueryResult> {
    return this.ask(query, options, false);
  }

  private async ask(query: QueryInput, options: ReadOptions, isBarrier: boolean): Promise<QueryResult> {
    const valid = validateQuery(query);
    if (!valid.ok) throw new KimberliteError(rejection(valid.error));
    const level = levelOf(options.consistency);
    const packed = encodeQuery(valid.value);
    const isOfTime = valid.value.at !== undefined && 'timestamp' in valid.value.at;
    const askOnce = (): Promise<CallResult> => this.driver.query(packed, level, options, isBarrier);
    const result = orThrow(await (isOfTime ? oncePassed(askOnce) : askOnce()));
    if (result.type !== 'answer') throw new TypeError('a query is answered');
    const { answer, staleForUs } = result;
    const { cursor, position, timestamp, plan } = answer;
    const rows = this.ints === 'bigint' ? answer.rows.map((row) => withBigints(row, answer.types)) : answer.rows;
    const found: { -readonly [K in keyof QueryResult]: QueryResult[K] } = { rows, position, timestamp };
    if (cursor !== undefined) found.cursor = cursor;
    if (plan !== undefined) found.plan = plan;
    if (options.consistency === 'local') found.staleForUs = staleForUs;
    return found;
  }

  /** Changes of a tenant's tables, or of one, as they commit; see `Table.watch` and `Tenant.watch`. */
  watch(filter: ChangeFilter, { from, signal }: WatchOptions = {}): Watch {
    const ask = (query: Query, isBarrier = false): Promise<QueryResult> =>
      this.ask(query, { signal, timeoutMs: isBarrier ? barrierMs : beginMs }, isBarrier);
    const start = beginWatch(this.driver, ask, filter, from);
    const show = ({ types, before, after, ...change }: WatchedChange): RowChange => {
      const row = (given: Row | null): Row | null =>
        given && (this.ints === 'bigint' ? withBigints(given, types) : given);
      return { ...change, before: row(before), after: row(after) };
    };
    // What is no signal is an error of that first query.
    return new Watch(start, show, isSignal(signal) ? signal : undefined);
  }

  createTenant(tenant: { readonly tenantId: number; readonly name: string } & Quotas, options?: WriteOptions) {
    return this.exec({ type: 'CreateTenant', ...tenant }, options);
  }

  deleteTenant(tenantId: number, options?: WriteOptions): Promise<WriteResult> {
    return this.exec({ type: 'DeleteTenant', tenantId }, options);
  }

  tenant(tenantId: number): Tenant {
    return new Tenant(this, tenantId);
  }

  /** Asks every replica that can be found; unreachable ones are in it too. */
  status(options: { readonly timeoutMs?: number } = {}): Promise<ClusterStatus> {
    return clusterStatus(this.driver.look().endpoints, options);
  }

  /** Calls that are pending fail: `not-applied` if they were never sent, else `unknown`. */
  close(): Promise<void> {
    return this.driver.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private submit(input: CommandInput, options: WriteOptions): Promise<CallResult> {
    const { idempotencyKey } = options;
    const unknown = Object.keys(options).find((name) => !writeOptions.includes(name));
    if (unknown !== undefined) {
      const rule = `is no option of a write; there are ${writeOptions.join(', ')}`;
      return Promise.resolve({ type: 'failure', failure: invalidOption(`${unknown}: ${rule}`) });
    }
    const leftOut = rowOptions.find((name) => isLeftOut(name, options, input));
    if (leftOut !== undefined) {
      const failure = invalidOption(`${leftOut}: belongs into the command, not among the options`);
      return Promise.resolve({ type: 'failure', failure });
    }
    const mistake = mistakeOf(options) ?? mistakeOf(input);
    if (mistake !== null) return Promise.resolve({ type: 'failure', failure: mistake });
    const valid = validate(idempotencyKey === undefined ? input : { ...input, idempotencyId: idempotencyKey });
    if (!valid.ok) return Promise.resolve({ type: 'failure', failure: rejection(valid.error) });
    const command: Command = valid.value;
    const sent = this.driver.command(encodeCommand(command), options);
    const isKeyed = 'idempotencyId' in command && command.idempotencyId !== undefined;
    return isKeyed ? sent.then(again) : sent;
  }
}

/** For what is asked before a watch begins. It outlasts a failover, though the client's calls may have less time than one takes. */
const beginMs = 30_000;
/** Half of what a write has by default, for those that wait for the beginning of a watch. */
const barrierMs = 15_000;

/**
 * Of all writes together. Others are refused: `idempotencyId` or `version`, left out without a word, would let a retry take
 * effect twice, or a write go over somebody else's.
 */
const writeOptions: readonly string[] = ['ifVersion', 'idempotencyKey', 'ttlMs', 'expiresAt', 'timeoutMs', 'signal'];

/** Tables put these into the command. Where it has no place for one, a guard would guard nothing, and nobody would know. */
const rowOptions: readonly string[] = ['ifVersion', 'ttlMs', 'expiresAt'];

function isLeftOut(name: string, options: object, input: object): boolean {
  const given: unknown = Reflect.get(options, name);
  return given !== undefined && given !== Reflect.get(input, name);
}

/** With a key the same command may be sent again when nobody knows what became of it; not by a client that is closed, or with a signal that has fired. */
function again(result: CallResult): CallResult {
  if (result.type !== 'failure' || result.failure.outcome !== 'unknown') return result;
  const { code } = result.failure;
  if (code === 'Closed' || code === 'Aborted' || code === 'ProtocolError') return result;
  return { type: 'failure', failure: { ...result.failure, retryable: true } };
}

const isList = (value: CommandInput | readonly CommandInput[]): value is readonly CommandInput[] =>
  Array.isArray(value);

function writeResult(result: CallResult): WriteResult {
  const settled = orThrow(result);
  if (settled.type !== 'outcome') throw new TypeError('a command has an outcome');
  const { position, timestamp, op, isReplay, result: value } = settled.outcome;
  return { position, timestamp, op, isReplay, ...(value === undefined ? {} : { result: value }) };
}

/** Every int column as bigint, however small the number. */
function withBigints(row: Row, types: TypedAnswer['types']): Row {
  const changed: Record<string, Value> = { ...row };
  for (const name of Object.keys(row)) {
    const value = row[name];
    // It is a position: a number wherever it is given back.
    if (name !== '$version' && types[name] === 'int' && typeof value === 'number') changed[name] = BigInt(value);
  }
  return changed;
}

/** One tenant's tables. */
export class Tenant {
  readonly tenantId: number;
  private readonly database: Database;

  constructor(database: Database, tenantId: number) {
    this.database = database;
    this.tenantId = tenantId;
  }

  createTable(
    table: string,
    schema: { readonly columns: Readonly<Record<string, ColumnInput>>; readonly primaryKey: readonly string[] },
    options?: WriteOptions,
  ): Promise<WriteResult> {
    const { tenantId } = this;
    return this.database.exec({ type: 'CreateTable', tenantId, table, ...schema }, options);
  }

  /** Adds columns that take null or have a default, renames and drops some: all at once, and no row is rewritten. */
  alterTable(
    table: string,
    changes: {
      readonly add?: Readonly<Record<string, ColumnInput>>;
      readonly rename?: Readonly<Record<string, string>>;
      readonly drop?: readonly string[];
    },
    options?: WriteOptions,
  ): Promise<WriteResult> {
    return this.database.exec({ type: 'AlterTable', tenantId: this.tenantId, table, ...changes }, options);
  }

  dropTable(table: string, options?: WriteOptions): Promise<WriteResult> {
    return this.database.exec({ type: 'DropTable', tenantId: this.tenantId, table }, options);
  }

  /** Resolves once it has all rows, and rejects where two of them break a unique one: see `untilBuilt`. */
  async createIndex(
    table: string,
    index: string,
    of: { readonly columns: readonly string[]; readonly unique?: boolean },
    options?: WriteOptions,
  ): Promise<WriteResult> {
    const { tenantId } = this;
    const untilMs = performance.now() + (options?.timeoutMs ?? Number.POSITIVE_INFINITY);
    const done = await this.database.exec({ type: 'CreateIndex', tenantId, table, index, ...of }, options);
    if (isBuilding(done.result)) {
      await untilBuilt(this.database, { tenantId, kind: 'index', name: index }, options, untilMs);
    }
    return done;
  }

  dropIndex(index: string, options?: WriteOptions): Promise<WriteResult> {
    return this.database.exec({ type: 'DropIndex', tenantId: this.tenantId, index }, options);
  }

  /** Changes of all its tables as they commit, from the position `from` on or from now on. */
  watch(options?: WatchOptions): Watch {
    return this.database.watch({ tenantId: this.tenantId, table: null }, options);
  }

  /** A view of one table, grouped and reckoned, that is kept up with every write. Query it like a table, as soon as this resolves. */
  async createProjection(
    projection: string,
    of: {
      readonly table: string;
      readonly where?: Where;
      readonly groupBy?: readonly string[];
      readonly aggregates: Aggregates;
    },
    options?: WriteOptions,
  ): Promise<WriteResult> {
    const { tenantId } = this;
    const untilMs = performance.now() + (options?.timeoutMs ?? Number.POSITIVE_INFINITY);
    const done = await this.database.exec({ type: 'CreateProjection', tenantId, projection, ...of }, options);
    if (isBuilding(done.result)) {
      await untilBuilt(this.database, { tenantId, kind: 'projection', name: projection }, options, untilMs);
    }
    return done;
  }

  dropProjection(projection: string, options?: WriteOptions): Promise<WriteResult> {
    return this.database.exec({ type: 'DropProjection', tenantId: this.tenantId, projection }, options);
  }

  /** The rows of `$tables`: what tables there are, with their columns. */
  async tables(options?: ReadOptions): Promise<readonly Row[]> {
    return (await this.database.query({ tenantId: this.tenantId, table: '$tables' }, options)).rows;
  }

  /**
   * Changes rows of this tenant, all of them or none: `build` notes down what must hold and what is to be done, and one
   * command is sent. Of a rejection `details.at` says which part it is about, such as `if[0]` or `commands[2]`.
   */
  async transaction(build: (tx: TransactionBuilder) => void, options?: WriteOptions): Promise<TransactionResult> {
    const done = await this.database.exec(buildTransaction(this.tenantId, build), options);
    return { ...done, results: resultsOf(done.result) };
  }

  /**
   * `table<Patient>('patients')` types its rows; that the table has these columns is the caller's word. A second type is for rows to
   * insert, where that differs: columns with a default may be left out.
   */
  table<R extends object = Row, New extends object = RowInput<R>>(table: string): Table<R, New> {
    return new Table(this.database, this.tenantId, table);
  }

  /**
   * Waits until nobody has the lock of that name, and takes it: `timeoutMs` says how long. It renews itself until it is
   * released or lost. Read what `Lock` says of its token before you rely on it.
   */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return acquireLock(this, name, options);
  }
}

/**
 * One table. Rows and keys are plain objects of column name to value, or of the type that was given: `table<Patient>('patients')`.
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

  insert(row: New, options?: InsertOptions): Promise<WriteResult> {
    return this.database.exec({ type: 'Insert', ...this.names(), row: asRow(row), ...expiry(options) }, options);
  }

  /** Changes columns outside the primary key of a row that exists. */
  update(key: Columns<R>, set: Columns<R>, options?: RowWriteOptions): Promise<WriteResult> {
    const change = { key: asRow(key), set: asRow(set), ...version(options), ...expiry(options) };
    return this.database.exec({ type: 'Update', ...this.names(), ...change }, options);
  }

  /** Inserts the row, or replaces all of it. */
  upsert(row: New, options?: RowWriteOptions): Promise<WriteResult> {
    const change = { row: asRow(row), ...version(options), ...expiry(options) };
    return this.database.exec({ type: 'Upsert', ...this.names(), ...change }, options);
  }

  delete(key: Columns<R>, options?: WriteOptions & { readonly ifVersion?: number }): Promise<WriteResult> {
    return this.database.exec({ type: 'Delete', ...this.names(), key: asRow(key), ...version(options) }, options);
  }

  /** The row with this primary key, or null. `select` may name `$version`. */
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
    const rule = `"${table}" has several such rows: give every column of the primary key, or use query`;
    throw new KimberliteError(invalidOption(`key: ${rule}`));
  }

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
   * Changes of its rows as they commit: `for await (const change of table.watch({ from }))`. Without `from`, those of calls
   * issued from now on. Goes on by itself after a reconnect or a failover; `Resync` says that it cannot without a gap.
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

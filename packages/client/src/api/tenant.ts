import type { Aggregates, ColumnInput, Row, Where } from '@kimberlite/kernel';
import { isBuilding, untilBuilt } from './await-build.ts';
import { acquireLock, type Lock, type LockOptions } from './lock.ts';
import { buildTransaction, resultsOf, type TransactionBuilder } from './transaction.ts';
import type { RowInput } from './typed-rows.ts';
import type { Watch, WatchOptions } from '../watch/watch.ts';
import type { ReadOptions, TransactionResult, WriteOptions, WriteResult } from './call-types.ts';
import type { Database } from './database.ts';
import { Table } from './table.ts';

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

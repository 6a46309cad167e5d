import type { TransactionResult, WriteOptions } from '../calls/call-types.ts';
import type { Known } from '../calls/typed-rows.ts';
import type { PendingWrites, ResultsOf, WithReturned } from '../calls/write-types.ts';
import type { TableDefinition } from '../schema/define-table.ts';
import type { TypedReadingTable, TypedTable, TypedTransactionTable } from '../schema/typed-table.ts';
import type { Database } from './database.ts';
import type { ReadingTransaction } from './reading-transaction.ts';
import type { Tenant } from './tenant.ts';
import type { TransactionBuilder } from './transaction.ts';

// The types of a client with `ints: 'bigint'`. They are intersections instead of type parameters, so that such a client
// is still assignable to `Database`. The first member's signatures take precedence.

/** A {@link Database} whose defined tables return int columns as bigints. */
export type BigintDatabase = { tenant(tenantId: number): BigintTenant } & Database;

/** A {@link Tenant} whose defined tables return int columns as bigints. */
export type BigintTenant = {
  table<D extends TableDefinition>(definition: Known<D>): TypedTable<D, bigint>;
  transaction<const T>(
    build: (tx: BigintTransactionBuilder) => T,
    options?: WriteOptions,
  ): Promise<TransactionResult & WithReturned<T>>;
  transact<T extends PendingWrites>(
    run: (tx: BigintReadingTransaction) => T | Promise<T>,
    options?: WriteOptions,
  ): Promise<ResultsOf<T>>;
  transact<T>(run: (tx: BigintReadingTransaction) => T | Promise<T>, options?: WriteOptions): Promise<T>;
} & Tenant;

type BigintReadingTransaction = {
  table<D extends TableDefinition>(definition: Known<D>): TypedReadingTable<D, bigint>;
} & ReadingTransaction;

type BigintTransactionBuilder = {
  table<D extends TableDefinition>(definition: Known<D>): TypedTransactionTable<D, bigint>;
} & TransactionBuilder;

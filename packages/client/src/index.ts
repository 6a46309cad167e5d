/// <reference lib="esnext.disposable" preserve="true" />
export type { AccessOptions, TlsOptions } from './access/access.ts';
export type { Token } from './access/token-source.ts';
export { connect, type ConnectOptions } from './connect.ts';
export type {
  ExecResult,
  GetOptions,
  InsertOptions,
  QueryResult,
  ReadOptions,
  RowWriteOptions,
  ScanOptions,
  TableQuery,
  TableQueryInput,
  TransactionResult,
  WriteOptions,
  WriteResult,
} from './calls/call-types.ts';
export type { BigintDatabase, BigintTenant } from './api/bigint-client.ts';
export type { Counted, CreateOptions, DropOptions, Matched, Pending, SchemaResult } from './calls/write-types.ts';
export type { CallTiming, CancelResult, ScheduleResult, Timing } from './calls/timer-types.ts';
export type * from './functions/function-types.ts';
export type { FieldError } from '@kimberlite/language';
export { LiveCall, type LiveCallSnapshot } from './functions/live-call.ts';
export { LiveQuery } from './live/live-query.ts';
export type { LiveOptions, LiveResult, LiveSnapshot } from './live/live-types.ts';
export type { Subscribe } from './live/subscribe.ts';
export {
  type ColumnDefinition,
  defineTable,
  type IndexDefinition,
  type TextIndexDefinition,
  type ReferenceDefinition,
  type TableDefinition,
} from './schema/define-table.ts';
export type { Bytes } from './schema/bytes.ts';
export { defineSchema, type LinkedSchema, type LinkedTable } from './schema/define-schema.ts';
export { json, type JsonColumn } from './schema/json-column.ts';
export type { MigrateOptions, Migration, Schema } from './api/migrate.ts';
export type { BackfillValue, MigrationStep } from './schema/migration-steps.ts';
export type { ExpressionOf, WhereOf, WithOf } from './schema/query-types.ts';
export type { InsertOf, KeyOf, RowOf, UpdateOf } from './schema/row-types.ts';
export type { TableWrites } from './schema/table-writes.ts';
export type { TypedReadingTable, TypedTable, TypedTransactionTable } from './schema/typed-table.ts';
export { Database } from './api/database.ts';
export { Table } from './api/table.ts';
export { Tenant } from './api/tenant.ts';
export {
  type ChangeBatch,
  type Message,
  type RowChange,
  type Subscription,
  type TableWatchOptions,
  Watch,
  type WatchOptions,
} from './watch/watch.ts';
export type { ConnectionOptions } from './driver/open-driver.ts';
export type { CallOptions } from './driver/call-options.ts';
export {
  type CallOutcome,
  type ClientErrorCode,
  type ErrorCode,
  KimberliteError,
} from './session/failure.ts';
export { Lock, type LockOptions } from './api/lock.ts';
export { type ClientTiming, defaultTiming } from './session/limits.ts';
export type { Notice } from './session/session-types.ts';
export { type ClusterStatus, clusterStatus, type ReplicaStatus } from './status/status.ts';
export type { ReadingTable, ReadingTransaction } from './api/reading-transaction.ts';
export type { PreconditionInput, TransactionBuilder, TransactionTable } from './api/transaction.ts';
export type { Columns, ComputedInput, Found, RowInput, WhereInput, WithInput } from './calls/typed-rows.ts';
/** Argument and result types, re-exported so that applications need not depend on another package. */
export type {
  Aggregates,
  ChangeFilter,
  ColumnInput,
  CommandInput,
  Condition,
  JsonValue,
  MomentInput,
  Nulls,
  OrderBy,
  Plan,
  Precondition,
  QueryInput,
  Quotas,
  Row,
  TextSearch,
  Value,
  Where,
} from '@kimberlite/language';

// For the CLI, the simulator and custom transports. They stay compatible, but the SDK reference leaves them out.

/** @internal */
export { type Derived, isBuilding, untilBuilt } from './calls/await-build.ts';
/** @internal */
export type { Credential, Credentials } from './session/credentials.ts';
/** @internal */
export type { CallFailure } from './session/failure.ts';
/** @internal */
export { createClientSession } from './session/session.ts';
/** @internal */
export type {
  CallId,
  CallResult,
  ClientSession,
  ConnectionNumber,
  Level,
  SessionInput,
  SessionOptions,
  SessionOutput,
  SessionView,
} from './session/session-types.ts';
/** @internal */
export { WatchSession } from './session/watch-session.ts';
/** @internal */
export type { WatchInput, WatchOutput, WatchSessionOptions } from './session/watch-types.ts';
export type { Loaded, LoadOptions } from './calls/load.ts';

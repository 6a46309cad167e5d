/// <reference lib="esnext.disposable" preserve="true" />
export type { AccessOptions, TlsOptions } from './access/access.ts';
export type { Token } from './access/token-source.ts';
export type { Credential, Credentials } from './session/credentials.ts';
export { type Derived, isBuilding, untilBuilt } from './api/await-build.ts';
export { connect, type ConnectOptions } from './connect.ts';
export type {
  ExecResult,
  GetOptions,
  InsertOptions,
  QueryResult,
  ReadOptions,
  RowWriteOptions,
  TableQuery,
  TransactionResult,
  WriteOptions,
  WriteResult,
} from './api/call-types.ts';
export { Database } from './api/database.ts';
export { Table } from './api/table.ts';
export { Tenant } from './api/tenant.ts';
export {
  type ChangeBatch,
  type RowChange,
  type TableWatchOptions,
  Watch,
  type WatchOptions,
} from './watch/watch.ts';
export type { CallOptions } from './transport/driver.ts';
export {
  type CallFailure,
  type CallOutcome,
  type ClientErrorCode,
  type ErrorCode,
  KimberliteError,
} from './session/failure.ts';
export { Lock, type LockOptions } from './api/lock.ts';
export { type ClientTiming, defaultTiming } from './session/limits.ts';
export { createClientSession } from './session/session.ts';
export type * from './session/session-types.ts';
export {
  type WatchInput,
  type WatchOutput,
  WatchSession,
  type WatchSessionOptions,
} from './session/watch-session.ts';
export { type ClusterStatus, clusterStatus, type ReplicaStatus } from './status/status.ts';
export type { TransactionBuilder, TransactionTable } from './api/transaction.ts';
export type { Columns, Found, RowInput } from './api/typed-rows.ts';
/** Argument and result types, re-exported so that applications need not depend on the kernel. */
export type {
  Aggregates,
  ChangeFilter,
  ColumnInput,
  CommandInput,
  Condition,
  MomentInput,
  OrderBy,
  Plan,
  Precondition,
  QueryInput,
  Quotas,
  Row,
  Value,
  Where,
} from '@kimberlite/kernel';

import type { ActionCommand, AdvanceActions } from './action-commands.ts';
import type { Aggregates, Computed, JsonValue, Nulls, OrderBy, Query, Where } from '../queries/query-types.ts';
import type { Fields, PackedFields } from '../packed/packed-fields.ts';
import type { PackedJson } from '../packed/packed-json.ts';
import type { PackedWhere } from '../queries/packed-where.ts';
import type { Column, ColumnInput, ColumnType, Row, Value } from '../values/value.ts';
import type { ExpectedTypes } from '../values/column-types.ts';
import type { CarryOver } from './carry-over-types.ts';
import type { FailedRun, HoldWork, RetryTimer, SkipTimer } from './due-commands.ts';
import type { FreezeTenant, MoveTenant } from './move-types.ts';
import type { StoreRelease } from './release-types.ts';

// Commands in the form that `validate` returns: normalised, so that each meaning has one form. They are plain data that
// survives JSON and MessagePack, and `validate` accepts its own output unchanged.

interface Idempotent {
  /** Deduplicates retries: 1 to 128 UTF-8 bytes chosen by the client, kept in the tenant's idempotency window. */
  readonly idempotencyId?: string;
}

/**
 * The column types that the SDK's typed tables expect, which they attach to a write, a Transaction or a Schedule. Needs
 * protocol version 4.
 */
export interface Expecting {
  readonly types?: ExpectedTypes | undefined;
}

interface Creating extends Idempotent {
  /** Succeeds without a change if the name is taken. Definitions are not compared. Needs protocol version 2. */
  readonly ifNotExists?: boolean;
}

interface Dropping extends Idempotent {
  /** Succeeds without a change if there is nothing to remove. Needs protocol version 2. */
  readonly ifExists?: boolean;
}

/** A tenant's limits. An omitted quota is unlimited. */
export interface Quotas {
  /** Maximum bytes of tables, rows and indexes. The cluster's budget also applies. */
  readonly quotaBytes?: number;
  /** Maximum rows across all tables. */
  readonly quotaRows?: number;
  readonly quotaTables?: number;
  /** Maximum commands applied per second of cluster time. Each command in a transaction counts. */
  readonly quotaCommandsPerSecond?: number;
  /** How many of the newest idempotency keys are kept, each for up to a day. Needs protocol version 2. @default 1000000 */
  readonly idempotencyWindow?: number;
}

export interface CreateTenant extends Creating, Quotas {
  readonly type: 'CreateTenant';
  /** An integer from 1 to 2^53-1. */
  readonly tenantId: number;
  readonly name: string;
  /**
   * Marks a tenant whose data comes from another cluster. This cluster's position jumps above those that the other has
   * issued, so that fencing tokens keep rising and watches from old positions get `Resync`. Needs protocol version 4.
   */
  readonly imported?: boolean;
}

/** Changes the specified quotas; null removes one. Existing data is kept even if it exceeds a new quota. */
export interface SetQuota extends Idempotent {
  readonly type: 'SetQuota';
  readonly tenantId: number;
  readonly quotaBytes?: number | null;
  readonly quotaRows?: number | null;
  readonly quotaTables?: number | null;
  readonly quotaCommandsPerSecond?: number | null;
  /** Null selects the default. */
  readonly idempotencyWindow?: number | null;
}

export interface DeleteTenant extends Dropping {
  readonly type: 'DeleteTenant';
  readonly tenantId: number;
}

/**
 * What deleting a row does to the rows that refer to it: it is rejected, deletes them, or sets their columns to null.
 */
export type OnDelete = 'restrict' | 'cascade' | 'setNull';

/** Requires that each row's columns hold the primary key of a row in another table, unless one of them is null. */
export interface Reference {
  /** In the order of the other table's primary key, and with the same types. */
  readonly columns: readonly string[];
  /** A table of the same tenant, which may be this one. */
  readonly table: string;
  /** @default 'restrict' */
  readonly onDelete?: OnDelete;
  /** The name by which queries of the other table find these rows. @default the name of this table */
  readonly inverse?: string;
}

export interface CreateTable extends Creating {
  readonly type: 'CreateTable';
  readonly tenantId: number;
  readonly table: string;
  /** In the order they were given. */
  readonly columns: readonly Column[];
  /** At least one column. Key columns cannot be nullable or json. */
  readonly primaryKey: readonly string[];
  /** The table's foreign keys, by name. This and `checks` need protocol version 3. */
  readonly references?: Readonly<Record<string, Reference>>;
  /** Conditions by name, which every row must satisfy. As in SQL, a comparison with a null does not fail a check. */
  readonly checks?: Readonly<Record<string, Where>>;
}

/** New settings for a column. Those that are omitted stay. */
export interface ColumnChange {
  /** A type that can hold the column's values exactly. */
  readonly type?: ColumnType;
  readonly nullable?: boolean;
  /** Applies to later writes. Null removes the default. */
  readonly default?: Value;
  /** The allowed values of a text column. Null allows all. */
  readonly values?: readonly string[] | null;
}

/**
 * Changes a table's schema atomically. `add`, `rename` and `drop` take effect at once, and the last two refer to the
 * old names. Rows show an added column's default, and keep a dropped column's data until their next write.
 *
 * `change`, `addReferences` and `addChecks` check the existing rows first, on a large table in the background. They
 * cannot be combined with `add`, `rename` or `drop`.
 */
export interface AlterTable extends Idempotent {
  readonly type: 'AlterTable';
  readonly tenantId: number;
  readonly table: string;
  /** Each added column must be nullable or have a default. */
  readonly add?: readonly Column[];
  /** Old name to new name. */
  readonly rename?: Readonly<Record<string, string>>;
  /** Cannot include a column used by the primary key, an index, a projection, a reference or a check. */
  readonly drop?: readonly string[];
  /** New settings for existing columns, by column name. This and the next members need protocol version 3. */
  readonly change?: Readonly<Record<string, ColumnChange>>;
  /** To replace a reference or a check, drop it in the same command. */
  readonly addReferences?: Readonly<Record<string, Reference>>;
  readonly dropReferences?: readonly string[];
  readonly addChecks?: Readonly<Record<string, Where>>;
  readonly dropChecks?: readonly string[];
  /** Rewrites the rows without the values of dropped columns, as a change of type does. Needs protocol version 6. */
  readonly purge?: boolean;
}

export interface DropTable extends Dropping {
  readonly type: 'DropTable';
  readonly tenantId: number;
  readonly table: string;
}

export interface CreateIndex extends Creating {
  readonly type: 'CreateIndex';
  readonly tenantId: number;
  readonly table: string;
  /** Unique within the tenant. */
  readonly index: string;
  readonly columns: readonly string[];
  /** Whether to reject duplicates. Rows with a null in an indexed column are exempt. */
  readonly unique: boolean;
  /** Treats text that differs only in case as equal, as `ignoreCase` in a condition does. Needs protocol version 3. */
  readonly ignoreCase?: boolean;
  /** Indexes the words of the columns, for a query's `search`. Needs protocol version 4. */
  readonly search?: boolean;
  /**
   * With `ignoreCase`, accepts existing rows that release 0.3.0 told apart, such as `µm` and `μm`. Needs protocol
   * version 5.
   */
  readonly partialFolding?: boolean;
}

export interface DropIndex extends Dropping {
  readonly type: 'DropIndex';
  readonly tenantId: number;
  readonly index: string;
}

/**
 * Creates a materialized view, updated on every write, with one row per group of rows that match `where`. It is queried
 * like a table, at a cost that depends only on its own size.
 */
export interface CreateProjection extends Creating {
  readonly type: 'CreateProjection';
  readonly tenantId: number;
  /** Must be unique among the tenant's tables and projections. */
  readonly projection: string;
  readonly table: string;
  readonly where?: Where;
  /** An empty list puts all rows in one group. Otherwise groups without rows are omitted. */
  readonly groupBy: readonly string[];
  readonly aggregates: Aggregates;
}

export interface DropProjection extends Dropping {
  readonly type: 'DropProjection';
  readonly tenantId: number;
  readonly projection: string;
}

/** Row expiry. A row is never deleted early, but may be late by the time to commit. Set at most one field. */
export interface Expiring {
  /** Microseconds since 1970, or null for never. By default an Update keeps the expiry and other writes set none. */
  readonly expiresAt?: number | null;
  /** Time to live in milliseconds from the op's timestamp, by the cluster's clock. */
  readonly ttlMs?: number;
}

export interface Returning {
  /**
   * Returns each row as written, or as it was when deleted: `true` for all columns, or a list that may include
   * `$version` and `$expiresAt`. Needs protocol version 2.
   */
  readonly returning?: true | readonly string[];
}

export interface Insert<F = Row> extends Idempotent, Expiring, Returning {
  readonly type: 'Insert';
  readonly tenantId: number;
  readonly table: string;
  readonly row: F;
}

export interface Update<F = Row> extends Idempotent, Expiring, Returning {
  readonly type: 'Update';
  readonly tenantId: number;
  readonly table: string;
  /** Every primary key column, and nothing else. */
  readonly key: F;
  /**
   * The columns to change, with their new values. From protocol version 3, it may include key columns with their
   * present values.
   */
  readonly set: F;
  /** Requires the row's `$version` to equal this. */
  readonly ifVersion?: number;
}

/** Inserts the row, or replaces all of it, or with `merge` the given columns. */
export interface Upsert<F = Row> extends Idempotent, Expiring, Returning {
  readonly type: 'Upsert';
  readonly tenantId: number;
  readonly table: string;
  readonly row: F;
  /** Keeps the columns and the expiry that the command does not name, if the row exists. Needs protocol version 3. */
  readonly merge?: boolean;
  /** Requires the row's `$version` to equal this. 0 requires that the row does not exist. */
  readonly ifVersion?: number;
}

export interface Delete<F = Row> extends Idempotent, Returning {
  readonly type: 'Delete';
  readonly tenantId: number;
  readonly table: string;
  readonly key: F;
  readonly ifVersion?: number;
}

/** The commands that write or delete one row as given. */
export type RowCommand<F = Row> = Insert<F> | Update<F> | Upsert<F> | Delete<F>;

/**
 * Conditions on one row: a `PackedWhere` in a parsed command, whose rows `F` are packed too, and otherwise a plain
 * `Where`.
 */
type Guard<F> = F extends PackedFields ? PackedWhere : Where;
type Message<F> = F extends PackedFields ? PackedJson : JsonValue;

/** New values for columns outside the primary key. Give at least one field, and each column in only one of them. */
export interface Assignments<F = Row> {
  /** Stores the given values. */
  readonly set?: F;
  /**
   * Adds to int, float, decimal or timestamp (microseconds) columns. A stored null counts as 0. Overflow is rejected.
   */
  readonly add?: F;
  /** Stores the lesser of the current and the given value. The given value replaces a stored null. */
  readonly min?: F;
  /** Stores the greater of the current and the given value. The given value replaces a stored null. */
  readonly max?: F;
}

/** Updates one row from its current values. Needs protocol version 2. */
export interface Increment<F = Row> extends Idempotent, Expiring, Returning, Assignments<F> {
  readonly type: 'Increment';
  readonly tenantId: number;
  readonly table: string;
  /** Every primary key column, and nothing else. */
  readonly key: F;
  /** Requires the row to match before the change. Otherwise the command is rejected with PreconditionFailed. */
  readonly where?: Guard<F>;
  readonly ifVersion?: number;
}

/** Inserts all of the rows or none. Needs protocol version 2. */
export interface InsertMany<F = Row> extends Idempotent, Expiring, Returning {
  readonly type: 'InsertMany';
  readonly tenantId: number;
  readonly table: string;
  /** Up to 10,000 rows. */
  readonly rows: readonly F[];
}

/** Selects rows as a query does. */
interface Matching extends Idempotent, Returning {
  /** Columns that `where`, `orderBy` and `assign` can name. Needs protocol version 4. */
  readonly computed?: Computed;
  readonly tenantId: number;
  readonly table: string;
  /** `{}` matches every row. */
  readonly where: Where;
  /** @default primary key order */
  readonly orderBy?: readonly OrderBy[];
  /** Maximum rows, from 1 to 10,000. Large rows can end the command earlier; the result has `more`. @default 10000 */
  readonly limit?: number;
}

/** Atomically updates the first rows that match. Needs protocol version 2. */
export interface UpdateWhere<F = Row> extends Matching, Expiring, Assignments<F> {
  readonly type: 'UpdateWhere';
  /** Stores values that are computed from the rows as they were before the command. Needs protocol version 4. */
  readonly assign?: Computed;
}

/** Atomically deletes the first rows that match. Needs protocol version 2. */
export interface DeleteWhere extends Matching {
  readonly type: 'DeleteWhere';
}

/** The commands that can change several rows. */
export type BulkCommand<F = Row> = InsertMany<F> | UpdateWhere<F> | DeleteWhere;

/** The commands that change rows. */
export type WriteCommand<F = Row> = RowCommand<F> | Increment<F> | BulkCommand<F>;

/** Appends a message to a topic. It is kept as long as the tenant's history. Needs protocol version 2. */
export interface Publish<F = Row> extends Idempotent {
  readonly type: 'Publish';
  readonly tenantId: number;
  /** 1 to 256 UTF-8 bytes. A topic needs no creation. */
  readonly topic: string;
  /** At most 256 KiB as JSON. */
  readonly message: Message<F>;
}

/** Like Publish, for the client that reads this inbox. Needs protocol version 2. */
export interface Send<F = Row> extends Idempotent {
  readonly type: 'Send';
  readonly tenantId: number;
  /**
   * 1 to 256 UTF-8 bytes. A token that is limited to tables can read only the inbox that is named after its subject.
   */
  readonly inbox: string;
  readonly message: Message<F>;
}

/** Stores a transaction to run later, in place of any timer of that name. Needs protocol version 2. */
export interface Schedule<F = Row> extends Creating {
  readonly type: 'Schedule';
  readonly tenantId: number;
  /** 1 to 256 UTF-8 bytes, unique within the tenant. */
  readonly timer: string;
  /** The first due time in microseconds since 1970. A time in the past is due at once. */
  readonly at?: number;
  /** The first due time in milliseconds from the op's timestamp. @default everyMs */
  readonly afterMs?: number;
  /** Repeats the timer at this interval until it is cancelled. */
  readonly everyMs?: number;
  /** Checked when the timer fires. */
  readonly if: readonly Precondition<F>[];
  /** As in a Transaction, but without Schedule and `returning`. */
  readonly commands: readonly TransactionPart<F>[];
  /** Calls a mutation, in place of `if` and `commands`. Needs protocol version 3. */
  readonly call?: TimerCall;
  /**
   * Identifies the work that sets the timer. The ids of the timer's actions follow from it. Needs protocol version 6.
   */
  readonly origin?: string;
  /**
   * When an imported timer was first set. Without `origin`, its actions' ids derive from this time. Needs protocol
   * version 6.
   */
  readonly scheduledAt?: number;
  /** Stores the timer with a failed run, as an import does. Needs protocol version 6. */
  readonly failed?: FailedRun;
}

/** The mutation that a timer calls. */
export interface TimerCall {
  readonly name: string;
  /** The input as JSON text. */
  readonly input: string;
  /**
   * Repeats the timer on this schedule. The primary interprets it, so the Schedule's `at` must be its first due time.
   */
  readonly cron?: string;
  readonly timeZone?: string;
}

/** Removes a timer and its last outcome, if there is one. Needs protocol version 2. */
export interface Cancel extends Idempotent {
  readonly type: 'Cancel';
  readonly tenantId: number;
  readonly timer: string;
}

/** The commands that a transaction may hold. */
export type TransactionPart<F = Row> =
  WriteCommand<F> | Publish<F> | Send<F> | Schedule<F> | Cancel | ActionCommand | RetryTimer | SignOut;

/** Conditions on one row. All must hold before the transaction runs. */
export interface Precondition<F = Row> {
  readonly table: string;
  /** Every primary key column, and nothing else. */
  readonly key: F;
  /** Whether the row must exist. @default true */
  readonly exists?: boolean;
  /** The row's `$version`. */
  readonly version?: number;
  /** Conditions on the row's columns, as in a query. */
  readonly where?: Guard<F>;
}

/**
 * A read that a transaction depends on, which must still give the same result when the transaction is applied. It is a
 * row (`table` and `key`), a query's result (`query`) or, if neither is given, the result of the preceding write.
 */
export interface Read<F = Row> {
  /** The number of the transaction's commands that came before this read. @default 0 */
  readonly after?: number;
  readonly table?: string;
  readonly key?: F;
  /** The query that was read. It is repeated on the present state, and its `at` serves only to identify its cursor. */
  readonly query?: Query;
  /** The row's `$version`, or 0 if it was absent. */
  readonly version?: number;
  /** In place of `version`: a hash of the row's values, or the `digestOf` a result. */
  readonly digest?: number;
}

/** How a function's run can end without a result. */
export type CallFailureKind =
  | 'FunctionRejected'
  | 'FunctionFailed'
  | 'FunctionNotFound'
  | 'InvalidCommand'
  | 'PermissionDenied'
  /**
   * The function's last write was rejected. If that write succeeds when the transaction is applied, the function saw a
   * different state, and the transaction is rejected with Conflict.
   */
  | 'Conflict'
  /** The primary has left the call for a later op, or its idempotency key has an outcome already. */
  | 'NotRun'
  /**
   * It would add data while the disks are nearly full. Needs protocol version 4. From version 6, the `result`
   * `heap <usedBytes> <neededBytes> <limitBytes>` means that a heap is full instead.
   */
  | 'DiskFull'
  /** An `InvalidCommand` whose `result` is `{ message, fields }` as JSON. Needs protocol version 4. */
  | 'InvalidInput';

/**
 * Changes rows of one tenant atomically. If all preconditions hold, the commands run in order and each sees the earlier
 * ones' writes. They share one position, which becomes the `$version` of every row written. Schema commands are not
 * allowed, because their work can span many positions.
 */
export interface Transaction<F = Row> extends Idempotent {
  readonly type: 'Transaction';
  readonly tenantId: number;
  readonly if: readonly Precondition<F>[];
  /** All for this tenant and without their own idempotency keys. At least one, unless there is a `result`. */
  readonly commands: readonly TransactionPart<F>[];
  /**
   * The reads that the transaction depends on, in order. If the result of one has changed, the transaction is rejected
   * with Conflict. This and the next members need protocol version 3.
   */
  readonly reads?: readonly Read<F>[];
  /**
   * Text that the outcome carries as `row.json` in place of the commands' results. Empty for an outcome without a
   * result.
   */
  readonly result?: string;
  /** Rejects the transaction once its reads and commands have passed. `result` then has the details. */
  readonly failure?: CallFailureKind;
  /**
   * Identifies the function call; the SDK's `transact` sends a constant. When the idempotency key is used again, this
   * is compared instead of the whole command, because a second run of the same call may write something else.
   */
  readonly fingerprint?: string;
  /**
   * If true, a rejection is not remembered under the idempotency key, so a retry runs again. Needs protocol version 5.
   */
  readonly retryRejected?: boolean;
}

/** Calls a mutation. The primary runs it, and logs a Transaction in its place. Needs protocol version 3. */
export interface Invoke extends Idempotent {
  readonly type: 'Invoke';
  readonly tenantId: number;
  readonly name: string;
  /** The input as JSON text. */
  readonly input: string;
  /** Calls as this token's holder, or as a visitor if it is empty. It is never logged. Needs protocol version 4. */
  readonly token?: string;
  /**
   * If true, a rejection is not remembered under the idempotency key, so a retry runs again. Needs protocol version 5.
   */
  readonly retryRejected?: boolean;
}

/** A read that goes through the log. Takes no idempotency key: it changes nothing. */
export interface QueryCommand {
  readonly type: 'Query';
  readonly query: Query;
}

/** Schedules a checkpoint at this op on every replica. Success means scheduled. An idempotent retry does nothing. */
export interface Checkpoint extends Idempotent {
  readonly type: 'Checkpoint';
}

/**
 * Makes every replica delete the checkpoints and log superseded by the newest checkpoint that a quorum has, regardless
 * of retention. It also erases deleted tenants from all files. Success means scheduled.
 */
export interface Compact extends Idempotent {
  readonly type: 'Compact';
}

/** Limits the bytes of state in the cluster, to at most 1 TiB. Growth beyond it is rejected with QuotaExceeded. */
export interface SetBudget extends Idempotent {
  readonly type: 'SetBudget';
  readonly budgetBytes: number;
}

/**
 * Limits a tenant's change log, used by watches and audits, by size and age. Null sets no limit, but if both are
 * null, the log keeps at least 16 MiB. History uses only the part of the budget that rows leave free.
 */
export interface SetRetention extends Idempotent {
  readonly type: 'SetRetention';
  readonly tenantId: number;
  readonly retainBytes: number | null;
  readonly retainSeconds: number | null;
}

/** Revokes tokens on every node and closes their connections. Specify exactly one of `tokenId` and `subject`. */
export interface RevokeTokens extends Idempotent {
  readonly type: 'RevokeTokens';
  /** Revokes the token with this `jti` claim. At most 256 UTF-8 bytes. */
  readonly tokenId?: string;
  /** Revokes the tokens with this `sub` claim that were issued up to the op's timestamp. At most 256 UTF-8 bytes. */
  readonly subject?: string;
  /** Limits `subject` to the tokens that reach this tenant. Needs protocol version 5. @default every tenant */
  readonly forTenant?: number;
  /**
   * When the last affected token expires, in microseconds since 1970. The entry may be pruned afterwards. Repeating a
   * revocation never lowers it. @default never
   */
  readonly expiresAt?: number;
}

/** Revokes tokens that are limited to this tenant, as `tx.revokeTokens` does. Needs protocol version 5. */
export interface SignOut extends Idempotent {
  readonly type: 'SignOut';
  readonly tenantId: number;
  /** Revokes the tokens with this `sub` claim that were issued up to `at`. */
  readonly subject?: string;
  /** In place of `subject`: revokes every token with one of these `sid` claims. */
  readonly sessions?: readonly string[];
  /** The time of the sign-out, in microseconds since 1970. @default the op's timestamp */
  readonly at?: number;
  /**
   * The longest that the revoked tokens could stay valid, in milliseconds. The revocation is kept for this long plus a
   * week.
   * @default 30 days for sessions, else unlimited
   */
  readonly ttlMs?: number;
}

/**
 * Takes an idempotency key for a list of commands, and changes nothing else. Like any command, it is rejected if the id
 * was used for something different. The HTTP API sends it before an array with an `Idempotency-Key`.
 */
export interface ClaimKey {
  readonly type: 'ClaimKey';
  /** The tenant that remembers the id, or 0 for the ids of commands that belong to no tenant. */
  readonly tenantId: number;
  readonly idempotencyId: string;
  /** Identifies the list. At most 64 characters. */
  readonly fingerprint: string;
  /**
   * The `commandHash` of the list's first command. Before protocol version 3, that command carried the idempotency key
   * itself. If the key is found to have been used that way, the result is `{ skipped: true }`.
   */
  readonly firstCommandHash?: string;
}

export type Command<F = Row> =
  | CreateTenant
  | DeleteTenant
  | CreateTable
  | AlterTable
  | DropTable
  | CreateIndex
  | DropIndex
  | CreateProjection
  | DropProjection
  | TransactionPart<F>
  | Transaction<F>
  | QueryCommand
  | Checkpoint
  | Compact
  | SetBudget
  | SetQuota
  | SetRetention
  | RevokeTokens
  | ClaimKey
  | Invoke
  | MoveTenant
  | StoreRelease
  | SkipTimer
  | HoldWork
  | CarryOver
  | FreezeTenant;

export type CommandType = Command['type'];

/**
 * Expires rows and runs timers that are due at the op's timestamp, up to a bound. A late or repeated one is harmless.
 */
export interface TimerFired {
  readonly type: 'TimerFired';
  /** The mutations that the primary has run for due timers. A timer that calls one and has no run here stays due. */
  readonly runs?: readonly TimerRun[];
  /** The disks are nearly full, so a timer whose commands would add data waits. Ignored before protocol version 4. */
  readonly isGrowthStopped?: true;
  /**
   * Set if the disks have no space for the first due timer or expiry. The command then only postpones that work.
   * Ignored before protocol version 6.
   */
  readonly postponesFirst?: true;
}

/** One run of a timer's mutation. */
export interface TimerRun {
  readonly timer: string;
  /**
   * When the timer was set. Together with `dueAt`, `timer` and the transaction's tenant, it identifies the firing that
   * this run is for.
   */
  readonly scheduledAt: number;
  readonly dueAt: number;
  readonly transaction: Transaction;
  /**
   * An encoded `LoggedMutation`: the state that the mutation ran on, and the changes that it made. Ignored before
   * protocol version 4.
   */
  readonly run?: Uint8Array;
  /** The next due time of a cron schedule, if it has one. */
  readonly nextAt: number | null;
  /** How many further due times of a cron schedule have passed since `dueAt`. Ignored before protocol version 4. */
  readonly missed?: number;
  /**
   * Set if the handler was terminated, or was not run because of an earlier termination. The timer is then retried.
   * Ignored before protocol version 4.
   */
  readonly isTerminated?: true;
  /**
   * Set if the timer is to be retried when the handler fails other than by calling `reject`. The edition of the
   * functions module decides this. Ignored before protocol version 6.
   */
  readonly retriesFailure?: true;
}

/** Advances background builds by a larger step than other commands do, while clients are idle. */
export interface ContinueWork {
  readonly type: 'ContinueWork';
}

/**
 * Trims history until the budget in use is at most `limitBytes`, because a member is short of memory. Since version 3.
 */
export interface ReclaimHistory {
  readonly type: 'ReclaimHistory';
  readonly limitBytes: number;
}

/** A command that the primary issues itself. `validate` rejects it. */
export type InternalCommand = TimerFired | ContinueWork | ReclaimHistory | AdvanceActions;

/** A client's valid command, plain or parsed. */
export type ClientCommand = Command<Fields>;

export type LoggedCommand = ClientCommand | InternalCommand;

export type CommandOf<Type extends LoggedCommand['type']> = Extract<LoggedCommand, { readonly type: Type }>;

/** A command as handlers take it, with its rows, guards and messages packed. Decoders and `parseCommand` produce it. */
export type Parsed<Type = LoggedCommand['type']> = Extract<
  Command<PackedFields> | InternalCommand,
  { readonly type: Type }
>;

export type ParsedCommand = Command<PackedFields>;

interface NullsOption {
  /** How `where` treats null. `validate` rewrites the condition and removes the option. @default 'lowest' */
  readonly nulls?: Nulls;
}

type WithNulls<C> = C extends Increment | UpdateWhere | DeleteWhere ? C & NullsOption : C;

export type PreconditionInput = Precondition & NullsOption;

type InTransaction<C> = C extends TransactionPart
  ? Omit<WithNulls<C>, 'tenantId' | 'idempotencyId'> & { readonly tenantId?: number }
  : never;

/** The input form of a command in a transaction. It inherits the transaction's tenant. */
export type WriteCommandInput = InTransaction<WriteCommand>;
export type RowCommandInput = InTransaction<RowCommand>;

interface PartsInput {
  readonly if?: readonly PreconditionInput[];
  readonly commands: readonly TransactionPartInput[];
}

interface ScheduleInput extends Omit<Schedule, 'at' | 'if' | 'commands'>, PartsInput {
  /** Microseconds since 1970, or an ISO 8601 time. */
  readonly at?: number | string;
}

/**
 * Commands that the public union types leave out, because adding a member to a released union would break programs that
 * switch over it exhaustively.
 */
type Unlisted = SignOut | StoreRelease | RetryTimer | SkipTimer | HoldWork | CarryOver;

export type TransactionPartInput =
  | InTransaction<Exclude<TransactionPart, Schedule | Unlisted>>
  | (Omit<ScheduleInput, 'tenantId' | 'idempotencyId'> & { readonly tenantId?: number });

/** Commands whose input form allows shorthand. */
interface Loose {
  readonly CreateTable: Omit<CreateTable, 'columns'> & {
    readonly columns: Readonly<Record<string, ColumnInput>> | readonly Column[];
  };
  readonly AlterTable: Omit<AlterTable, 'add'> & {
    readonly add?: Readonly<Record<string, ColumnInput>> | readonly Column[];
  };
  readonly CreateIndex: Omit<CreateIndex, 'unique'> & { readonly unique?: boolean };
  readonly CreateProjection: Omit<CreateProjection, 'groupBy'> & NullsOption & { readonly groupBy?: readonly string[] };
  readonly SetRetention: Omit<SetRetention, 'retainBytes' | 'retainSeconds'> &
    Partial<Pick<SetRetention, 'retainBytes' | 'retainSeconds'>>;
  readonly Transaction: Omit<Transaction, 'if' | 'commands'> & PartsInput;
  readonly Schedule: ScheduleInput;
  readonly Query: QueryCommand | ({ readonly type: 'Query'; readonly idempotencyId?: never } & Query);
}

/** The input form of a command. `validate` normalises it to a `Command`. */
export type CommandInput = WithNulls<Exclude<Command, { readonly type: keyof Loose } | Unlisted>> | Loose[keyof Loose];

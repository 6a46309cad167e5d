import type { Aggregates, Query, Where } from './query/query-types.ts';
import type { Column, ColumnInput, Row } from './values/value.ts';

// Commands as they look after `validate`: normalised, so that one meaning has one form. All of it is plain
// data that survives JSON and MessagePack, and `validate` accepts its own output unchanged.

interface Idempotent {
  /** 1 to 128 bytes of text of the client's choosing; remembered per tenant within the documented window. */
  readonly idempotencyId?: string;
}

/** What a tenant may have and do at most; one that is left out does not bind. */
export interface Quotas {
  /** Of its tables, rows and indexes together; the cluster's budget binds all the same. */
  readonly quotaBytes?: number;
  /** In all of its tables. */
  readonly quotaRows?: number;
  readonly quotaTables?: number;
  /** Commands that may take effect in one second of the cluster's clock, those of a transaction each. */
  readonly quotaCommandsPerSecond?: number;
}

export interface CreateTenant extends Idempotent, Quotas {
  readonly type: 'CreateTenant';
  /** From 1. */
  readonly tenantId: number;
  readonly name: string;
}

/** Sets the quotas that it names: null takes one away, and the others stay. What is there stays too, whatever is set. */
export interface SetQuota extends Idempotent {
  readonly type: 'SetQuota';
  readonly tenantId: number;
  readonly quotaBytes?: number | null;
  readonly quotaRows?: number | null;
  readonly quotaTables?: number | null;
  readonly quotaCommandsPerSecond?: number | null;
}

export interface DeleteTenant extends Idempotent {
  readonly type: 'DeleteTenant';
  readonly tenantId: number;
}

export interface CreateTable extends Idempotent {
  readonly type: 'CreateTable';
  readonly tenantId: number;
  readonly table: string;
  /** In the order they were given. */
  readonly columns: readonly Column[];
  /** At least one; none nullable, none json. */
  readonly primaryKey: readonly string[];
}

/**
 * Adds, renames and drops columns, all at once; names are those from before. Rows are not rewritten: they show the
 * default of a column that came later, and what they had in a dropped one stays in state until they are next written.
 */
export interface AlterTable extends Idempotent {
  readonly type: 'AlterTable';
  readonly tenantId: number;
  readonly table: string;
  /** Each takes null or has a default. */
  readonly add?: readonly Column[];
  /** Old name to new name. */
  readonly rename?: Readonly<Record<string, string>>;
  /** None of the primary key's, nor an index's. */
  readonly drop?: readonly string[];
}

export interface DropTable extends Idempotent {
  readonly type: 'DropTable';
  readonly tenantId: number;
  readonly table: string;
}

export interface CreateIndex extends Idempotent {
  readonly type: 'CreateIndex';
  readonly tenantId: number;
  readonly table: string;
  /** Unique within the tenant. */
  readonly index: string;
  readonly columns: readonly string[];
  /** A row with a null in one of the columns never collides. */
  readonly unique: boolean;
}

export interface DropIndex extends Idempotent {
  readonly type: 'DropIndex';
  readonly tenantId: number;
  readonly index: string;
}

/**
 * A view of one table that is kept up with every write: rows that match `where`, grouped by the values they have in
 * common, one row a group. Queried like a table, at the cost of its own size.
 */
export interface CreateProjection extends Idempotent {
  readonly type: 'CreateProjection';
  readonly tenantId: number;
  /** Shares its names with the tenant's tables. */
  readonly projection: string;
  readonly table: string;
  readonly where?: Where;
  /** None: one group of all rows. A group without rows is not there. */
  readonly groupBy: readonly string[];
  readonly aggregates: Aggregates;
}

export interface DropProjection extends Idempotent {
  readonly type: 'DropProjection';
  readonly tenantId: number;
  readonly projection: string;
}

/** When the row is to go away by itself: never early, and late by as long as it takes to commit that. One of the two at most. */
export interface Expiring {
  /** Microseconds since 1970; null: never. Left out: never, and in an Update as before. */
  readonly expiresAt?: number | null;
  /** Milliseconds from the timestamp of the command's op on: nobody's clock counts but the cluster's. */
  readonly ttlMs?: number;
}

export interface Insert extends Idempotent, Expiring {
  readonly type: 'Insert';
  readonly tenantId: number;
  readonly table: string;
  readonly row: Row;
}

export interface Update extends Idempotent, Expiring {
  readonly type: 'Update';
  readonly tenantId: number;
  readonly table: string;
  /** Every primary key column, and nothing else. */
  readonly key: Row;
  /** Columns outside the primary key. */
  readonly set: Row;
  /** Applies only while the row's `$version` is this. */
  readonly ifVersion?: number;
}

/** Inserts the row, or replaces all of it. */
export interface Upsert extends Idempotent, Expiring {
  readonly type: 'Upsert';
  readonly tenantId: number;
  readonly table: string;
  readonly row: Row;
  /** Applies only while the row's `$version` is this; 0: only while there is no such row. */
  readonly ifVersion?: number;
}

export interface Delete extends Idempotent {
  readonly type: 'Delete';
  readonly tenantId: number;
  readonly table: string;
  readonly key: Row;
  readonly ifVersion?: number;
}

/** The commands that change one row. */
export type RowCommand = Insert | Update | Upsert | Delete;

/** What must hold of one row before a transaction begins; everything given must. */
export interface Precondition {
  readonly table: string;
  /** Every primary key column, and nothing else. */
  readonly key: Row;
  /** Whether there is such a row; left out: there is. */
  readonly exists?: boolean;
  /** The row's `$version`. */
  readonly version?: number;
  /** Conditions on the row's columns, as in a query. */
  readonly where?: Where;
}

/**
 * Changes rows of one tenant, all of them or none: the commands run in order, each seeing what those before it did, once
 * every precondition holds. All share one position, which is the `$version` of every row they write. Commands about
 * schemas are not among them: their work may take many positions.
 */
export interface Transaction extends Idempotent {
  readonly type: 'Transaction';
  readonly tenantId: number;
  readonly if: readonly Precondition[];
  /** At least one; of this tenant, and without idempotency ids of their own. */
  readonly commands: readonly RowCommand[];
}

/** A read that goes through the log. Takes no idempotency id: it changes nothing. */
export interface QueryCommand {
  readonly type: 'Query';
  readonly query: Query;
}

/** Makes its op an extra checkpoint op on every replica; the outcome means scheduled. A repetition schedules nothing. */
export interface Checkpoint extends Idempotent {
  readonly type: 'Checkpoint';
}

/**
 * Lets every replica delete, at once, the older checkpoints and the log that the newest checkpoint of a quorum makes
 * superfluous, which it otherwise keeps for as long as its retention says; the outcome means scheduled.
 */
export interface Compact extends Idempotent {
  readonly type: 'Compact';
}

/** Bounds the bytes of state in the whole cluster; past it growing commands are rejected with QuotaExceeded. */
export interface SetBudget extends Idempotent {
  readonly type: 'SetBudget';
  readonly budgetBytes: number;
}

/**
 * How much of a tenant's change log is kept, for `watch` and for audits: bytes of changes, and their age. Null: as much as
 * the cluster keeps for everybody; changes of any age.
 */
export interface SetRetention extends Idempotent {
  readonly type: 'SetRetention';
  readonly tenantId: number;
  readonly retainBytes: number | null;
  readonly retainSeconds: number | null;
}

export type Command =
  | CreateTenant
  | DeleteTenant
  | CreateTable
  | AlterTable
  | DropTable
  | CreateIndex
  | DropIndex
  | CreateProjection
  | DropProjection
  | Insert
  | Update
  | Upsert
  | Delete
  | Transaction
  | QueryCommand
  | Checkpoint
  | Compact
  | SetBudget
  | SetQuota
  | SetRetention;

export type CommandType = Command['type'];

/** Timers that are due by the timestamp of its op fire, at most so many of them. One that comes late or twice finds none. */
export interface TimerFired {
  readonly type: 'TimerFired';
}

/** Goes on with unfinished work, further than every other command does, while no client sends any. */
export interface ContinueWork {
  readonly type: 'ContinueWork';
}

/** What the cluster commands itself: put into the log by the primary, and unknown to `validate`. */
export type InternalCommand = TimerFired | ContinueWork;

export type LoggedCommand = Command | InternalCommand;

/** A command of a transaction as a person writes it: the tenant is the transaction's. */
export type RowCommandInput = RowCommand extends infer C
  ? C extends RowCommand
    ? Omit<C, 'tenantId' | 'idempotencyId'> & { readonly tenantId?: number }
    : never
  : never;

/** Commands that a person may write more shortly than they are kept. */
interface Loose {
  readonly CreateTable: Omit<CreateTable, 'columns'> & {
    readonly columns: Readonly<Record<string, ColumnInput>> | readonly Column[];
  };
  readonly AlterTable: Omit<AlterTable, 'add'> & {
    readonly add?: Readonly<Record<string, ColumnInput>> | readonly Column[];
  };
  readonly CreateIndex: Omit<CreateIndex, 'unique'> & { readonly unique?: boolean };
  readonly CreateProjection: Omit<CreateProjection, 'groupBy'> & { readonly groupBy?: readonly string[] };
  readonly SetRetention: Omit<SetRetention, 'retainBytes' | 'retainSeconds'> &
    Partial<Pick<SetRetention, 'retainBytes' | 'retainSeconds'>>;
  readonly Transaction: Omit<Transaction, 'if' | 'commands'> & {
    readonly if?: readonly Precondition[];
    readonly commands: readonly RowCommandInput[];
  };
  readonly Query: QueryCommand | ({ readonly type: 'Query'; readonly idempotencyId?: never } & Query);
}

/** A command as a person writes it; `validate` turns it into a Command. */
export type CommandInput = Exclude<Command, { readonly type: keyof Loose }> | Loose[keyof Loose];

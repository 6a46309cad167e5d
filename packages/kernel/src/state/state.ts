import type { Accounting, MoveStatus, StoredRow } from '@kimberlite/language';
import { budgetBytesDefault, changeBytesMax } from '@kimberlite/language';
import type { StoredOutcome } from '@kimberlite/language/commands';
import { Digest, tenantKey } from '@kimberlite/language/packed';
import type { StoredFolding } from '@kimberlite/language/values';
import type { ChangeLog } from '../history/change-log.ts';
import type { TableColumns } from '../rows/columns.ts';
import type { RowMap } from '../rows/row-record.ts';
import { type Edit, OrderedMap } from '../storage/collections/ordered-map.ts';
import type { SortedMap } from '../storage/collections/sorted-map.ts';
import type { EntryMap } from '../storage/pages/entry-map.ts';
import { rulesIn } from '../versions/rules.ts';
import {
  type BuildTurns,
  type Derived,
  type IndexRuns,
  noBuildTurns,
  type ProjectionState,
  type Unfinished,
} from './derived.ts';
import type { IdempotencyWindow } from './idempotency-window.ts';
import type { Lineage } from './lineage.ts';
import type { Restored } from './position-gaps.ts';
import { noSignOuts, type Revocations } from './revocations.ts';
import type {
  Alteration,
  AlterationFailure,
  ReplacedSetting,
  StoredCheck,
  StoredReference,
  ValueRules,
} from './schema-records.ts';

// The state is a record of persistent maps, and never changes once it is returned. Only the batch whose token is in a
// record's `edit` may change that record in place.

/** A tenant's quota of commands per second, and its use. */
export interface Rate {
  readonly commandsPerSecond: number;
  /** The second of the last counted command, in log time since 1970. */
  readonly second: number;
  /** Commands counted in that second. */
  readonly commands: number;
  /** The second of the last alert that the quota is nearly used, or 0. */
  readonly alertedSecond: number;
}

/** The times before which a tenant's due work waits, in microseconds since 1970. From protocol version 3. */
export interface Pause {
  /**
   * The tenant's timers and row expiries wait until this time. It is set when the tenant has used up its round-robin
   * turn, so that other waiting tenants go first.
   */
  readonly allUntil: number;
  /**
   * The tenant's timers wait until this time. It is set after a costly timer, or when timers have used up the rate
   * quota.
   */
  readonly timersUntil: number;
}

/** A tenant. Key: `tenantKey`. */
export interface TenantState {
  edit: Edit | null;
  readonly tenantId: number;
  readonly name: string;
  quotaBytes: number | null;
  quotaRows: number | null;
  quotaTables: number | null;
  /** The number of idempotency keys to remember; null selects the default. */
  idempotencyWindow: number | null;
  rate: Rate | null;
  pause: Pause | null;
  /** Position of the command that created it. */
  readonly created: number;
  /** The restores and moves in the tenant's history. Null unless it has moved here from another cluster. */
  lineage: Lineage | null;
  isFrozen: boolean;
  /**
   * The log time at which an operator put the tenant's timers and started actions on hold, or null if they are not
   * held. It distinguishes the work that was added during the hold.
   */
  heldAt: number | null;
  /**
   * The numbers of its timers with the failure status `failed` and `retrying`. They are stored so that reporting them
   * needs no scan.
   */
  failedTimers: number;
  retryingTimers: number;
  /** Derived: its record in `moves`, while it is leaving, released or arriving. */
  move: MoveRecord | null;
  /** Derived: number of its tables. */
  tables: number;
  /** Derived: number of the rows in them. */
  rows: number;
  /** Derived: bytes of its tables, indexes and rows. */
  usedBytes: number;
}

/** A table with its rows. Key: `namedKey(tenantId, name)`. */
export interface TableState<Rows = RowMap> extends TableColumns {
  edit: Edit | null;
  readonly key: string;
  readonly tenantId: number;
  readonly name: string;
  /** The highest id below 2^53 that the generated id column has held, at least 0. Null if there is no such column. */
  lastId: number | null;
  readonly created: number;
  readonly references: readonly StoredReference[];
  readonly checks: readonly StoredCheck[];
  /** Derived: its checks, allowed values and required columns, or null if it has none. */
  readonly rules: ValueRules | null;
  /** Derived: keys of the tables that have or are adding a reference to it, ascending. */
  referrers: readonly string[];
  alteration: Alteration | null;
  /** The latest alteration that failed in the background. It stays, so that a client that waits for it learns why. */
  readonly lastFailure: AlterationFailure | null;
  /** The settings that alterations have replaced or removed, oldest first. */
  readonly replaced: readonly ReplacedSetting[];
  /** Keys of its indexes in state, ascending. */
  indexes: readonly string[];
  /** Keys of its projections in state, ascending. */
  projections: readonly string[];
  rows: Rows;
  /** Derived: keys of the rows that expire, by `expiryKey`. */
  expiries: EntryMap;
  /** Derived: bytes of its rows, index entries not included. */
  rowBytes: number;
  /** Seeds the hash of each row: the digest of (part, table key). */
  readonly seed: Digest;
  /** Sum of the hashes of its rows, so that dropping the table needs no scan. */
  readonly digest: Digest;
}

/** Anything that a query can read: a table, a projection, a system table or a table's past. */
export type QueryTable = TableState<SortedMap<StoredRow>>;

/** A secondary index. Key: `namedKey(tenantId, name)`. */
export interface IndexState extends Derived {
  edit: Edit | null;
  readonly name: string;
  readonly places: readonly number[];
  readonly unique: boolean;
  /** Whether its text is folded by `foldCase`. Its order is then of no use to a query. */
  readonly ignoreCase: boolean;
  readonly folding: StoredFolding['folding'];
  /** Whether it is a text index. Its entries are then those of word-entries.ts, with empty values. */
  readonly search: boolean;
  /** Maps the encoded indexed columns, followed by the primary key, to the primary key. Derived from the rows. */
  entries: EntryMap;
  runs: IndexRuns | null;
  /** Derived: bytes of its entries, including those that a build has not yet merged from `runs`. */
  entryBytes: number;
}

/** An outcome in an idempotency window. */
export interface RememberedOutcome {
  readonly idempotencyId: string;
  /** Position of the command, by which the window is ordered: order of first use. */
  readonly position: number;
  /** Timestamp of its op, in microseconds. Its age is measured from this. */
  readonly timestamp: number;
  /** Hash of the command's canonical form, 32 hex digits. */
  readonly commandHash: string;
  readonly outcome: StoredOutcome;
}

/** Counts of commands for monitoring. They are not part of checkpoints or the state hash. */
export interface Metrics {
  readonly applied: number;
  readonly rejected: number;
  readonly replayed: number;
}

/** The work of commands for several rows (see `bulkWork`), and the bytes of the rows that writes return. */
export interface WritesSpent {
  readonly opWork: number;
  readonly opBytes: number;
  /**
   * The session of the latest counted command, and the bytes of rows returned to its current request. One counter
   * suffices, because a request's commands are consecutive.
   */
  readonly session: number;
  readonly sessionBytes: number;
  /** The position of the latest counted command, followed by its work and its returned bytes. */
  readonly position: number;
  readonly commandWork: number;
  readonly commandBytes: number;
  /**
   * The work in searches and text indexes, of the op and of the command at `position`. It has its own limits (see
   * `searchSurcharge`).
   */
  readonly opSurcharge: number;
  readonly commandSurcharge: number;
}

/** The work that one op's commands have done so far. It is limited because an op is applied without yielding. */
export interface Spent {
  readonly op: number;
  /** Rows that its queries examined, and bytes of their answers. */
  readonly examined: number;
  readonly answerBytes: number;
  /** Rows that new indexes and projections processed immediately. */
  readonly filled: number;
  /** Idempotency ids evicted to free budget. */
  readonly reclaimed: number;
  /** Bytes of the changes it stored, including those of rejected transactions. */
  readonly changeBytes: number;
  /** How many uuids the op has generated for each tenant, by `tenantKey`. Null if it has generated none. */
  readonly uuidCounts: OrderedMap<number> | null;
  /** The position of the op's latest logged mutation whose outcome was the same as when the primary ran it, or -1. */
  readonly lastRunPosition: number;
  readonly writes: WritesSpent;
  /**
   * The tenant of the latest command, and whether `beginTenant` has already reset `writes` in this op, which it may do
   * once. From protocol version 3.
   */
  readonly tenantId: number;
  readonly isRenewed: boolean;
}

/** The replicated state that results from applying the log. */
export interface KernelState {
  /** Position of the last command; 0 before the first. */
  readonly position: number;
  /** Op of the last command. */
  readonly op: number;
  /** Timestamp of the last command, in microseconds since 1970. */
  readonly timestamp: number;
  readonly budgetBytes: number;
  /**
   * The positions that restores have skipped. Null unless the state descends from a restore under protocol version 2 or
   * later, or a tenant has been moved or imported here.
   */
  readonly restored: Restored | null;
  /**
   * The version of the rules for counting bytes. It changes from 1 to 2 with the first command under protocol version 2
   * or later.
   */
  readonly accounting: Accounting;
  /** Derived: bytes counted against the budget, without those that can be reclaimed. */
  readonly usedBytes: number;
  /** Derived: bytes of the idempotency keys that can be reclaimed. */
  readonly spareOutcomeBytes: number;
  readonly tenants: OrderedMap<TenantState>;
  readonly tables: OrderedMap<TableState>;
  readonly indexes: OrderedMap<IndexState>;
  /** Derived: keys of the tables with rows that expire, by `timerKey`. */
  readonly timers: OrderedMap<string>;
  /** Derived: ids of the tenants with rows that expire, in the order in which they are served (see `turnKey`). */
  readonly turns: OrderedMap<number>;
  readonly projections: OrderedMap<ProjectionState>;
  readonly idempotency: OrderedMap<IdempotencyWindow>;
  readonly revocations: Revocations;
  /** Each tenant's latest move from or to this cluster, by `tenantKey`. */
  readonly moves: OrderedMap<MoveRecord>;
  /** The change logs by tenant. Each is created by the tenant's first change. */
  readonly changes: OrderedMap<ChangeLog>;
  /** Derived: bytes of retained changes. The first `changeBytesMax` are outside the budget. */
  readonly changeBytes: number;
  /** Derived: the indexes, projections and alterations that are still building, in build order. */
  readonly work: OrderedMap<Unfinished>;
  readonly buildTurns: BuildTurns;
  /** Sum of the hashes of everything but the header (position, op, timestamp, budget, restores, build turns). */
  readonly digest: Digest;
  readonly metrics: Metrics;
  /** The work done in the current op. Not encoded or hashed, because checkpoints fall between ops. */
  readonly spent: Spent;
  /** The branch of the persistent maps (see `branchOf`). It does not affect the content. */
  readonly branch: number;
}

/**
 * Returns an equal state to apply commands to, so that `state` stays cheap to read. Without a branch, reading an old
 * state's schema or projections must first undo all later changes to them.
 */
export const branchOf = (state: KernelState): KernelState => ({ ...state, branch: state.branch + 1 });

/** The budget, capped by the protocol version in force. Without `version`, the cap of versions 2 and 3 applies. */
export function effectiveBudgetBytes({
  accounting,
  budgetBytes,
  version = 1,
}: Pick<KernelState, 'accounting' | 'budgetBytes'> & { readonly version?: number }): number {
  if (accounting === 1) return budgetBytes;
  return Math.min(budgetBytes, rulesIn(version).budgetBytesMax);
}

/** The part of the budget that history and idempotency keys use beyond `usedBytes`. */
export const reclaimableBytes = (state: Pick<KernelState, 'changeBytes' | 'spareOutcomeBytes'>): number =>
  state.spareOutcomeBytes + Math.max(0, state.changeBytes - changeBytesMax);

/** The budget in use, including the part that can be reclaimed. */
export const budgetUseBytes = (state: KernelState): number => state.usedBytes + reclaimableBytes(state);

export const noWrites: WritesSpent = {
  opWork: 0,
  opBytes: 0,
  session: 0,
  sessionBytes: 0,
  position: 0,
  commandWork: 0,
  commandBytes: 0,
  opSurcharge: 0,
  commandSurcharge: 0,
};
const nothingSpent = {
  examined: 0,
  answerBytes: 0,
  filled: 0,
  reclaimed: 0,
  changeBytes: 0,
  uuidCounts: null,
  lastRunPosition: -1,
  writes: noWrites,
  tenantId: 0,
  isRenewed: false,
} as const;

/** The work already done in this op. */
export const spentIn = ({ spent }: Pick<KernelState, 'spent'>, op: number): Spent =>
  spent.op === op ? spent : { op, ...nothingSpent };

/** The state before the first command. */
export function initialState(): KernelState {
  return {
    position: 0,
    op: 0,
    timestamp: 0,
    budgetBytes: budgetBytesDefault,
    restored: null,
    accounting: 1,
    usedBytes: 0,
    spareOutcomeBytes: 0,
    tenants: OrderedMap.empty(),
    tables: OrderedMap.empty(),
    indexes: OrderedMap.empty(),
    timers: OrderedMap.empty(),
    turns: OrderedMap.empty(),
    projections: OrderedMap.empty(),
    idempotency: OrderedMap.empty(),
    revocations: { entries: OrderedMap.empty(), expiring: OrderedMap.empty(), position: 0, signOuts: noSignOuts() },
    moves: OrderedMap.empty(),
    changes: OrderedMap.empty(),
    changeBytes: 0,
    work: OrderedMap.empty(),
    buildTurns: noBuildTurns(),
    digest: new Digest(),
    metrics: { applied: 0, rejected: 0, replayed: 0 },
    spent: { op: 0, ...nothingSpent },
    branch: 0,
  };
}

export const findTenant = (state: { readonly tenants: OrderedMap<TenantState> }, tenantId: number) =>
  state.tenants.get(tenantKey(tenantId));

type TenantParts = Omit<
  TenantState,
  'edit' | 'isFrozen' | 'heldAt' | 'failedTimers' | 'retryingTimers' | 'move' | 'tables' | 'rows' | 'usedBytes'
>;

/** A tenant without tables. */
export const makeTenant = (parts: TenantParts, edit: Edit): TenantState => ({
  edit,
  tenantId: parts.tenantId,
  name: parts.name,
  quotaBytes: parts.quotaBytes,
  quotaRows: parts.quotaRows,
  quotaTables: parts.quotaTables,
  idempotencyWindow: parts.idempotencyWindow,
  rate: parts.rate,
  pause: parts.pause,
  created: parts.created,
  lineage: parts.lineage,
  isFrozen: false,
  heldAt: null,
  failedTimers: 0,
  retryingTimers: 0,
  move: null,
  tables: 0,
  rows: 0,
  usedBytes: 0,
});

/** A cluster's record of a tenant's latest move. Records have their own limit, and do not count against the budget. */
export type MoveRecord = Omit<MoveStatus, 'rows' | 'usedBytes'> & {
  /** The position of the command that created it. */
  readonly since: number;
  /**
   * No copy of the tenant that began at or after this position has been activated in this cluster. Null unless the
   * phase is `arriving` or `discarded`.
   */
  readonly idleSince: number | null;
  /**
   * The record of the tenant's last completed move to this cluster. It is kept because that move's source may still
   * need to learn that the tenant arrived.
   */
  readonly arrival: MoveRecord | null;
};

import { assert } from '@kimberlite/base';
import { Digest } from '@kimberlite/language/packed';
import type { ChangeLogReader } from '../../history/change-codec.ts';
import type { ChangeLog } from '../../history/change-log.ts';
import type { ProjectionState, Unfinished } from '../../state/derived.ts';
import type { IdempotencyWindow } from '../../state/idempotency-window.ts';
import {
  type IndexState,
  initialState,
  type KernelState,
  type TableState,
  type TenantState,
} from '../../state/state.ts';
import { type Edit, newEdit, OrderedMap } from '../../storage/collections/ordered-map.ts';

// What a decoder has read so far.

/** The table whose rows are being read, with the state that each of its rows updates. */
export interface CurrentTable {
  readonly table: TableState;
  /**
   * The tenant against which the rows are counted. Undefined for a table of tenant 0, such as a move's, whose rows are
   * outside the budget.
   */
  readonly tenant: TenantState | undefined;
  readonly indexes: readonly IndexState[];
  readonly projections: readonly ProjectionState[];
}

/** A state under construction. */
export interface PartialState {
  readonly edit: Edit;
  position: number;
  op: number;
  timestamp: number;
  budgetBytes: number;
  restored: KernelState['restored'];
  accounting: KernelState['accounting'];
  usedBytes: number;
  spareOutcomeBytes: number;
  tenants: OrderedMap<TenantState>;
  tables: OrderedMap<TableState>;
  indexes: OrderedMap<IndexState>;
  timers: OrderedMap<string>;
  turns: OrderedMap<number>;
  idempotency: OrderedMap<IdempotencyWindow>;
  revocations: KernelState['revocations'];
  moves: KernelState['moves'];
  changes: OrderedMap<ChangeLog>;
  changeBytes: number;
  projections: OrderedMap<ProjectionState>;
  work: OrderedMap<Unfinished>;
  buildTurns: KernelState['buildTurns'];
  readonly digest: Digest;
  /** The tables that have constraints, in order. */
  readonly constrained: TableState[];
  /** The table whose rows are being read. All rows of one table are consecutive. */
  current: CurrentTable | undefined;
  /** The change log that is being read. */
  reading: ChangeLogReader | undefined;
  /** The number of row, index and projection entries built so far. */
  entries: number;
  /** The part of the previous record, or -1 before the first. Records ascend by part, then strictly by key. */
  lastPart: number;
  /** That record's key; for a row, the key within its table. Undefined at the start of a part or table. */
  lastKey: string | undefined;
}

export const newPartialState = (): PartialState => ({
  edit: newEdit(),
  constrained: [],
  current: undefined,
  reading: undefined,
  entries: 0,
  lastPart: -1,
  lastKey: undefined,
  ...initialState(),
  digest: new Digest(),
});

/** Returns the finished state. Its edit token must not be used afterwards. */
export function builtState(built: PartialState): KernelState {
  assert(built.lastPart >= 0, 'a decoded state has a header');
  const { position, op, timestamp, budgetBytes, usedBytes, tenants, tables, indexes, idempotency } = built;
  const { timers, changes, changeBytes, projections, work, digest, restored, revocations } = built;
  const { turns, buildTurns, moves, accounting, spareOutcomeBytes } = built;
  const { metrics, spent, branch } = initialState();
  return {
    position,
    op,
    timestamp,
    budgetBytes,
    restored,
    accounting,
    usedBytes,
    spareOutcomeBytes,
    tenants,
    tables,
    indexes,
    timers,
    turns,
    idempotency,
    revocations,
    moves,
    changes,
    changeBytes,
    projections,
    work,
    buildTurns,
    digest,
    metrics,
    spent,
    branch,
  };
}

/** The problem of a record that has no more specific one. */
export const malformed = 'is malformed';

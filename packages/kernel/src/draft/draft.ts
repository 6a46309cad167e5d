import { assert } from '@kimberlite/base';
import type { Accounting, Effect, KernelError } from '@kimberlite/language';
import { opChangeBytesMax, tablesPerTenantMax } from '@kimberlite/language';
import { within } from '@kimberlite/language/commands';
import { type Digest, namedKey, tenantKey } from '@kimberlite/language/packed';
import type { ChangeLog } from '../history/change-log.ts';
import { quotaExceeded, tooMany } from '../rejections/reject-quota.ts';
import { isProjection, tableNotFound, tenantNotFound } from '../rejections/reject-schema.ts';
import type { ProjectionState, Unfinished } from '../state/derived.ts';
import { emptyWindow, type IdempotencyWindow } from '../state/idempotency-window.ts';
import {
  effectiveBudgetBytes,
  type IndexState,
  type KernelState,
  type Metrics,
  reclaimableBytes,
  type Spent,
  spentIn,
  type TableState,
  type TenantState,
} from '../state/state.ts';
import {
  dropEdit,
  type Edit,
  endEdit,
  forkBranch,
  newEdit,
  type OrderedMap,
} from '../storage/collections/ordered-map.ts';
import { type Rules, rulesIn } from '../versions/rules.ts';
import { CommandContext, repeatedBytesMax, WorkCounters } from './bookkeeping.ts';
import { copyIndex, copyTable, copyTenant, copyWindow } from './mutable-copies.ts';

/**
 * A constraint check that is postponed to the end of the command, because a later write of that command may still
 * satisfy it.
 */
type Deferred = () => KernelError | undefined;

const attributed =
  (test: Deferred, part: string): Deferred =>
  () => {
    const problem = test();
    return problem && within(part, problem);
  };

/** Caches the key of the latest table with each name, because building a key costs more than looking it up here. */
const tableKeys = new Map<string, Pick<TableState, 'tenantId' | 'key'>>();

interface Savepoint {
  /** The draft's edit token before the savepoint. */
  readonly edit: Edit;
  /** The records that were changed in place since the savepoint, each followed by a copy of its earlier content. */
  readonly records: object[];
  /** The tests that must pass when the savepoint ends. */
  readonly deferred: Deferred[];
  /** The bytes removed since the savepoint, less those added. */
  freedBytes: number;
  freedRows: number;
  /** Whether writes may reuse the freed bytes and rows, even beyond a quota or the budget. */
  reusesFreed: boolean;
}

/**
 * The state that a batch is building. Commands check before they change anything, so a rejected one leaves no trace. A
 * record or tree node is copied on its first change in the batch, when its `edit` is not yet this draft's. The copy is
 * private to the draft, so later changes are made in place.
 */
export class Draft {
  edit: Edit;
  position: number;
  op: number;
  timestamp: number;
  /** The session that sent the current command. Each change records it with the three fields above. */
  session = 0;
  budgetBytes: number;
  restored: KernelState['restored'];
  /** The protocol version in force for the command being applied, and its rules. `enterVersion` sets both. */
  version = 1;
  rules: Rules = rulesIn(1);
  accounting: Accounting;
  usedBytes: number;
  spareOutcomeBytes: number;
  tenants: OrderedMap<TenantState>;
  tables: OrderedMap<TableState>;
  indexes: OrderedMap<IndexState>;
  timers: OrderedMap<string>;
  turns: OrderedMap<number>;
  projections: OrderedMap<ProjectionState>;
  idempotency: OrderedMap<IdempotencyWindow>;
  revocations: KernelState['revocations'];
  moves: KernelState['moves'];
  changes: OrderedMap<ChangeLog>;
  changeBytes: number;
  work: OrderedMap<Unfinished>;
  buildTurns: KernelState['buildTurns'];
  digest: Digest;
  applied: number;
  rejected: number;
  replayed: number;
  readonly counters: WorkCounters;
  readonly context = new CommandContext();
  /** `uuidCounts` of `Spent`, kept apart because a rollback restores it. */
  uuidCounts: Spent['uuidCounts'];
  /**
   * `lastRunPosition` of `Spent`. It is a separate field because every logged mutation sets it, and `Spent` would have
   * to be copied each time.
   */
  lastRunPosition: number;
  /** The most recently used table and tenant. Most batches use only one. */
  private lastTable: TableState | undefined;
  private lastTenant: TenantState | undefined;
  /** The latest table with each name, once the draft has used more than one. */
  private usedTables: Map<string, TableState> | undefined;
  /** The change log that was written last. */
  lastLog: ChangeLog | undefined;
  /** The innermost savepoint. */
  private savepoint: Savepoint | null = null;
  /** The effects of all commands so far, in order. */
  readonly effects: Effect[] = [];

  constructor(state: KernelState) {
    this.edit = newEdit(state.branch);
    this.position = state.position;
    this.op = state.op;
    this.timestamp = state.timestamp;
    this.budgetBytes = state.budgetBytes;
    this.restored = state.restored;
    this.accounting = state.accounting;
    this.usedBytes = state.usedBytes;
    this.spareOutcomeBytes = state.spareOutcomeBytes;
    this.tenants = state.tenants;
    this.tables = state.tables;
    this.indexes = state.indexes;
    this.timers = state.timers;
    this.turns = state.turns;
    this.projections = state.projections;
    this.idempotency = state.idempotency;
    this.revocations = state.revocations;
    this.moves = state.moves;
    this.changes = state.changes;
    this.changeBytes = state.changeBytes;
    this.work = state.work;
    this.buildTurns = state.buildTurns;
    this.digest = state.digest.copy();
    this.applied = state.metrics.applied;
    this.rejected = state.metrics.rejected;
    this.replayed = state.metrics.replayed;
    this.counters = new WorkCounters(state.spent);
    this.uuidCounts = state.spent.op === state.op ? state.spent.uuidCounts : null;
    this.lastRunPosition = state.spent.op === state.op ? state.spent.lastRunPosition : -1;
    this.lastTable = undefined;
    this.usedTables = undefined;
    this.lastTenant = undefined;
    this.lastLog = undefined;
    this.setOpChangeBytes(state.spent.op === state.op ? state.spent.changeBytes : 0);
  }

  enterVersion(version: number): void {
    if (version !== this.version) this.rules = rulesIn(version);
    this.version = version;
  }

  /** Sets the op of the next command. */
  enterOp(op: number): void {
    if (op === this.op) return;
    this.setOpChangeBytes(0);
    this.uuidCounts = null;
    this.lastRunPosition = -1;
    this.counters.changedRowBytes = 0;
    this.op = op;
  }

  /**
   * Counts a stored change, and returns whether the op is now bulky, which means that its changes have passed a size
   * threshold. A small request can rewrite a large row thousands of times, so a bulky op must not keep each
   * intermediate row alive in an effect or an undo log.
   */
  countChange(bytes: number): boolean {
    const { inPlaceOfRollback } = this.context;
    if (inPlaceOfRollback !== undefined && this.counters.changedBytes > repeatedBytesMax) throw inPlaceOfRollback;
    this.setOpChangeBytes(this.counters.storedChangeBytes + bytes);
    return this.edit.copiesPages;
  }

  /** The work already done in the current op. */
  get spentInOp(): Spent {
    return spentIn(this.counters, this.op);
  }

  private setOpChangeBytes(bytes: number): void {
    this.counters.storedChangeBytes = bytes;
    this.edit.copiesPages = bytes > opChangeBytesMax;
  }

  /** Adds an effect of the command being applied. */
  emit(effect: Effect): void {
    // Assign by index, because V8 does not inline a `push` that has seen both empty and filled arrays.
    this.effects[this.effects.length] = effect;
  }

  /** The finished state. The draft, and with it the edit token, must not be used afterwards. */
  finish(): KernelState {
    assert(this.savepoint === null, 'a state is finished only between commands');
    endEdit(this.edit);
    return this.soFar();
  }

  private soFar(): KernelState {
    assert(this.usedBytes >= 0, 'the bytes of state are never negative');
    const metrics: Metrics = { applied: this.applied, rejected: this.rejected, replayed: this.replayed };
    const { op, examined, answerBytes, filled, reclaimed, writes, tenantId, isRenewed } = this.spentInOp;
    return {
      position: this.position,
      op: this.op,
      timestamp: this.timestamp,
      budgetBytes: this.budgetBytes,
      restored: this.restored,
      accounting: this.accounting,
      usedBytes: this.usedBytes,
      spareOutcomeBytes: this.spareOutcomeBytes,
      tenants: this.tenants,
      tables: this.tables,
      indexes: this.indexes,
      timers: this.timers,
      turns: this.turns,
      projections: this.projections,
      idempotency: this.idempotency,
      revocations: this.revocations,
      moves: this.moves,
      changes: this.changes,
      changeBytes: this.changeBytes,
      work: this.work,
      buildTurns: this.buildTurns,
      digest: this.digest,
      metrics,
      spent: {
        op,
        examined,
        answerBytes,
        filled,
        reclaimed,
        changeBytes: this.counters.storedChangeBytes,
        uuidCounts: this.uuidCounts,
        lastRunPosition: this.lastRunPosition,
        writes,
        tenantId,
        isRenewed,
      },
      branch: this.edit.branch,
    };
  }

  table(tenantId: number, name: string): TableState | undefined {
    const last = this.lastTable;
    if (last !== undefined && last.tenantId === tenantId && last.name === name) return last;
    const used = this.usedTables?.get(name);
    if (used === undefined || used.tenantId !== tenantId) return this.searchTable(tenantId, name);
    this.lastTable = used;
    return used;
  }

  private searchTable(tenantId: number, name: string): TableState | undefined {
    const known = tableKeys.get(name);
    const isKnown = known?.tenantId === tenantId;
    const found = this.tables.get(isKnown ? known.key : namedKey(tenantId, name));
    if (found === undefined) return undefined;
    if (tableKeys.size === tablesPerTenantMax) tableKeys.clear();
    if (!isKnown) tableKeys.set(found.name, { tenantId, key: found.key });
    if (this.lastTable !== undefined) (this.usedTables ??= new Map()).set(name, found);
    this.lastTable = found;
    return found;
  }

  tenant(tenantId: number): TenantState | undefined {
    const last = this.lastTenant;
    if (last !== undefined && last.tenantId === tenantId) return last;
    const found = this.tenants.get(tenantKey(tenantId));
    if (found !== undefined) this.lastTenant = found;
    return found;
  }

  /**
   * Runs `apply`, and undoes all that it changed if it returns a rejection. The work that it did still counts. The
   * savepoint is a new edit token, so that records and maps keep their earlier versions, and no command needs code to
   * undo itself.
   */
  atomically<C>(apply: (draft: Draft, command: C) => KernelError | undefined, command: C): KernelError | undefined {
    const { edit, savepoint, counters, context, effects } = this;
    const { timerMoved, result } = context;
    const records: object[] = [];
    const deferred: Deferred[] = [];
    this.savepoint = { edit, records, deferred, freedBytes: 0, freedRows: 0, reusesFreed: false };
    const effectCount = effects.length;
    const saved = context.inPlaceOfRollback === undefined ? this.soFar() : null;
    if (saved !== null) {
      this.edit = newEdit(edit.branch);
      this.edit.copiesPages = edit.copiesPages;
      this.digest = saved.digest.copy();
    }
    context.timerMoved = false;
    context.result = undefined;
    let problem = apply(this, command);
    for (let i = 0; i < deferred.length && problem === undefined; i++) problem = (deferred[i] as Deferred)();
    if (problem === undefined) {
      if (saved !== null) endEdit(edit);
      this.savepoint = savepoint;
      return undefined;
    }
    if (saved === null) throw context.inPlaceOfRollback;
    dropEdit(this.edit);
    for (let i = 0; i < records.length; i += 2) Object.assign(records[i] as object, records[i + 1]);
    const { version, rules, session } = this;
    Object.assign(this, new Draft(saved), { edit, savepoint, counters, context, effects, version, rules, session });
    Object.assign(context, { timerMoved, result, rowsMax: undefined, mutationWriter: null });
    this.setOpChangeBytes(counters.storedChangeBytes);
    effects.length = effectCount;
    return problem;
  }

  get hasSavepoint(): boolean {
    return this.savepoint !== null;
  }

  /** Whether a command may be rejected after it has written: a savepoint undoes the writes, and a fork is discarded. */
  get canUndoWrites(): boolean {
    return this.savepoint !== null || this.edit.branch === forkBranch;
  }

  /** Whether the transaction has so far removed more bytes than it has added. */
  get hasFreed(): boolean {
    return this.savepoint !== null && this.savepoint.freedBytes > 0;
  }

  /** Lets the rest of the transaction use what it frees, and `moreBytes`, even beyond a quota or the budget. */
  reuseFreed(moreBytes: number): void {
    assert(this.savepoint !== null, 'freed space is counted under a savepoint');
    this.savepoint.reusesFreed = true;
    this.savepoint.freedBytes += moreBytes;
  }

  /** Runs the test when the savepoint ends. */
  defer(test: Deferred): void {
    assert(this.savepoint !== null, 'a test is deferred under a savepoint');
    this.savepoint.deferred.push(test);
  }

  get deferredCount(): number {
    return this.savepoint?.deferred.length ?? 0;
  }

  /** Attributes the tests that were deferred since `deferredCount` was `from` to an item of a list in the command. */
  attributeDeferred(from: number, list: string, index: number): void {
    const deferred = this.savepoint?.deferred;
    for (let i = from; deferred !== undefined && i < deferred.length; i++) {
      deferred[i] = attributed(deferred[i] as Deferred, `${list}[${index}]`);
    }
  }

  /**
   * Lets the current savepoint change a record in place if the draft already owned it, and returns whether it may. A
   * copy is saved for rollback. The record keeps its identity, so the maps that hold it need no update.
   */
  takesOver<R extends { edit: Edit | null }>(record: R, copy: (record: R, edit: Edit) => R): boolean {
    const { savepoint } = this;
    if (savepoint === null || record.edit !== savepoint.edit) return false;
    savepoint.records.push(record, copy(record, savepoint.edit));
    record.edit = this.edit;
    return true;
  }

  /** The table, copied first unless this draft owns it. */
  ownTable(table: TableState): TableState {
    if (table.edit === this.edit || this.takesOver(table, copyTable)) return table;
    const own = copyTable(table, this.edit);
    this.tables = this.tables.set(table.key, own, this.edit);
    this.usedTables?.set(own.name, own);
    this.lastTable = own;
    return own;
  }

  ownTenant(tenantId: number): TenantState {
    const tenant = this.tenant(tenantId);
    assert(tenant !== undefined, 'the owning tenant exists');
    if (tenant.edit === this.edit || this.takesOver(tenant, copyTenant)) return tenant;
    const own = copyTenant(tenant, this.edit);
    this.tenants = this.tenants.set(tenantKey(tenantId), own, this.edit);
    this.lastTenant = own;
    return own;
  }

  ownIndex(index: IndexState): IndexState {
    if (index.edit === this.edit || this.takesOver(index, copyIndex)) return index;
    const own = copyIndex(index, this.edit);
    this.indexes = this.indexes.set(index.key, own, this.edit);
    return own;
  }

  /** The projection and its table of groups, copied first unless this draft owns them. */
  ownProjection(projection: ProjectionState): ProjectionState {
    if (projection.edit === this.edit) return projection;
    const view = { ...projection.view, rows: projection.view.rows.copy() };
    const own: ProjectionState = { ...projection, edit: this.edit, view };
    this.projections = this.projections.set(projection.key, own, this.edit);
    return own;
  }

  ownWindow(tenantId: number): IdempotencyWindow {
    const key = tenantKey(tenantId);
    const found = this.idempotency.get(key);
    if (found !== undefined && found.edit === this.edit) return found;
    const own = found === undefined ? emptyWindow(tenantId, this.edit) : copyWindow(found, this.edit);
    this.idempotency = this.idempotency.set(key, own, this.edit);
    return own;
  }

  /** Clears the cached lookups. Call it after removing or replacing a table or tenant. */
  forget(): void {
    this.usedTables = undefined;
    this.lastTable = undefined;
    this.lastTenant = undefined;
  }

  /** The index with this key, which must exist. */
  indexOf(key: string): IndexState {
    const index = this.indexes.get(key);
    assert(index !== undefined, 'an index named by its table exists');
    assert(index.key === key, 'an index is kept under its own key');
    return index;
  }

  /** The projection with this key, which must exist. */
  projectionOf(key: string): ProjectionState {
    const projection = this.projections.get(key);
    assert(projection !== undefined, 'a projection named by its table exists');
    return projection;
  }

  /** The rejection if `bytes` more would exceed the budget or the tenant's quota. Tenant 0 checks only the budget. */
  growthProblem(tenantId: number, bytes: number): KernelError | undefined {
    if (bytes <= 0 || (this.savepoint?.reusesFreed === true && bytes <= this.savepoint.freedBytes)) return undefined;
    // Under protocol version 1, excess history counts as used, because that version never reclaims it for rows.
    const inUse = this.usedBytes + (this.accounting === 1 ? reclaimableBytes(this) : 0);
    const limitBytes = effectiveBudgetBytes(this);
    if (inUse + bytes > limitBytes) {
      return quotaExceeded({
        scope: 'cluster',
        usedBytes: inUse,
        neededBytes: bytes,
        limitBytes,
      });
    }
    if (tenantId === 0) return undefined;
    const tenant = this.tenant(tenantId);
    assert(tenant !== undefined, 'the owning tenant exists');
    const { usedBytes, quotaBytes } = tenant;
    if (quotaBytes === null || usedBytes + bytes <= quotaBytes) return undefined;
    return quotaExceeded({ scope: 'tenant', usedBytes, neededBytes: bytes, limitBytes: quotaBytes });
  }

  /** The rejection for a write to a table that does not exist. */
  missingTable(tenantId: number, table: string): KernelError {
    if (this.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
    const projection = this.projections.get(namedKey(tenantId, table));
    return projection === undefined ? tableNotFound(tenantId, table) : isProjection(table, projection.table);
  }

  /** The rejection if one more row would exceed the tenant's quota. */
  rowsProblem(tenantId: number): KernelError | undefined {
    const tenant = this.tenant(tenantId);
    assert(tenant !== undefined, 'the owning tenant exists');
    const { rows, quotaRows } = tenant;
    if (quotaRows === null || rows < quotaRows) return undefined;
    return this.savepoint?.reusesFreed === true && this.savepoint.freedRows > 0
      ? undefined
      : tooMany('rows', rows, quotaRows);
  }

  /** Adds bytes and rows, which may be negative, to the totals and to the tenant. Tenant 0 changes only the totals. */
  count(tenantId: number, bytes: number, rows = 0): void {
    if (this.savepoint !== null) {
      this.savepoint.freedBytes -= bytes;
      this.savepoint.freedRows -= rows;
    }
    assert(Number.isSafeInteger(bytes), 'bytes are counted exactly');
    this.usedBytes += bytes;
    if (tenantId === 0 || (bytes === 0 && rows === 0)) return;
    const tenant = this.ownTenant(tenantId);
    tenant.usedBytes += bytes;
    tenant.rows += rows;
  }
}

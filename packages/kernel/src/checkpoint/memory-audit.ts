import { assert, SegmentUnavailable } from '@kimberlite/base';
import { auditSliceBytes, auditSliceEntries, entityOverheadBytes } from '@kimberlite/language';
import { Digest, intKey, intOfKey, isSameHash, type Plain, type RowView } from '@kimberlite/language/packed';
import { expiryKey, timerKeyOf, turnKey } from '../draft/expiry.ts';
import { linkedMove } from '../draft/move-record.ts';
import { changeLogPlain, historyBytes } from '../history/change-log.ts';
import { nextResidentCheck } from '../history/check-log.ts';
import { fitsRowCount, rowEntries } from '../indexes/index-entry.ts';
import { mapOf, runOf } from '../indexes/index-runs.ts';
import { isDropped } from '../rows/columns.ts';
import { digestEntity, type Part, part, rowSeed } from '../rows/entry-hash.ts';
import { packingOf } from '../rows/packing.ts';
import { readRow } from '../rows/row-record.ts';
import { copiedBytes } from '../schema/rewrite.ts';
import { includes } from '../state/derived.ts';
import {
  constraintsKey,
  constraintsPlain,
  indexPlain,
  projectionPlain,
  tablePlain,
  tenantPlain,
} from '../state/entry-digest.ts';
import { guaranteedBytes } from '../state/idempotency-window.ts';
import { sharedOutcomeKey } from '../state/key-shares.ts';
import { isIntactOutcome, isIntactRow } from '../state/record-checks.ts';
import { revocationPlain } from '../state/revocations.ts';
import type { IndexState, KernelState, TableState } from '../state/state.ts';
import type { OrderedMap } from '../storage/collections/ordered-map.ts';
import type { ByteMap } from '../storage/pages/byte-map.ts';
import type { Page } from '../storage/pages/page.ts';

// Finds corrupted memory by hashing it again, slice by slice. Rows, outcomes and changes are checked in the current
// state, so that a slow pass keeps no old state alive. The schema and the totals must agree with each other, so they
// are checked in one snapshot. Data that is only on disk is left to the disk scrubber.

export type AuditStep =
  { readonly type: 'more' } | { readonly type: 'whole' } | { readonly type: 'damaged'; readonly where: string };

/** Returns a description of the damage, or null. Yields when a slice is full. */
type Audit = Generator<undefined, string | null>;

/** Checks a changing state for memory corruption, in repeated incremental passes. */
export class Auditor {
  private state: KernelState | undefined;
  private audit: Audit | null = null;

  /** Checks the next slice. Starts a new pass after finding damage. */
  next(state: KernelState): AuditStep {
    this.state = state;
    this.audit ??= auditAll(() => this.current());
    const step = advance(this.audit);
    // Do not keep this state alive between slices: it would retain everything that later writes replace.
    this.state = undefined;
    if (step.done !== true) return { type: 'more' };
    this.audit = null;
    return step.value === null ? { type: 'whole' } : { type: 'damaged', where: step.value };
  }

  private current(): KernelState {
    assert(this.state !== undefined, 'an audit slice has a state');
    return this.state;
  }
}

/**
 * Takes one step of the audit, and reports an exception as damage. A corrupted length or offset can make a read fail
 * before any hash is compared.
 */
function advance(audit: Audit): IteratorResult<undefined, string | null> {
  try {
    return audit.next();
  } catch (error) {
    assert(!(error instanceof SegmentUnavailable), 'the audit reads no segment');
    return { done: true, value: `a record that cannot be read (${String(error)})` };
  }
}

/** The remaining allowance of the current slice. */
class Slice {
  private entries = 0;
  private bytes = 0;

  /** Counts one entry. Returns true if the slice is full. */
  count(bytes: number): boolean {
    this.entries += 1;
    this.bytes += bytes;
    if (this.entries < auditSliceEntries && this.bytes < auditSliceBytes) return false;
    this.entries = 0;
    this.bytes = 0;
    return true;
  }
}

function* auditAll(current: () => KernelState): Audit {
  const slice = new Slice();
  return (
    (yield* auditEntities(current, slice)) ??
    (yield* auditEach(
      () => current().tables,
      (key) => inSlices((from) => checkRows(current(), key, from, slice)),
      slice,
    )) ??
    (yield* auditEach(
      () => current().idempotency,
      (key) => auditWindow(current, key, slice),
      slice,
    )) ??
    (yield* auditEach(
      () => current().changes,
      (key) => auditChangeLog(current, key, slice),
      slice,
    ))
  );
}

const one = new Digest();

/** Checks tenants, tables and indexes without their contents, and all sums and counts. */
function* auditEntities(current: () => KernelState, slice: Slice): Audit {
  const state = current();
  const sum = new Digest();
  const used = new Map<number, number>();
  const rows = new Map<number, number>();
  let usedBytes = 0;
  let outcomeBytes = 0;
  const add = (which: Part, key: string, value: Plain, tenantId: number, inside: number): boolean => {
    const bytes = digestEntity(one, which, key, value);
    sum.add(one);
    usedBytes += bytes + inside;
    used.set(tenantId, (used.get(tenantId) ?? 0) + bytes + inside);
    return slice.count(bytes);
  };
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    if (at.value.move !== linkedMove(state.moves.get(at.key))) return `the move of tenant ${at.value.tenantId}`;
    if (add(part.tenant, at.key, tenantPlain(at.value), 0, 0)) yield;
  }
  for (const at = state.tables.ascend(); at.key !== undefined; at.next()) {
    const table = at.value;
    sum.add(table.digest);
    rows.set(table.tenantId, (rows.get(table.tenantId) ?? 0) + table.rows.size);
    // The rows of moves and releases are outside the budget.
    if (add(part.table, at.key, tablePlain(table), table.tenantId, table.tenantId === 0 ? 0 : table.rowBytes)) yield;
    const constraints = constraintsPlain(table);
    if (constraints === undefined) continue;
    if (add(part.table, constraintsKey(table), constraints, table.tenantId, copiedBytes(table))) yield;
  }
  for (const at = state.indexes.ascend(); at.key !== undefined; at.next()) {
    const index = at.value;
    if (add(part.index, at.key, indexPlain(index), index.tenantId, index.entryBytes)) yield;
  }
  for (const at = state.projections.ascend(); at.key !== undefined; at.next()) {
    const projection = at.value;
    if (add(part.projection, at.key, projectionPlain(projection), projection.tenantId, projection.groupBytes)) yield;
  }
  for (const at = state.idempotency.ascend(); at.key !== undefined; at.next()) {
    sum.add(at.value.digest);
    usedBytes += guaranteedBytes(at.value);
    outcomeBytes += at.value.usedBytes - guaranteedBytes(at.value);
    if (slice.count(entityOverheadBytes)) yield;
  }
  for (const at = state.revocations.entries.ascend(); at.key !== undefined; at.next()) {
    const bytes = digestEntity(one, part.revocation, at.key, revocationPlain(at.value));
    if (!isSameHash(one, at.value)) return 'a token revocation';
    sum.add(one);
    if (slice.count(bytes)) yield;
  }
  for (const at = state.moves.ascend(); at.key !== undefined; at.next()) {
    const bytes = digestEntity(one, part.move, at.key, at.value);
    sum.add(one);
    if (slice.count(bytes)) yield;
  }
  let changeBytes = 0;
  for (const at = state.changes.ascend(); at.key !== undefined; at.next()) {
    const bytes = digestEntity(one, part.changes, at.key, changeLogPlain(at.value));
    sum.add(one);
    sum.add(at.value.link);
    changeBytes += historyBytes(at.value, state.accounting);
    if (slice.count(bytes)) yield;
  }
  if (changeBytes !== state.changeBytes) return 'the count of bytes of the change logs';
  if (!isSameHash(sum, state.digest)) return 'a tenant, a schema, an index definition or the hash of the whole state';
  if (usedBytes !== state.usedBytes || outcomeBytes !== state.spareOutcomeBytes) return 'the count of bytes in use';
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    const { tenantId, usedBytes: counted } = at.value;
    if (counted !== (used.get(tenantId) ?? 0)) return `the count of bytes in use of tenant ${tenantId}`;
    if (at.value.rows !== (rows.get(tenantId) ?? 0)) return `the count of rows of tenant ${tenantId}`;
  }
  return null;
}

/** Checks the lookups that are derived from a table's schema. */
function tableProblem(state: KernelState, key: string, table: TableState): string | null {
  const { columns, places, keyPlaces, inKey, seed } = table;
  const timer = timerKeyOf(table, firstResidentKey(table.expiries));
  const turn = turnKey(state, table.tenantId);
  const isSound =
    key === table.key &&
    isSameHash(seed, rowSeed(table.tenantId, table.name)) &&
    places.size === columns.filter((column) => !isDropped(column)).length &&
    columns.every(
      (column, place) =>
        (isDropped(column) || places.get(column.name) === place) && inKey[place] === keyPlaces.includes(place),
    ) &&
    columns.every((column, place) => table.packings[place] === packingOf(column)) &&
    table.indexes.every((index) => state.indexes.get(index)?.table === table.name) &&
    (timer === undefined || state.timers.get(timer) === key) &&
    (turn === undefined || state.turns.get(turn) === table.tenantId);
  return isSound ? null : `the schema of table ${table.name} of tenant ${table.tenantId}`;
}

/** Where an audit continues in its next slice, or how it ended. */
type Progress = { readonly from: string } | { readonly problem: string | null };

/**
 * Runs `check` once per slice. A suspended generator keeps its variables alive, so only `check` may refer to the state.
 */
function* inSlices(check: (from: string) => Progress): Audit {
  let progress = check('');
  for (; 'from' in progress; progress = check(progress.from)) yield;
  return progress.problem;
}

/** Looking up a row's words counts as reading the row this many times. */
const textIndexPasses = 16;

/** Checks the next slice of a table's rows and their index entries, starting at the key `from`. */
function checkRows(state: KernelState, key: string, from: string, slice: Slice): Progress {
  const table = state.tables.get(key);
  if (table === undefined) return { problem: null };
  const schemaProblem = from === '' ? tableProblem(state, key, table) : null;
  if (schemaProblem !== null) return { problem: schemaProblem };
  const indexes = table.indexes.map((name) => state.indexes.get(name));
  for (const index of indexes) {
    if (index === undefined || !fitsRowCount(index, table.rows.size))
      return { problem: `index ${index?.name ?? '?'} of table ${table.name}` };
  }
  const passes = indexes.reduce((sum, index) => sum + (index?.search ? textIndexPasses : 1), 1);
  const progress = visitResident(table.rows, from, (rowKey, page, slot): Progress | undefined => {
    const row = readRow(page.block, page.offset(slot));
    const problem = rowProblem(table, page, slot, rowKey, row) ?? entryProblem(table, indexes, rowKey, row);
    if (problem !== null) return { problem: `${problem} of table ${table.name} of tenant ${table.tenantId}` };
    return slice.count(row.countedBytes(1) * passes) ? { from: `${rowKey}\u0000` } : undefined;
  });
  return progress ?? { problem: null };
}

function rowProblem(table: TableState, page: Page, slot: number, key: string, row: RowView): string | null {
  const isIntact = isIntactRow(table.seed, page.data, page.offset(slot)) && row.cellCount <= table.columns.length;
  if (!isIntact) return `a row of version ${row.version}`;
  const isFound =
    table.rows.newestTree.pages.floor(key) === page && page.hasHead(slot, key) && page.search(key) === slot;
  return isFound ? null : `the tree position of a row of version ${row.version}`;
}

function entryProblem(
  table: TableState,
  indexes: readonly (IndexState | undefined)[],
  key: string,
  row: RowView,
): string | null {
  const { version, expiresAt } = row;
  if (expiresAt !== undefined && lacksEntry(table.expiries, expiryKey(expiresAt, key), key)) {
    return `the expiry of a row of version ${version}`;
  }
  for (const index of indexes) {
    if (index === undefined || !includes(index, key, version)) continue;
    const { keys, value } = rowEntries(table, index, key, row);
    const map = mapOf(index, runOf(index, key, version));
    if (keys.some((entry) => lacksEntry(map, entry, value))) return `an entry of index ${index.name}`;
  }
  return null;
}

/** Audits each entry of a map in turn. */
function* auditEach(current: () => OrderedMap<unknown>, audit: (key: string) => Audit, slice: Slice): Audit {
  const keyFrom = (from: string): string | undefined => current().ascend(from).key;
  // Appending a zero byte gives the next possible key.
  for (let key = keyFrom(''); key !== undefined; key = keyFrom(`${key}\u0000`)) {
    const problem = yield* audit(key);
    if (problem !== null) return problem;
    if (slice.count(entityOverheadBytes)) yield;
  }
  return null;
}

/** Stops at the position where the pass began, because a busy window grows faster than it is audited. */
function auditWindow(current: () => KernelState, key: string, slice: Slice): Audit {
  const last = intKey(current().position);
  return inSlices((from) => {
    const window = current().idempotency.get(key);
    if (window === undefined) return { problem: null };
    const { tenantId, outcomes, ids, shares } = window;
    const progress = visitResident(outcomes, from, (positionKey, page, slot): Progress | undefined => {
      const outcome = outcomes.read(page.block, page.offset(slot));
      if (!isIntactOutcome(tenantId, page.block, outcome.at) || lacksEntry(ids, outcome.idKey, positionKey))
        return { problem: `a remembered outcome of tenant ${tenantId}` };
      const { share } = outcome;
      if (share !== undefined && lacksEntry(shares.records, sharedOutcomeKey(share, positionKey), ''))
        return { problem: `a share of the idempotency window of tenant ${tenantId}` };
      if (positionKey >= last) return { problem: null };
      return slice.count(outcome.bytes) ? { from: `${positionKey}\u0000` } : undefined;
    });
    return progress ?? { problem: null };
  });
}

/**
 * Recomputes the hash chain over each chunk of history that is in memory, and compares it with the chunk's stored hash.
 * Stops at the position that was current when this audit began.
 */
function* auditChangeLog(current: () => KernelState, key: string, slice: Slice): Audit {
  const last = current().position;
  const checkAbove = (position: number): ReturnType<typeof nextResidentCheck> => {
    const log = position < last ? current().changes.get(key) : undefined;
    return log === undefined ? null : nextResidentCheck(log, position);
  };
  for (let check = checkAbove(-1); check !== null; check = checkAbove(check.through)) {
    let step = check.steps.next();
    for (; step.done !== true; step = check.steps.next()) if (slice.count(step.value)) yield;
    if (!step.value) return `a change in the log of tenant ${intOfKey(key)}`;
    if (slice.count(entityOverheadBytes)) yield;
  }
  return null;
}

// Reads what a map has in memory, for the audit. Nothing here loads a page or counts as a use of one, because the audit
// would otherwise decide what is cached.

/**
 * Visits the records in memory from a key on, until `visit` returns a result. Those that a later version has changed
 * are left out.
 */
function visitResident<R>(
  map: ByteMap<unknown>,
  from: string,
  visit: (key: string, page: Page, index: number) => R | undefined,
): R | undefined {
  map.catchUp(Number.POSITIVE_INFINITY);
  const { undoneRecords } = map;
  for (
    let page = map.residentPage(from);
    page !== null;
    page = page.high === undefined ? null : map.residentPage(page.high)
  ) {
    for (let index = from > page.low ? page.countBelow(from) : 0; index < page.count; index++) {
      const key = page.keyAt(index);
      const result = undoneRecords.find(key) === null ? visit(key, page, index) : undefined;
      if (result !== undefined) return result;
    }
  }
  return undefined;
}

/** Whether the pages in memory show that the map does not have this value under the key. */
function lacksEntry(map: ByteMap<string>, key: string, value: string): boolean {
  if (map.isIdle) return map.size === 0;
  map.catchUp(Number.POSITIVE_INFINITY);
  if (map.undoneRecords.find(key) !== null) return map.get(key) !== value;
  const page = map.newestTree.pages.floor(key);
  if (page.isGap) return false;
  const index = page.search(key);
  return index < 0 || map.read(page.block, page.offset(index)) !== value;
}

/** The map's first key, if its first page is in memory and has it. */
function firstResidentKey(map: ByteMap<unknown>): string | undefined {
  map.catchUp(Number.POSITIVE_INFINITY);
  const page = map.isCached('') && map.backlog.overlayBytes === 0 ? map.residentPage('') : null;
  return page === null || page.count === 0 ? undefined : page.keyAt(0);
}

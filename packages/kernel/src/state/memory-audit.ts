import { assert } from '@kimberlite/base';
import { type ChangeLog, changesOf, linkChange } from '../changes/change-log.ts';
import { isDropped } from '../values/columns.ts';
import { includes } from '../derived/background-build.ts';
import { Digest } from './digest.ts';
import {
  changeLogPlain,
  digestEntity,
  digestRow,
  indexPlain,
  type Part,
  part,
  projectionPlain,
  rowSeed,
  tablePlain,
  tenantPlain,
} from './entry-digest.ts';
import { expiryKey, timerKey } from './expiry.ts';
import { digestOutcome } from './idempotency.ts';
import { type IdempotencyWindow, outcomesOf } from './idempotency-window.ts';
import { indexEntryKey } from '../derived/index-entry.ts';
import { auditSliceBytes, auditSliceEntries, changeOverheadBytes, entityOverheadBytes } from '../limits.ts';
import type { Plain } from '../codec/packed.ts';
import { revocationPlain } from './revocations.ts';
import type { IndexState, KernelState, TableState } from './state.ts';
import type { Lanes, StoredRow } from '../values/value.ts';

// Damage to memory: what was hashed when it was put there is hashed again, slice by slice, and compared. Rows have their
// own hashes; everything else is compared with the sums that are kept. What is in a table is looked at where it is now, so
// that a slow look neither holds old rows in memory nor has their maps made again; what is small, and has only a sum, in
// one state.

export type AuditStep =
  | { readonly type: 'more' }
  | { readonly type: 'whole' }
  | { readonly type: 'damaged'; readonly where: string };

/** Ends with what is damaged, or null. Yields where a slice is full. */
type Audit = Generator<undefined, string | null>;

/** Checks a changing state for memory corruption, in repeated incremental passes. */
export class Auditor {
  private state: KernelState | undefined;
  private round: Audit | null = null;

  /** Checks the next slice. Starts a new pass after finding damage. */
  next(state: KernelState): AuditStep {
    this.state = state;
    this.round ??= auditAll(() => this.current());
    const step = this.round.next();
    // Until the next slice much is written, and none of it is to be kept for a state that is not looked at again.
    this.state = undefined;
    if (step.done !== true) return { type: 'more' };
    this.round = null;
    return step.value === null ? { type: 'whole' } : { type: 'damaged', where: step.value };
  }

  private current(): KernelState {
    assert(this.state !== undefined, 'an audit slice has a state');
    return this.state;
  }
}

/** What may still go into this slice. */
class Slice {
  private entries = 0;
  private bytes = 0;

  /** True: it is full. */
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
    (yield* auditEntities(current(), slice)) ??
    (yield* auditTables(current, slice)) ??
    (yield* auditWindows(current, slice)) ??
    (yield* auditChanges(current, slice))
  );
}

const one = new Digest();
const isEqual = (a: Lanes, b: Lanes): boolean => a.a === b.a && a.b === b.b && a.c === b.c && a.d === b.d;

/** Tenants, tables and indexes without what is in them, and the sums and counts of everything. */
function* auditEntities(state: KernelState, slice: Slice): Audit {
  const sum = new Digest();
  const used = new Map<number, number>();
  const rows = new Map<number, number>();
  let usedBytes = 0;
  const add = (which: Part, key: string, value: Plain, tenantId: number, inside: number): boolean => {
    const bytes = digestEntity(one, which, key, value);
    sum.add(one);
    usedBytes += bytes + inside;
    used.set(tenantId, (used.get(tenantId) ?? 0) + bytes + inside);
    return slice.count(bytes);
  };
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    if (add(part.tenant, at.key, tenantPlain(at.value), 0, 0)) yield;
  }
  for (const at = state.tables.ascend(); at.key !== undefined; at.next()) {
    const table = at.value;
    sum.add(table.digest);
    rows.set(table.tenantId, (rows.get(table.tenantId) ?? 0) + table.rows.size);
    if (add(part.table, at.key, tablePlain(table), table.tenantId, table.rowBytes)) yield;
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
    usedBytes += at.value.usedBytes;
    if (slice.count(entityOverheadBytes)) yield;
  }
  for (const at = state.revocations.entries.ascend(); at.key !== undefined; at.next()) {
    const bytes = digestEntity(one, part.revocation, at.key, revocationPlain(at.value));
    if (!isEqual(one, at.value)) return 'a token revocation';
    sum.add(one);
    if (slice.count(bytes)) yield;
  }
  let changeBytes = 0;
  for (const at = state.changes.ascend(); at.key !== undefined; at.next()) {
    const bytes = digestEntity(one, part.changes, at.key, changeLogPlain(at.value));
    sum.add(one);
    sum.add(at.value.link);
    changeBytes += at.value.usedBytes;
    if (slice.count(bytes)) yield;
  }
  if (changeBytes !== state.changeBytes) return 'the count of bytes of the change logs';
  if (!isEqual(sum, state.digest)) return 'a tenant, a schema, an index definition or the hash of the whole state';
  if (usedBytes !== state.usedBytes) return 'the count of bytes in use';
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    const { tenantId, usedBytes: counted } = at.value;
    if (counted !== (used.get(tenantId) ?? 0)) return `the count of bytes in use of tenant ${tenantId}`;
    if (at.value.rows !== (rows.get(tenantId) ?? 0)) return `the count of rows of tenant ${tenantId}`;
  }
  return null;
}

/** What a table is looked up by, which is derived from its schema. */
function tableProblem(state: KernelState, key: string, table: TableState): string | null {
  const { columns, places, keyPlaces, inKey, seed } = table;
  const timer = timerKey(table);
  const isSound =
    key === table.key &&
    isEqual(seed, rowSeed(table.tenantId, table.name)) &&
    places.size === columns.filter((column) => !isDropped(column)).length &&
    columns.every(
      (column, place) =>
        (isDropped(column) || places.get(column.name) === place) && inKey[place] === keyPlaces.includes(place),
    ) &&
    table.indexes.every((index) => state.indexes.get(index)?.table === table.name) &&
    (timer === undefined || state.timers.get(timer) === key);
  return isSound ? null : `the schema of table ${table.name} of tenant ${table.tenantId}`;
}

/** Rows and their index entries, table by table, where they are now. */
function* auditTables(current: () => KernelState, slice: Slice): Audit {
  let after = '';
  for (;;) {
    const at = current().tables.ascend(after);
    if (at.key === undefined) return null;
    const { key, value } = at;
    const problem =
      tableProblem(current(), key, value) ?? (yield* auditRows(() => current().tables.get(key), current, slice));
    if (problem !== null) return problem;
    if (slice.count(entityOverheadBytes)) yield;
    // The next key: keys are strings, and none lies between this one and it with a character behind.
    after = `${key}\u0000`;
  }
}

function* auditRows(find: () => TableState | undefined, current: () => KernelState, slice: Slice): Audit {
  let after = '';
  for (;;) {
    const table = find();
    if (table === undefined) return null;
    const indexes = table.indexes.map((key) => current().indexes.get(key));
    for (const index of indexes) {
      const isWhole = index?.filled !== null || index.entries.size === table.rows.size;
      if (index === undefined || !isWhole) return `index ${index?.name ?? '?'} of table ${table.name}`;
    }
    const at = table.rows.ascend(after);
    let full = false;
    for (; at.key !== undefined && !full; at.next()) {
      const problem = rowProblem(table, indexes, at.key, at.value);
      if (problem !== null) return `${problem} of table ${table.name} of tenant ${table.tenantId}`;
      full = slice.count(at.value.bytes * (1 + indexes.length));
      after = `${at.key}\u0000`;
    }
    if (!full) return null;
    yield;
  }
}

/**
 * Whether a row is what was hashed. It is hashed as it lies there; then its cells are asked for, so that what it was read
 * from need not stay in memory.
 */
function isSoundRow(seed: Digest, key: string, row: StoredRow): boolean {
  return digestRow(one, seed, key, row) === row.bytes && isEqual(one, row) && row.cells.length > 0;
}

function rowProblem(
  table: TableState,
  indexes: readonly (IndexState | undefined)[],
  key: string,
  row: StoredRow,
): string | null {
  const { version, expiresAt } = row;
  if (!isSoundRow(table.seed, key, row)) return `a row of version ${version}`;
  const { cells } = row;
  if (cells.length > table.columns.length) return `a row of version ${version}`;
  if (table.rows.get(key) !== row) return `the tree position of a row of version ${version}`;
  if (expiresAt !== undefined && table.expiries.get(expiryKey(expiresAt, key)) !== key) {
    return `the expiry of a row of version ${version}`;
  }
  for (const index of indexes) {
    if (index === undefined || !includes(index, key, version)) continue;
    if (index.entries.get(indexEntryKey(table, index, key, cells)) !== key) {
      return `an entry of index ${index.name}`;
    }
  }
  return null;
}

/** Each window in one state: it is bounded, and has only a sum. */
function* auditWindows(current: () => KernelState, slice: Slice): Audit {
  let after = '';
  for (;;) {
    const at = current().idempotency.ascend(after);
    if (at.key === undefined) return null;
    const problem = yield* auditWindow(at.value, slice);
    if (problem !== null) return problem;
    after = `${at.key}\u0000`;
  }
}

function* auditWindow(window: IdempotencyWindow, slice: Slice): Audit {
  const { tenantId, digest } = window;
  const where = `a remembered outcome of tenant ${tenantId}`;
  const sum = new Digest();
  let usedBytes = 0;
  for (const remembered of outcomesOf(window)) {
    const bytes = digestOutcome(one, tenantId, remembered);
    if (bytes !== remembered.bytes || !isEqual(one, remembered)) return where;
    sum.add(one);
    usedBytes += bytes;
    if (slice.count(bytes)) yield;
  }
  return isEqual(sum, digest) && usedBytes === window.usedBytes ? null : where;
}

/** Each change log in one state: it is bounded, and a chain. */
function* auditChanges(current: () => KernelState, slice: Slice): Audit {
  let after = '';
  for (;;) {
    const at = current().changes.ascend(after);
    if (at.key === undefined) return null;
    const problem = yield* auditChangeLog(at.value, slice);
    if (problem !== null) return problem;
    after = `${at.key}\u0000`;
  }
}

function* auditChangeLog(log: ChangeLog, slice: Slice): Audit {
  const { tenantId, floorLink } = log;
  const where = `a change in the log of tenant ${tenantId}`;
  const link = new Digest(floorLink.a, floorLink.b, floorLink.c, floorLink.d);
  for (const change of changesOf(log)) {
    const seed = rowSeed(tenantId, change.table);
    let bytes = changeOverheadBytes;
    for (const row of [change.before, change.after]) {
      if (row === null) continue;
      if (!isSoundRow(seed, change.key, row)) return where;
      bytes += row.bytes;
    }
    linkChange(link, change);
    if (slice.count(bytes)) yield;
  }
  return isEqual(link, log.link) ? null : where;
}

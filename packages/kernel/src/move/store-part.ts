import { concatBytes, err, isNatural, ok, type Result } from '@kimberlite/base';
import { changeBytesMax, type KernelError, keyBytesMax, moveTableBytesMax, revocationsMax } from '@kimberlite/language';
import { rowBytesMax } from '@kimberlite/language';
import { intKey, isSameHash, namedKey, PackedReader, type Plain, tenantKey } from '@kimberlite/language/packed';
import { firstPositionMax } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';
import { hasValidReferences } from '../checkpoint/flat/decode-constraints.ts';
import { checkCells } from '../checkpoint/flat/decode-row.ts';
import { readEntity, readVersion1Outcome } from '../checkpoint/flat/decode.ts';
import { newPartialState, type PartialState } from '../checkpoint/flat/partial-state.ts';
import { noteId } from '../commands/rows/generated-columns.ts';
import { digestLog, dropChangeLog, ownLog } from '../commands/rows/record-change.ts';
import { entryMoves } from '../commands/rows/entry-moves.ts';
import { record, removeRow, storeRow } from '../commands/rows/write-row.ts';
import { removeTable } from '../commands/schema/apply-schema.ts';
import { raisePosition } from '../commands/schema/arrival.ts';
import { parentKeys, relinkParents } from '../commands/schema/links.ts';
import { changeTenant } from '../draft/change-tenant.ts';
import type { Draft } from '../draft/draft.ts';
import { changeWindow } from '../draft/idempotency.ts';
import { copyTenant } from '../draft/mutable-copies.ts';
import { ChangeLogReader } from '../history/change-codec.ts';
import { type ChangeLog, historyBytes, openTree } from '../history/change-log.ts';
import { chunksAbove, treeAbove } from '../history/chunk-tree.ts';
import { rowKey } from '../indexes/index-entry.ts';
import { projectionsGrowth } from '../indexes/projection.ts';
import { incompleteCopy, invalidPart, misplacedPart } from '../rejections/reject-copy.ts';
import { quotaExceeded, tooManyRevocations } from '../rejections/reject-quota.ts';
import { part, part as parts } from '../rows/entry-hash.ts';
import { isInternalTable, issuedIdsTable, signOutsTable } from '../rows/internal-tables.ts';
import { copiedTablesMax } from '../schema/journal.ts';
import { dropMoveTables, movePlaces, ownMoveTable, putMoveRow } from '../schema/move-tables.ts';
import { parseCursor } from '../schema/part-cursor.ts';
import { constraintsKey } from '../state/entry-digest.ts';
import { addOutcome, findOutcome, guaranteedBytes, oldestOutcome, removeOutcome } from '../state/idempotency-window.ts';
import { decodeOutcome } from '../state/outcome-record.ts';
import { effectiveBudgetBytes, type TableState } from '../state/state.ts';
import { storeRevocation } from './copy-revocations.ts';
import { moveDigest, tablesOf } from './move-digest.ts';
import { evictedOutcomesMax, itemKinds } from './part-writer.ts';

// Stores the items of a part. A function returns false if its input is invalid, and the caller then rolls back.

function dropCopiedTable(draft: Draft, tenantId: number, name: string | undefined): void {
  const table = name === undefined ? undefined : draft.table(tenantId, name);
  if (table !== undefined) removeTable(draft, table);
}

/** Decodes a table with its indexes and projections into a state of their own. */
function readDefinition(into: PartialState, tenantId: number, reader: PackedReader): TableState | undefined {
  const readAll = (which: number, values: Plain): boolean =>
    !reader.failed &&
    Array.isArray(values) &&
    values.every((value: Plain, i) => {
      const name = isRecord(value) ? value['name'] : undefined;
      const ascends = typeof name === 'string' && (i === 0 || values[i - 1].name < name);
      return ascends && readEntity(into, which, namedKey(tenantId, name), value);
    });
  if (!readAll(part.table, [reader.plain()])) return undefined;
  const bare = into.tables.ascend().value;
  const constraints = reader.plain();
  if (reader.failed) return undefined;
  if (constraints !== null && !readEntity(into, part.table, constraintsKey(bare), constraints)) return undefined;
  const isRead = readAll(part.index, reader.plain()) && readAll(part.projection, reader.plain());
  return isRead && into.work.size === 0 ? into.tables.get(bare.key) : undefined;
}

/**
 * Adds an empty table to the copy. Any table that already uses its name, or the name of one of its indexes or
 * projections, is outdated and is dropped. If the source still has that table, a later part brings it again.
 */
function storeDefinition(draft: Draft, tenantId: number, reader: PackedReader): boolean {
  const read = newPartialState();
  read.tenants = read.tenants.set(tenantKey(tenantId), copyTenant(draft.ownTenant(tenantId), read.edit), read.edit);
  const table = readDefinition(read, tenantId, reader);
  if (table === undefined || table.created > draft.position) return false;
  if (table.name === signOutsTable && !draft.rules.hasSignOuts) return false;
  if (table.name === issuedIdsTable && !draft.rules.keepsIssuedIds) return false;
  for (const key of [table.key, ...table.projections])
    dropCopiedTable(draft, tenantId, draft.tables.get(key)?.name ?? draft.projections.get(key)?.table);
  for (const key of table.indexes) dropCopiedTable(draft, tenantId, draft.indexes.get(key)?.table);
  const { edit } = draft;
  draft.tables = draft.tables.set(table.key, table, edit);
  for (const at = read.indexes.ascend(); at.key !== undefined; at.next())
    draft.indexes = draft.indexes.set(at.key, at.value, edit);
  for (const at = read.projections.ascend(); at.key !== undefined; at.next())
    draft.projections = draft.projections.set(at.key, at.value, edit);
  draft.digest.add(read.digest);
  draft.count(tenantId, read.usedBytes);
  if (!isInternalTable(table.name)) draft.ownTenant(tenantId).tables += 1;
  return true;
}

/**
 * Stores a copied row, whose value ends at `end`. It checks the row's form and size but no constraints, because rows
 * that were copied at different times need not satisfy them together.
 */
function storeCopiedRow(draft: Draft, own: TableState, reader: PackedReader, end: number): boolean {
  const first = reader.i64();
  const version = Math.abs(first);
  const expiresAt = first < 0 ? reader.i64() : undefined;
  const cellsAt = reader.at;
  if (version < 1 || version > draft.position || (expiresAt ?? 0) < 0) return false;
  if (end - cellsAt > rowBytesMax || !checkCells(own, reader, end)) return false;
  record.begin(version, expiresAt).range(reader.data, cellsAt, end);
  const key = rowKey(own, record.view());
  if (key.length > keyBytesMax) return false;
  const row = record.seal(own.seed, key);
  const old = own.rows.get(key) ?? null;
  const moves = entryMoves(draft, own, key, old, row);
  if (moves.some(({ parts }) => parts !== null && parts.length > keyBytesMax)) return false;
  if (typeof projectionsGrowth(draft, own, key, row) !== 'number') return false;
  storeRow(draft, own, key, row, old, moves);
  return true;
}

const listOf = (value: Plain): readonly Plain[] => (Array.isArray(value) ? value : []);

/** Stores the items of one part. Each method returns false if its item is invalid. */
class ItemStore {
  private readonly draft: Draft;
  private readonly tenantId: number;
  /** The table and the change log to which the following rows and changes are added. The draft owns both. */
  private table: TableState | undefined;
  private changes: ChangeLogReader | undefined;

  constructor(draft: Draft, tenantId: number) {
    this.draft = draft;
    this.tenantId = tenantId;
  }

  next(reader: PackedReader): boolean {
    const kind = reader.u8();
    const end = reader.u32() + reader.at;
    return end <= reader.data.byteLength && this.item(kind, reader, end) && !reader.failed && reader.at === end;
  }

  private item(kind: number, reader: PackedReader, end: number): boolean {
    const { draft, tenantId, table } = this;
    if (kind === itemKinds.row) return table !== undefined && storeCopiedRow(draft, table, reader, end);
    if (kind === itemKinds.removal) return table !== undefined && this.removal(table, reader.byteString());
    this.table = undefined;
    switch (kind) {
      case itemKinds.tenant:
        return this.tenant(reader.plain());
      case itemKinds.restart:
        return reader.plain() === null && tablesOf(draft, tenantId).every(({ name }) => this.drop(name));
      case itemKinds.definition:
        return storeDefinition(draft, tenantId, reader) && draft.ownTenant(tenantId).tables <= copiedTablesMax;
      case itemKinds.drop:
        return this.drop(reader.plain());
      case itemKinds.table:
        return this.select(listOf(reader.plain()));
      case itemKinds.outcome:
      case itemKinds.version1Outcome:
        return this.outcome(reader, end, kind === itemKinds.version1Outcome);
      case itemKinds.eviction:
        return this.eviction(listOf(reader.plain()));
      case itemKinds.log:
        this.changes = storeLogHeader(draft, tenantId, reader.plain());
        return this.changes !== undefined;
      case itemKinds.change:
        return this.changes !== undefined && storeCopiedChange(draft, this.changes, reader);
      case itemKinds.revocation:
        return storeRevocation(draft, tenantId, reader.plain());
      case itemKinds.fragment:
        return this.fragment(listOf(reader.plain()));
      default:
        return false;
    }
  }

  private tenant(value: Plain): boolean {
    const { draft, tenantId } = this;
    const into = { ...newPartialState(), position: draft.position };
    if (!readEntity(into, parts.tenant, tenantKey(tenantId), value)) return false;
    const read = into.tenants.ascend().value;
    const needsVersion6 = read.heldAt !== null || read.failedTimers + read.retryingTimers > 0;
    if (needsVersion6 && !draft.rules.keepsFailedTimers) return false;
    const { edit, move, pause, tables, rows, usedBytes } = draft.ownTenant(tenantId);
    changeTenant(draft, tenantId, { ...read, edit, move, pause, tables, rows, usedBytes });
    return read.created <= draft.position;
  }

  private drop(name: Plain): boolean {
    if (typeof name === 'string') dropCopiedTable(this.draft, this.tenantId, name);
    return typeof name === 'string';
  }

  private select([name, lastId]: readonly Plain[]): boolean {
    const { draft } = this;
    const table = typeof name === 'string' ? draft.table(this.tenantId, name) : undefined;
    if (table === undefined || !(lastId === null || isNatural(lastId))) return false;
    this.table = draft.ownTable(table);
    noteId(draft, this.table, lastId);
    return this.table.lastId === lastId;
  }

  /** Removes a row from the copy. It may be absent, if it was inserted and deleted between two parts. */
  private removal(table: TableState, key: string): boolean {
    if (key.length > keyBytesMax) return false;
    const old = table.rows.get(key);
    if (old !== undefined) removeRow(this.draft, table, key, old);
    return true;
  }

  private outcome(reader: PackedReader, end: number, isVersion1: boolean): boolean {
    const { draft, tenantId } = this;
    const position = reader.i64();
    if (position < 1 || position > draft.position || draft.ownWindow(tenantId).outcomes.has(intKey(position)))
      return false;
    const plain = isVersion1 ? reader.plain() : null;
    if (reader.failed) return false;
    const outcome = isVersion1
      ? readVersion1Outcome(tenantId, position, plain)
      : decodeOutcome(tenantId, position, reader, end);
    if (outcome === undefined || (outcome.hasShare && !draft.rules.hasKeyShares)) return false;
    const { idKey } = outcome;
    draft.counters.changedBytes += outcome.bytes;
    changeWindow(draft, tenantId, (window) => {
      const replaced = findOutcome(window, idKey);
      if (replaced !== undefined) removeOutcome(window, replaced, draft.edit);
      addOutcome(window, outcome, idKey, draft.edit);
    });
    return true;
  }

  private eviction([below, count]: readonly Plain[]): boolean {
    if (!isNatural(below) || !isNatural(count) || count > evictedOutcomesMax) return false;
    changeWindow(this.draft, this.tenantId, (window) => {
      for (let i = 0; i < count; i++) {
        const oldest = oldestOutcome(window);
        if (oldest === undefined || oldest.position >= below) return;
        removeOutcome(window, oldest, this.draft.edit);
      }
    });
    return true;
  }

  private fragment([index, isLast, bytes]: readonly Plain[]): boolean {
    const { draft, tenantId } = this;
    if (index === 0) dropMoveTables(draft, tenantId);
    const fragments = ownMoveTable(draft, '$fragments', tenantId);
    if (index !== fragments.rows.size || !(bytes instanceof Uint8Array) || typeof isLast !== 'boolean') return false;
    if (!isLast) {
      putMoveRow(draft, fragments, index, '', bytes);
      return fragments.rowBytes <= moveTableBytesMax;
    }
    const pieces: Uint8Array[] = [];
    for (const at = fragments.rows.ascend(); at.key !== undefined; at.next())
      pieces.push(at.value.cell(movePlaces.data) as Uint8Array);
    dropMoveTables(draft, tenantId);
    const item = concatBytes([...pieces, bytes]);
    const reader = new PackedReader(item);
    return item[0] !== itemKinds.fragment && this.next(reader) && reader.done;
  }
}

/**
 * The budget in use that cannot be reclaimed. That includes a copy's history and outcomes, which must stay equal to the
 * source's.
 */
function heldBytes({ usedBytes, changes, idempotency }: Draft, tenantId: number): number {
  const window = idempotency.get(tenantKey(tenantId));
  const historyBytes = changes.get(tenantKey(tenantId))?.version2Bytes ?? 0;
  const outcomeBytes = window === undefined ? 0 : window.usedBytes - guaranteedBytes(window);
  return usedBytes + outcomeBytes + Math.max(0, historyBytes - changeBytesMax);
}

function storeItems(draft: Draft, tenantId: number, reader: PackedReader): KernelError | undefined {
  const usedBytes = heldBytes(draft, tenantId);
  const items = new ItemStore(draft, tenantId);
  while (!reader.done) if (!items.next(reader)) return invalidPart(tenantId);
  // Make sure that this table exists, because `isUnfinishedCopy` looks for it.
  ownMoveTable(draft, '$fragments', tenantId);
  if (draft.revocations.entries.size > revocationsMax) return tooManyRevocations(revocationsMax);
  const neededBytes = heldBytes(draft, tenantId) - usedBytes;
  const limitBytes = effectiveBudgetBytes(draft);
  const fits = neededBytes <= 0 || usedBytes + neededBytes <= limitBytes;
  return fits ? undefined : quotaExceeded({ scope: 'cluster', usedBytes, neededBytes, limitBytes });
}

/**
 * Adds a part to the copy of an arriving tenant, if it continues `from`. Returns the next cursor and, if the part was
 * current, the copy's own digest. Call it under a savepoint. Whatever the bytes, it throws only `SegmentUnavailable`.
 */
export function storePart(
  draft: Draft,
  tenantId: number,
  from: string | null,
  part: Uint8Array,
): Result<{ readonly cursor: string; readonly digest: string | null }, KernelError> {
  const reader = new PackedReader(part);
  const [continued, cursor, isCurrent] = [reader.cell(), reader.cell(), reader.cell()];
  if (typeof cursor !== 'string' || typeof isCurrent !== 'boolean') return err(invalidPart(tenantId));
  const parsed = parseCursor(cursor);
  if (parsed === undefined || parsed.position > firstPositionMax) return err(invalidPart(tenantId));
  if (continued !== from) return err(misplacedPart(tenantId));
  raisePosition(draft, parsed.position);
  const problem = storeItems(draft, tenantId, reader);
  if (problem !== undefined) return err(problem);
  return ok({ cursor, digest: isCurrent ? moveDigest(draft, tenantId, parsed.revokedThrough) : null });
}

/** Links the tables of a complete copy by their references, or returns the rejection and changes nothing. */
export function finishCopy(draft: Draft, tenantId: number): KernelError | undefined {
  const tables = tablesOf(draft, tenantId);
  if (!tables.every((table) => hasValidReferences(draft, table))) return incompleteCopy(tenantId);
  for (const table of tables) relinkParents(draft, table.key, new Set(), parentKeys(table));
  dropMoveTables(draft, tenantId);
  return undefined;
}

const lastPosition = (log: ChangeLog): number => (openTree(log) ?? log.full)?.lastPosition ?? log.floor;

/**
 * Fills the empty `log`, which has the source's trim position (`floor`), with the later changes that the copy already
 * has in `own`. Both clusters split history into the same chunks, so a chunk of `own` must end exactly at that floor;
 * if none does, it returns undefined.
 */
function takeChanges(log: ChangeLog, own: ChangeLog): ChangeLog | undefined {
  let { floor, floorLink, version1Bytes, version2Bytes } = own;
  for (const chunk of chunksAbove(floor < log.floor ? own.full : null, -1)) {
    if (chunk.lastPosition > log.floor) break;
    [floor, floorLink] = [chunk.lastPosition, chunk.link];
    version1Bytes -= chunk.version1Bytes;
    version2Bytes -= chunk.version2Bytes;
  }
  if (floor !== log.floor || !isSameHash(floorLink, log.floorLink)) return undefined;
  const full = floor === own.floor ? own.full : treeAbove(own.full, floor);
  return Object.assign(log, { full, open: own.open, link: own.link, version1Bytes, version2Bytes });
}

/**
 * Takes over the source's floor and retention, and returns the reader for the changes that follow. Undefined if they do
 * not fit.
 */
function storeLogHeader(draft: Draft, tenantId: number, header: Plain): ChangeLogReader | undefined {
  const empty = ChangeLogReader.begin(tenantId, header, draft.edit)?.log;
  if (empty === undefined || empty.floor > draft.position) return undefined;
  const key = tenantKey(tenantId);
  const found = draft.changes.get(key);
  const log =
    found === undefined || lastPosition(found) <= empty.floor ? empty : takeChanges(empty, ownLog(draft, tenantId));
  if (log === undefined) return undefined;
  dropChangeLog(draft, tenantId);
  draft.changes = draft.changes.set(key, log, draft.edit);
  digestLog(draft, log, 'add');
  draft.changeBytes += historyBytes(log, draft.accounting);
  return new ChangeLogReader(log);
}

/** Returns false if the change is invalid. */
function storeCopiedChange(draft: Draft, changes: ChangeLogReader, reader: PackedReader): boolean {
  const { log } = changes;
  const [bytesBefore, positionBefore] = [historyBytes(log, draft.accounting), log.open.lastPosition];
  draft.digest.subtract(log.link);
  if (!changes.read(reader.byteString(), reader)) return false;
  draft.digest.add(log.link);
  const bytes = historyBytes(log, draft.accounting) - bytesBefore;
  draft.changeBytes += bytes;
  draft.counters.changedBytes += bytes;
  return log.open.lastPosition >= positionBefore && log.open.lastPosition <= draft.position;
}

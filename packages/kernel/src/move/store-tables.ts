import { keyBytesMax, rowBytesMax } from '@kimberlite/language';
import { namedKey, type PackedReader, type Plain, tenantKey } from '@kimberlite/language/packed';
import { isRecord } from '@kimberlite/language/values';
import { checkCells } from '../checkpoint/flat/decode-row.ts';
import { readEntity } from '../checkpoint/flat/decode.ts';
import { newPartialState, type PartialState } from '../checkpoint/flat/partial-state.ts';
import { entriesOf, record, storeRow } from '../commands/rows/write-row.ts';
import { removeTable } from '../commands/schema/apply-schema.ts';
import type { Draft } from '../draft/draft.ts';
import { copyTenant } from '../draft/mutable-copies.ts';
import { rowKey } from '../indexes/index-entry.ts';
import { projectionsGrowth } from '../indexes/projection.ts';
import { part } from '../rows/entry-hash.ts';
import { isInternalTable } from '../rows/internal-tables.ts';
import { constraintsKey } from '../state/entry-digest.ts';
import type { TableState } from '../state/state.ts';

// Stores the definitions and rows of a part. A function returns false if its input is invalid, and the caller then rolls back.

export function dropCopiedTable(draft: Draft, tenantId: number, name: string | undefined): void {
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

/** Adds an empty table. One that holds any of its names is out of date, so a later part brings it again if it still exists. */
export function storeDefinition(draft: Draft, tenantId: number, reader: PackedReader): boolean {
  const read = newPartialState();
  read.tenants = read.tenants.set(tenantKey(tenantId), copyTenant(draft.ownTenant(tenantId), read.edit), read.edit);
  const table = readDefinition(read, tenantId, reader);
  if (table === undefined || table.created > draft.position) return false;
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

/** Stores a row's value, which ends at `end`. Rows of different ages need not satisfy constraints, so only sizes are tested. */
export function storeCopiedRow(draft: Draft, own: TableState, reader: PackedReader, end: number): boolean {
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
  const entries = entriesOf(draft, own, key, row);
  for (const entry of entries) if (entry !== null && entry.length - key.length > keyBytesMax) return false;
  if (typeof projectionsGrowth(draft, own, key, row) !== 'number') return false;
  storeRow(draft, own, key, row, own.rows.get(key) ?? null, entries);
  return true;
}

import { assert } from '@kimberlite/base';
import { type Cell, type Column, type KernelError, keyBytesMax, type StoredRow } from '@kimberlite/language';
import { type PackedReader, tenantKey } from '@kimberlite/language/packed';
import { canonicalJson, isJsonValue, parseCanonicalJson, toCell } from '@kimberlite/language/values';
import { alteredViolation } from '../../commands/rows/enforce.ts';
import { addToIndex } from '../../commands/schema/apply-index.ts';
import { moveExpiry } from '../../draft/expiry.ts';
import { rowKey } from '../../indexes/index-entry.ts';
import { changeGroup, groupGrowth } from '../../indexes/projection.ts';
import { addWords } from '../../indexes/text-index.ts';
import { RowRecord } from '../../rows/row-record.ts';
import { isUnfinishedCopy } from '../../schema/move-tables.ts';
import { changeCopies, isCopied, rekeyProblem } from '../../schema/rewrite.ts';
import { includes } from '../../state/derived.ts';
import type { IndexState, TableState } from '../../state/state.ts';
import { beginReadCopies } from './decode-constraints.ts';
import { type PartialState, type CurrentTable, malformed } from './partial-state.ts';

const record = new RowRecord();

/** Whether a stored cell is canonical for its column's type. */
function isCanonicalCell(column: Column, cell: Cell): boolean {
  if (cell === null) return column.nullable;
  if (column.type !== 'json') return toCell(column.type, cell) === cell;
  if (typeof cell !== 'string') return false;
  try {
    const value = parseCanonicalJson(cell);
    return isJsonValue(value) && canonicalJson(value) === cell;
  } catch {
    return false;
  }
}

/** Finds the table whose rows come next, by the key of its first row. */
function enterTable(into: PartialState, key: string): CurrentTable | undefined {
  const at = into.tables.descend(`${key}\u00ff`);
  if (at.key === undefined || !key.startsWith(at.key)) return undefined;
  const { current } = into;
  if (current !== undefined && at.key <= current.table.key) return undefined;
  const table = at.value;
  const tenant = into.tenants.get(tenantKey(table.tenantId));
  assert(tenant !== undefined || table.tenantId === 0, 'a table was read with its tenant');
  const indexes = table.indexes.map((indexKey) => into.indexes.get(indexKey));
  assert(
    indexes.every((index) => index !== undefined),
    'indexes were read before rows',
  );
  const projections = table.projections.map((each) => into.projections.get(each));
  assert(
    projections.every((projection) => projection !== undefined),
    'projections were read before rows',
  );
  beginReadCopies(into, table);
  into.current = { table, tenant, indexes, projections };
  into.lastKey = undefined;
  return into.current;
}

/**
 * Checks the cells of a row, up to `end`, against its table's columns. A row may lack the cells of columns that were
 * added later. Those must have a default and be outside the primary key.
 */
export function checkCells({ columns, defaults, inKey }: TableState, reader: PackedReader, end: number): boolean {
  let i = 0;
  for (; i < columns.length && reader.at !== end; i++) {
    const column = columns[i] as Column;
    if (!reader.pass(column.type) && !isCanonicalCell(column, reader.cell())) return false;
  }
  if (i < columns.length && (inKey.includes(true, i) || defaults.includes(undefined, i))) return false;
  return !reader.failed && reader.at === end;
}

/**
 * Adds a decoded row to an index. Uniqueness is not enforced for a tenant that is still arriving from another cluster,
 * because its unfinished copy can have duplicates.
 */
function addEntryOf(
  into: PartialState,
  table: TableState,
  index: IndexState,
  key: string,
  row: StoredRow,
): KernelError | undefined {
  const failure = addToIndex(into, table, index, key, row);
  if (failure === undefined || !isUnfinishedCopy(into, table.tenantId)) return failure;
  const lenient = { ...index, unique: false };
  const tooLarge = addToIndex(into, table, lenient, key, row);
  [index.entries, index.entryBytes] = [lenient.entries, lenient.entryBytes];
  return tooLarge;
}

/**
 * Reads a row. Its key is derived from its cells and compared with the stored key, which costs less than decoding that.
 * Table keys are self-delimiting, so rows are in order if their tables are, and their keys within each table.
 */
export function readRow(into: PartialState, reader: PackedReader): string | undefined {
  const keyAt = reader.at + 4;
  const inTable = into.current !== undefined && reader.matches(keyAt, into.current.table.key);
  const keyLength = inTable ? reader.u32() : 0;
  const current = inTable ? into.current : enterTable(into, reader.byteString());
  if (current === undefined) return 'belongs to no table, or is out of order';
  if (inTable) reader.at += keyLength;
  const { table, tenant, indexes, projections } = current;
  const keyEnd = reader.at;
  const end = reader.u32() + reader.at;
  const first = reader.i64();
  const version = Math.abs(first);
  const expiresAt = first < 0 ? reader.i64() : undefined;
  const cellsAt = reader.at;
  if (!checkCells(table, reader, end) || version < 1 || version > into.position) return malformed;
  if (expiresAt !== undefined && expiresAt < 0) return malformed;
  record.begin(version, expiresAt).range(reader.data, cellsAt, end);
  const own = rowKey(table, record.view());
  const ownAt = keyAt + table.key.length;
  if (own.length > keyBytesMax || ownAt + own.length !== keyEnd || !reader.matches(ownAt, own)) return malformed;
  if (into.lastKey !== undefined && own <= into.lastKey) return 'is out of order';
  into.lastKey = own;
  const row = record.seal(table.seed, own);
  let bytes = row.countedBytes(into.accounting);
  table.rows = table.rows.put(own, record.writer.data, record.at, into.edit);
  table.rowBytes += bytes;
  table.digest.add(record.hash);
  into.digest.add(record.hash);
  moveExpiry(into, table, own, undefined, expiresAt);
  for (let i = 0; i < indexes.length; i++) {
    const index = indexes[i] as IndexState;
    if (!includes(index, own, version)) continue;
    const before = index.entryBytes;
    if (index.search) into.entries += addWords(into, table, index, own, row);
    const failure = index.search ? undefined : addEntryOf(into, table, index, own, row);
    if (failure !== undefined) return `conflicts with index "${index.name}": ${failure.message}`;
    bytes += index.entryBytes - before;
  }
  for (const projection of projections) {
    if (!includes(projection, own, version)) continue;
    if (typeof groupGrowth(projection, table, row) !== 'number')
      return `is too large for projection "${projection.name}"`;
    const before = projection.groupBytes;
    changeGroup(projection, table, row, 1, into.edit);
    bytes += projection.groupBytes - before;
  }
  if (isCopied(table, own)) {
    if (alteredViolation(table, own, row, { bytes: 0 }) ?? rekeyProblem(table, own, row))
      return 'does not fit the alteration of its table';
    bytes += changeCopies(into, table, own, row, 1);
    into.entries += 1;
  }
  into.entries += 1 + indexes.length + projections.length;
  if (tenant === undefined) return undefined;
  into.usedBytes += bytes;
  tenant.usedBytes += bytes;
  tenant.rows += 1;
  return undefined;
}

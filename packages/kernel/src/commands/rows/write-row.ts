import { assert } from '@kimberlite/base';
import type { KernelError, Row } from '@kimberlite/language';
import { groupOverheadBytes, overheads, rowBytesMax, textWorkMax } from '@kimberlite/language';
import type { SharedCells } from '@kimberlite/language/mutations';
import { Digest, type RowView, zeroDigest } from '@kimberlite/language/packed';
import { parseFields } from '@kimberlite/language/shapes';
import type { Draft } from '../../draft/draft.ts';
import { moveExpiry } from '../../draft/expiry.ts';
import { surcharge } from '../../draft/write-limits.ts';
import { moveInProjections, projectionsGrowth } from '../../indexes/projection.ts';
import { hasTextIndex, moveWords, removeWords, textWorkProblem, wordChanges } from '../../indexes/text-index.ts';
import { rowTooLarge } from '../../rejections/reject-row.ts';
import { tooMuchText } from '../../rejections/reject-search.ts';
import { recordAt, RowRecord } from '../../rows/row-record.ts';
import { noteChangedRow } from '../../schema/journal.ts';
import { changeCopies, isCopied } from '../../schema/rewrite.ts';
import type { TableState } from '../../state/state.ts';
import { constraintProblem, isConstrained } from './enforce.ts';
import { entryBytes, entryMoves, moveEntries, movesGrowth, movesProblem } from './entry-moves.ts';
import { recordChange } from './record-change.ts';
import { RowCells } from './row-cells.ts';

// Stores or removes one row, with all that follows from it. Everything is checked before anything changes. The table's
// rows change last, because that invalidates the old row's view.

type Failure = KernelError | undefined;

/** The shared buffer in which callers build a new row before they call `writeRow`. */
export const record = new RowRecord();
const newHash = new Digest();
const oldHash = new Digest();
const ownCells = new RowCells();

export const isError = (found: object): found is KernelError => 'code' in found;

/** A stored row and its key. */
export interface Existing {
  readonly key: string;
  readonly old: RowView;
}

/** Subtracts a stored row's hash from the digests of its table and of the state, and returns that hash. */
function subtractHash(draft: Draft, table: TableState, old: RowView): Digest {
  oldHash.read(old.memory.data, old.to);
  table.digest.subtract(oldHash);
  draft.digest.subtract(oldHash);
  return oldHash;
}

/** Updates the copies that an alteration is building. */
function moveCopies(draft: Draft, own: TableState, key: string, old: RowView | null, row: RowView | null): void {
  const removedBytes = old === null ? 0 : -changeCopies(draft, own, key, old, -1);
  const addedBytes = row === null ? 0 : changeCopies(draft, own, key, row, 1);
  draft.count(own.tenantId, addedBytes - removedBytes);
  draft.counters.changedBytes += Math.max(addedBytes, removedBytes);
}

const growthOf = ({ accounting }: Draft, row: RowView, old: RowView | null): number =>
  row.countedBytes(accounting) - (old === null ? 0 : old.countedBytes(accounting));

/** Checks and stores the row in `record`, in place of `old`. `isExempt` skips the quotas and the budget. */
export function writeRow(draft: Draft, table: TableState, key: string, old: RowView | null, isExempt = false): Failure {
  const row = record.seal(table.seed, key);
  const moves = entryMoves(draft, table, key, old, row);
  const refused = moves.length > 0 ? movesProblem(draft, table, key, old, row, moves) : undefined;
  if (refused !== undefined) return refused;
  const sizeBytes = row.countedBytes(1) - overheads[1].rowBytes;
  if (sizeBytes > rowBytesMax) return rowTooLarge(table, 'row', sizeBytes, rowBytesMax);
  const broken = isConstrained(table) ? constraintProblem(draft, table, key, row, old) : undefined;
  if (broken !== undefined) return broken;
  const tooMany = old === null && !isExempt ? draft.rowsProblem(table.tenantId) : undefined;
  if (tooMany !== undefined) return tooMany;
  const groupsGrowth = table.projections.length > 0 ? projectionsGrowth(draft, table, key, row) : 0;
  if (typeof groupsGrowth !== 'number') return groupsGrowth;
  const growth = growthOf(draft, row, old) + movesGrowth(draft, key, moves);
  const hasText = hasTextIndex(draft, table);
  const tooCostly = hasText && !isExempt ? textWorkProblem(draft, table) : undefined;
  if (tooCostly !== undefined) return tooCostly;
  const words = hasText ? wordChanges(draft, table, key, old, row, isExempt ? undefined : textWorkMax) : null;
  if (words !== null) surcharge(draft, words.work);
  if (words !== null && !isExempt && words.work > textWorkMax) return tooMuchText(table);
  const full = isExempt
    ? undefined
    : draft.growthProblem(table.tenantId, growth + groupsGrowth + (words?.growthBytes ?? 0));
  if (full !== undefined) return full;
  const kept = draft.context.mutationWriter?.put(table.name, key, row, old, moves, words);
  storeRow(draft, table, key, kept ?? row, old, moves, words);
  return undefined;
}

/** Stores a sealed row, without any check. */
export function storeRow(
  draft: Draft,
  table: TableState,
  key: string,
  row: RowView,
  old: RowView | null,
  moves = entryMoves(draft, table, key, old, row),
  words = wordChanges(draft, table, key, old, row),
  shared?: SharedCells,
): void {
  const rowGrowth = growthOf(draft, row, old);
  const growth = rowGrowth + movesGrowth(draft, key, moves);
  const own = draft.ownTable(table);
  own.rowBytes += rowGrowth;
  draft.counters.changedBytes += row.countedBytes(draft.accounting) + own.projections.length * groupOverheadBytes;
  const beforeHash = old === null ? zeroDigest : subtractHash(draft, own, old);
  const afterHash = newHash.read(row.memory.data, row.to);
  own.digest.add(afterHash);
  draft.digest.add(afterHash);
  if (moves.length > 0) moveEntries(draft, key, old, moves);
  if (words !== null) moveWords(draft, own, words);
  if (moveExpiry(draft, own, key, old?.expiresAt, row.expiresAt)) draft.context.timerMoved = true;
  draft.count(own.tenantId, growth, old === null ? 1 : 0);
  if (own.projections.length > 0) moveInProjections(draft, own, key, old, row);
  if (isCopied(own, key)) moveCopies(draft, own, key, old, row);
  const change = { key, before: old, after: row, beforeHash, afterHash, keyed: row, shared };
  const difference = recordChange(draft, own, change, words?.work);
  own.rows = own.rows.put(key, row.memory.data, recordAt(row), draft.edit, old === null, difference);
}

/** Returns the work in text indexes, which the caller must count. */
export function removeRow(draft: Draft, table: TableState, key: string, old: RowView): number {
  draft.context.mutationWriter?.remove(table.name, key, old);
  const own = draft.ownTable(table);
  const moves = entryMoves(draft, own, key, old, null);
  const rowBytes = old.countedBytes(draft.accounting);
  own.rowBytes -= rowBytes;
  draft.counters.changedBytes += entryBytes(draft, key) + own.projections.length * groupOverheadBytes;
  const beforeHash = subtractHash(draft, own, old);
  moveEntries(draft, key, old, moves);
  const work = removeWords(draft, own, key, old);
  if (moveExpiry(draft, own, key, old.expiresAt, undefined)) draft.context.timerMoved = true;
  draft.count(own.tenantId, movesGrowth(draft, key, moves) - rowBytes, -1);
  if (own.projections.length > 0) moveInProjections(draft, own, key, old, null);
  if (isCopied(own, key)) moveCopies(draft, own, key, old, null);
  recordChange(
    draft,
    own,
    { key, before: old, after: null, beforeHash, afterHash: zeroDigest, keyed: old, shared: undefined },
    work,
  );
  own.rows = own.rows.delete(key, draft.edit);
  assert(own.rowBytes >= 0, 'a table never has negative bytes');
  assert(own.rows.size > 0 || own.rowBytes === 0, 'an empty table has no bytes');
  return work;
}

/** Updates a row for the kernel itself, even if the tenant or the cluster is full. */
export function setColumns(
  draft: Draft,
  table: TableState,
  { key, old }: Existing,
  set: Row,
  expiresAt: number | undefined,
): Failure {
  const invalid = ownCells.fillSet(table, parseFields(table.name, set));
  ownCells.write(record.begin(draft.position, expiresAt), table, old);
  return invalid ?? writeRow(draft, table, key, old, true);
}

/** Adds a row for the kernel itself, even if the tenant or the cluster is full. */
export function addInternalRow(draft: Draft, table: TableState, key: string, row: Row): void {
  const invalid = ownCells.fillRow(table, parseFields(table.name, row), draft);
  ownCells.write(record.begin(draft.position, undefined), table, null);
  const failure = invalid ?? writeRow(draft, table, key, null, true);
  assert(failure === undefined, 'an internal row fits its table');
}

/**
 * Changes when an expiring row is due. This does not count as a write: the row keeps its version and size, and nothing
 * can reject the change.
 */
export function postponeExpiry(draft: Draft, table: TableState, key: string, expiresAt: number): void {
  draft.context.mutationWriter?.abandon();
  const own = draft.ownTable(table);
  const old = own.rows.get(key);
  assert(old?.expiresAt !== undefined, 'a postponed row expires');
  record.begin(old.version, expiresAt).range(old.memory.data, old.cellsAt, old.to);
  const row = record.seal(own.seed, key);
  draft.counters.changedBytes += row.countedBytes(draft.accounting);
  subtractHash(draft, own, old);
  own.digest.add(record.hash);
  draft.digest.add(record.hash);
  if (moveExpiry(draft, own, key, old.expiresAt, expiresAt)) draft.context.timerMoved = true;
  if (isCopied(own, key)) moveCopies(draft, own, key, old, row);
  noteChangedRow(draft, own, key);
  own.rows = own.rows.put(key, record.writer.data, record.at, draft.edit);
}

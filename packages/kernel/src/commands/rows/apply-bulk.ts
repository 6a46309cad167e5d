import { assert } from '@kimberlite/base';
import {
  bulkBytesMax,
  type BulkCommand,
  bulkRowsMax,
  bulkWork,
  bulkWorkMax,
  type Cell,
  type Column,
  type DeleteWhere,
  type InsertMany,
  type KernelError,
  type Row,
  type UpdateWhere,
} from '@kimberlite/language';
import { within } from '@kimberlite/language/commands';
import { keyPart, type PackedFields } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { isCommandSpent, rowsWork, spend, spentNow, surcharge, workProblem } from '../../draft/write-limits.ts';
import { hasTextIndex } from '../../indexes/text-index.ts';
import { insertTooLarge } from '../../rejections/reject-write.ts';
import { keyNames } from '../../rows/columns.ts';
import type { TableState } from '../../state/state.ts';
import { assignments, deleteRow, insertRow, updateRow } from './apply-row.ts';
import { assignCells, assignedColumns } from './assigned-columns.ts';
import { Cascade } from './cascade.ts';
import { hasCostlyChecks } from './enforce.ts';
import { lacksId } from './generated-columns.ts';
import { type ReturnedRows, returnedRows } from './returning.ts';
import { searchNow } from './search-ahead.ts';
import { isError } from './write-row.ts';

// InsertMany, UpdateWhere and DeleteWhere. They can be rejected after they have written rows, so they run under a
// savepoint.

type Failure = KernelError | undefined;

/**
 * A command for at most this many rows, such as claiming a job, counts as small. It may still run when the op has too
 * little work left for larger ones (see `workProblem`).
 */
const smallRowsMax = 100;

/**
 * Counts the rows that a search examined. From protocol version 3, costly conditions and abandoned routes count as
 * well.
 */
export function spendOnSearch(draft: Draft, examined: number, work: number): void {
  spend(draft, examined);
  if (draft.rules.hasFairShares && work > examined) surcharge(draft, work - examined);
}

function insertMany(draft: Draft, table: TableState, command: InsertMany<PackedFields>): Failure {
  assert(table.edit === draft.edit, 'rows are inserted into a table that the draft owns');
  const { rows } = command;
  const generatesIds = rows.some((row) => lacksId(table, row));
  const returned = returnedRows(table, command.returning ?? (generatesIds ? keyNames(table) : undefined));
  if (returned !== null && isError(returned)) return returned;
  const bytesBefore = table.rowBytes;
  let failure: Failure;
  let count = 0;
  for (; count < rows.length && failure === undefined; count++) {
    const { deferredCount } = draft;
    failure = insertRow(draft, table, rows[count] as PackedFields, command, returned);
    draft.attributeDeferred(deferredCount, 'rows', count);
    if (failure !== undefined) failure = within(`rows[${count}]`, failure);
    else if (table.rowBytes - bytesBefore > bulkBytesMax) failure = insertTooLarge(bulkBytesMax);
  }
  spend(draft, rowsWork(table, count, table.rowBytes - bytesBefore));
  if (failure === undefined) draft.context.result = returned === null ? { count } : { count, rows: returned.rows };
  return failure;
}

export function foundKey({ keyPlaces, columns }: TableState, row: Row): string {
  let key = '';
  for (const place of keyPlaces) {
    const { name, type } = columns[place] as Column;
    key += keyPart(type, false, row[name] as Cell);
  }
  return key;
}

/** All rows are found before the first is changed, so a change cannot make a row match twice. */
function changeMatches(draft: Draft, found: TableState, command: UpdateWhere<PackedFields> | DeleteWhere): Failure {
  const table = draft.ownTable(found);
  const invalid = command.type === 'UpdateWhere' ? assignments.check(table, command) : undefined;
  if (invalid !== undefined) return invalid;
  const returned = returnedRows(table, command.returning);
  if (returned !== null && isError(returned)) return returned;
  const assigned =
    command.type === 'UpdateWhere' ? command.assign && assignedColumns(draft, table, command) : undefined;
  if (assigned?.ok === false) return assigned.error;
  const { matches, costs } = searchNow(draft, found, command);
  for (const { examined, work } of costs) spendOnSearch(draft, examined, work);
  if (!matches.ok) return matches.error;
  const { keys, isCut } = matches.value;
  const countMax = Math.min(keys.length, command.limit ?? bulkRowsMax);
  const cascade = command.type === 'DeleteWhere' && table.referrers.length > 0 ? new Cascade(draft) : null;
  let failure: Failure;
  let count = 0;
  let bytes = 0;
  let next = 0;
  const surchargeEnd = hasTextIndex(draft, table) ? spentNow(draft).commandSurcharge + 2 * bulkWorkMax : null;
  for (; next < countMax && bytes <= bulkBytesMax && cascade?.isFull !== true; next++) {
    if (count > 0 && hasCostlyChecks(table) && isCommandSpent(draft)) break;
    if (surchargeEnd !== null && spentNow(draft).commandSurcharge > surchargeEnd) break;
    const key = foundKey(table, keys[next] as Row);
    const old = table.rows.get(key);
    // The cascade from an earlier row may already have deleted this one.
    if (old === undefined && cascade !== null) continue;
    assert(old !== undefined, 'a row that the query found exists');
    const oldBytes = old.countedBytes(draft.accounting);
    const otherBytes = table.rowBytes - oldBytes;
    failure = assigned && assignCells(table, assigned.value, keys[next] as Row, assignments.cells);
    if (command.type === 'UpdateWhere') failure ??= updateRow(draft, table, { key, old }, command, returned);
    else failure = deleteRow(draft, table, { key, old }, returned, cascade);
    if (failure !== undefined) break;
    count++;
    bytes += oldBytes + Math.max(0, table.rowBytes - otherBytes);
  }
  spend(draft, rowsWork(table, count, bytes));
  if (failure !== undefined && !endsEarly(returned, count)) return failure;
  const more = isCut || next < keys.length;
  draft.context.result = returned === null ? { count, more } : { count, more, rows: returned.rows };
  return undefined;
}

/**
 * Whether the command should stop and succeed because the next row does not fit into the reply. It does so only if it
 * has already changed a row; the client's next command handles the rest.
 */
const endsEarly = (returned: ReturnedRows | null, count: number): boolean => returned?.isFull === true && count > 0;

/** After a rejection, the caller must roll back the draft. */
export function applyBulkCommand(draft: Draft, command: BulkCommand<PackedFields>): Failure {
  assert(draft.canUndoWrites, 'a write of several rows can be undone');
  const found = draft.table(command.tenantId, command.table);
  if (found === undefined) return draft.missingTable(command.tenantId, command.table);
  const rows = command.type === 'InsertMany' ? command.rows.length : (command.limit ?? bulkRowsMax);
  const problem = workProblem(draft, rows <= smallRowsMax ? 'small' : 'large');
  if (problem !== undefined) return problem;
  spend(draft, bulkWork.command);
  if (command.type !== 'InsertMany') return changeMatches(draft, found, command);
  // Get the draft's own copy of the table first, so that the object stays current while the rows are written.
  return insertMany(draft, draft.ownTable(found), command);
}

import { assert, sessionTokenMsMax } from '@kimberlite/base';
import { type KernelError, revocationGraceUs, type SignOut } from '@kimberlite/language';
import { parseFields } from '@kimberlite/language/shapes';
import type { Draft } from '../../draft/draft.ts';
import { rowsWork, spend, workProblem } from '../../draft/write-limits.ts';
import { tenantNotFound } from '../../rejections/reject-schema.ts';
import { signOutColumns, signOutsTable } from '../../rows/internal-tables.ts';
import { type SignOutCells, signOutKey } from '../../state/sign-outs.ts';
import { RowCells } from '../rows/row-cells.ts';
import { record, writeRow } from '../rows/write-row.ts';
import { addTable } from '../schema/apply-schema.ts';

export interface SignOutRow {
  readonly tenantId: number;
  readonly cells: SignOutCells;
  /** When the row expires, in microseconds since 1970, or Infinity if it never does. */
  readonly expiresAt: number;
}

const rowCells = new RowCells();

const tableOf = (draft: Draft, tenantId: number, isExempt: boolean): ReturnType<typeof addTable> =>
  draft.table(tenantId, signOutsTable) ??
  addTable(draft, { tenantId, name: signOutsTable, columns: signOutColumns, keyPlaces: [0, 1] }, isExempt);

/**
 * Lets a transaction that has deleted rows, such as sessions, use their space for a sign-out and its later writes, even
 * beyond a quota. A full tenant can thus revoke tokens without growing. The only extra space allowed is for creating
 * the `$signOuts` table, which happens once.
 */
function useFreedSpace(draft: Draft, tenantId: number): void {
  const { usedBytes } = draft;
  tableOf(draft, tenantId, true);
  draft.reuseFreed(draft.usedBytes - usedBytes);
}

/** Repeating a revocation lowers neither its time nor its expiry. `isExempt` skips the quotas and the budget. */
export function putSignOut(draft: Draft, given: SignOutRow, isExempt = false): KernelError | undefined {
  const { tenantId } = given;
  const [kind, name, givenAt] = given.cells;
  const table = tableOf(draft, tenantId, isExempt);
  if ('code' in table) return table;
  spend(draft, rowsWork(table, 1, name.length));
  const key = signOutKey(kind, name);
  const old = table.rows.get(key) ?? null;
  const at = Math.max(givenAt, old === null ? 0 : (old.cells as SignOutCells)[2]);
  const expiresAt = Math.max(given.expiresAt, old === null ? 0 : (old.expiresAt ?? Infinity));
  const invalid = rowCells.fillRow(table, parseFields(signOutsTable, { kind, name, at }), draft);
  rowCells.write(record.begin(draft.position, Number.isSafeInteger(expiresAt) ? expiresAt : undefined), table, null);
  return invalid ?? writeRow(draft, table, key, old, isExempt);
}

/** After a rejection, the caller must roll back the draft. */
export function applySignOut(draft: Draft, command: SignOut): KernelError | undefined {
  assert(draft.canUndoWrites, 'a sign-out can be undone');
  const { tenantId, subject, sessions = [], at = draft.timestamp } = command;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  if (draft.rules.signsOutWhenFull && draft.hasFreed) useFreedSpace(draft, tenantId);
  const { ttlMs = subject === undefined ? sessionTokenMsMax : Infinity } = command;
  // Keep the sign-out for a grace period, because tokens expire by the wall clock and log time can be ahead of it.
  const expiresAt = Math.max(at, draft.timestamp) + ttlMs * 1000 + revocationGraceUs;
  if (subject !== undefined) return putSignOut(draft, { tenantId, cells: ['subject', subject, at], expiresAt });
  let problem = sessions.length > 1 ? workProblem(draft) : undefined;
  for (const session of sessions)
    problem ??= putSignOut(draft, { tenantId, cells: ['session', session, at], expiresAt });
  return problem;
}

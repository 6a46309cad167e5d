import { type KernelError, moveTableBytesMax, tablesPerTenantMax } from '@kimberlite/language';
import { intKey, intOfKey } from '@kimberlite/language/packed';
import type { Draft } from '../draft/draft.ts';
import { foreignCursor } from '../rejections/reject-copy.ts';
import type { OutcomeView } from '../state/outcome-record.ts';
import type { TableState } from '../state/state.ts';
import { forkBranch } from '../storage/collections/ordered-map.ts';
import { removeClusterRow } from './cluster-tables.ts';
import { dropMoveTables, ownMoveTable, putMoveRow } from './move-tables.ts';
import { parseCursor } from './part-cursor.ts';

// While a tenant is moving to another cluster, the source tracks what must be copied again. `$journal` lists the key of
// each changed row under a sequence number; its first entry only marks how far it has been trimmed. `$redefined` has a
// row for each table whose definition has changed, and that row's version is the position of the change.

/** The most journal entries that one command deletes individually. */
const trimmedEntriesMax = 4_096;
/**
 * The most table names in `$redefined`, including those of dropped tables. The limit is needed because reading each
 * part of a tenant's copy scans them all.
 */
export const redefinedTablesMax = 4_096;
/** The most tables in a tenant's copy, which may still include tables that the source has dropped. */
export const copiedTablesMax = tablesPerTenantMax + redefinedTablesMax;

export const lastSequence = ({ rows }: TableState): number => intOfKey(rows.descend().key ?? intKey(0));

/** The sequence number at which the journal begins. No later entry is missing. */
export const firstSequence = (journal: TableState): number => lastSequence(journal) - journal.rows.size + 1;

export function beginJournal(draft: Draft, tenantId: number, sequence = 0): void {
  dropMoveTables(draft, tenantId, ['$journal']);
  putMoveRow(draft, ownMoveTable(draft, '$journal', tenantId), sequence, '', '');
}

/**
 * Restarts a journal that has grown too large. Every cursor then lies before its start, so the tables are copied again.
 */
function overflow(draft: Draft, tenantId: number): void {
  dropMoveTables(draft, tenantId, ['$redefined']);
  beginJournal(draft, tenantId, lastSequence(ownMoveTable(draft, '$journal', tenantId)) + 1);
}

/**
 * Whether writes must be noted for the copy of a tenant that is moving away. A fork's writes are not, because they are
 * noted when the log applies them.
 */
const keepsJournal = (draft: Draft, tenantId: number): boolean =>
  draft.tenant(tenantId)?.move?.phase === 'leaving' && draft.edit.branch !== forkBranch;

/**
 * Records a changed row in the journal, if its tenant is moving away. `textWork` is the write's work in text indexes,
 * which estimates the target cluster's work to store the row.
 */
export function noteChangedRow(
  draft: Draft,
  { tenantId, name }: Pick<TableState, 'tenantId' | 'name'>,
  key: string,
  textWork = 0,
): void {
  if (!keepsJournal(draft, tenantId)) return;
  const journal = ownMoveTable(draft, '$journal', tenantId);
  putMoveRow(draft, journal, lastSequence(journal) + 1, name, key, textWork);
  if (journal.rowBytes > moveTableBytesMax) overflow(draft, tenantId);
}

/**
 * The table name of a journal entry that records an evicted idempotency outcome. In place of a row key, such an entry
 * holds the outcome's position and idempotency key.
 */
export const evictedOutcomes = '$evicted';

/**
 * Records in a move's journal that an outcome was evicted. Call it if older outcomes may remain. Evictions in order of
 * age need no record, because they follow from the window's oldest outcome.
 */
export function noteEvictedOutcome(draft: Draft, tenantId: number, outcome: OutcomeView): void {
  if (keepsJournal(draft, tenantId))
    noteChangedRow(draft, { tenantId, name: evictedOutcomes }, outcome.positionKey + outcome.idKey);
}

/** Call it when a table is altered or dropped, and when an index or projection of it is created, built or dropped. */
export function noteRedefined(draft: Draft, tenantId: number, table: string): void {
  if (!keepsJournal(draft, tenantId)) return;
  const redefined = ownMoveTable(draft, '$redefined', tenantId);
  putMoveRow(draft, redefined, 0, table, '');
  if (redefined.rows.size > redefinedTablesMax) overflow(draft, tenantId);
}

/** Removes entries of a leaving tenant that a copy at this cursor no longer needs. */
export function trimJournal(draft: Draft, tenantId: number, text: string): KernelError | undefined {
  const cursor = parseCursor(text);
  if (cursor === undefined || cursor.since !== draft.tenant(tenantId)?.move?.since) return foreignCursor(tenantId);
  const journal = ownMoveTable(draft, '$journal', tenantId);
  const [first, last] = [firstSequence(journal), lastSequence(journal)];
  if (cursor.sequence > last) return foreignCursor(tenantId);
  if (cursor.sequence === last) return void beginJournal(draft, tenantId, last);
  const end = Math.min(cursor.sequence, first + trimmedEntriesMax);
  for (let sequence = first; sequence < end; sequence++) removeClusterRow(draft, journal, intKey(sequence));
  return undefined;
}

import type { LoggedMutation, MutationChanges } from '@kimberlite/language/commands';
import { MutationReader, checkOf, entryKinds, messagesTable } from '@kimberlite/language/mutations';
import { Digest, isSameHash, type RowView } from '@kimberlite/language/packed';
import { messageSeed, storeMessage } from '../commands/rows/apply-message.ts';
import { noteId } from '../commands/rows/generated-columns.ts';
import { setUuidCount } from '../commands/rows/generated-uuids.ts';
import { record, removeRow, storeRow } from '../commands/rows/write-row.ts';
import type { Draft } from '../draft/draft.ts';
import { effectiveBudgetBytes, type TableState } from '../state/state.ts';
import { oldCheck, type SealedChange } from './sealed-run.ts';
import { tenantDigest } from './tenant-digest.ts';

/**
 * The guard of a logged mutation: whether the tenant is exactly as it was when the primary ran the mutation. It
 * compares the tenant's digest. A mutation without a digest ran directly after the previous one, on the same fork, so
 * it is current if that one ended here as it did there.
 */
export function isCurrent(draft: Draft, tenantId: number, { position, digest }: LoggedMutation): boolean {
  if (position !== draft.position) return false;
  return digest === null ? draft.lastRunPosition === position - 1 : isSameHash(digest, tenantDigest(draft, tenantId));
}

/**
 * Whether a mutation has grown the state beyond the cluster's budget. `isCurrent` cannot rule that out, because other
 * tenants use the budget too.
 */
export const outgrowsBudget = (draft: Draft, bytesBefore: number): boolean =>
  draft.usedBytes > bytesBefore && draft.usedBytes > effectiveBudgetBytes(draft);

type Entry = Pick<
  MutationReader,
  'kind' | 'keyAt' | 'value' | 'head' | 'tail' | 'expiresAt' | 'memory' | 'bytesAt' | 'at'
>;

/** Builds the entry's row in `record`. Null if it is not the row that the run wrote. */
function buildRow(draft: Draft, entry: Entry, key: string, seed: Digest, old: RowView | null): RowView | null {
  const { head, tail } = entry;
  if (head + tail > (old === null ? 0 : old.to - old.cellsAt)) return null;
  const writer = record.begin(draft.position, entry.expiresAt);
  if (old !== null) writer.range(old.memory.data, old.cellsAt, old.cellsAt + head);
  writer.range(entry.memory.data, entry.bytesAt, entry.at);
  if (old !== null) writer.range(old.memory.data, old.to - tail, old.to);
  const row = record.seal(seed, key, entry.memory.data, entry.keyAt);
  return checkOf(row) === entry.value ? row : null;
}

export function storeInTable(draft: Draft, table: TableState, entry: Entry, key: string): boolean {
  const { kind, value } = entry;
  if (kind === entryKinds.counter) {
    noteId(draft, table, value);
    return true;
  }
  const old = table.rows.get(key) ?? null;
  if (kind === entryKinds.remove) {
    if (old === null || checkOf(old) !== value) return false;
    removeRow(draft, table, key, old);
    return true;
  }
  const row = buildRow(draft, entry, key, table.seed, old);
  if (row !== null) storeRow(draft, table, key, row, old, undefined, undefined, entry);
  return row !== null;
}

function storeOutsideTables(draft: Draft, tenantId: number, entry: MutationReader): boolean {
  if (entry.kind === entryKinds.counter && entry.table === '') {
    setUuidCount(draft, tenantId, entry.value);
    return true;
  }
  const isMessage = entry.kind === entryKinds.put && entry.table === messagesTable;
  const row = isMessage ? buildRow(draft, entry, entry.readKey(), messageSeed(tenantId), null) : null;
  if (row !== null) storeMessage(draft, tenantId, row, record.hash);
  return row !== null;
}

function ownTable(draft: Draft, tenantId: number, name: string): TableState | undefined {
  const found = draft.table(tenantId, name);
  return found && draft.ownTable(found);
}

/**
 * Stores the changes of a run that `isCurrent`. If they do not fit, returns false, and the caller must roll back the
 * draft.
 */
export function storeChanges(draft: Draft, tenantId: number, { memory, from, to }: MutationChanges): boolean {
  const { usedBytes } = draft;
  const tables: (TableState | undefined)[] = [];
  const entry = new MutationReader(memory, from, to);
  while (entry.next()) {
    if (entry.tableIndex === tables.length) tables.push(ownTable(draft, tenantId, entry.table));
    const table = tables[entry.tableIndex];
    const fits =
      table === undefined
        ? storeOutsideTables(draft, tenantId, entry)
        : storeInTable(draft, table, entry, entry.readKey());
    if (!fits) return false;
  }
  return !entry.failed && !outgrowsBudget(draft, usedBytes);
}

function storeSealedRow(draft: Draft, table: TableState, change: SealedChange): boolean {
  const { key, value, row, moves, words } = change;
  table.rows.newestTree.returnTo(change);
  const old = table.rows.get(key) ?? null;
  if (oldCheck(old) !== value) return false;
  if (words !== null) draft.context.onTextWork?.(words.work);
  if (row === null) removeRow(draft, table, key, old as RowView);
  else storeRow(draft, table, key, row, old, moves, words, change);
  return true;
}

/** Has the same effect as `storeChanges`, but reuses the rows that the primary built when it ran the mutation. */
export function storeSealed(draft: Draft, tenantId: number, changes: readonly SealedChange[]): boolean {
  const { usedBytes } = draft;
  const tables: (TableState | undefined)[] = [];
  for (const change of changes) {
    if (change.tableIndex === tables.length) tables.push(ownTable(draft, tenantId, change.table));
    const table = tables[change.tableIndex];
    const { kind, value, row } = change;
    if (table !== undefined) {
      if (kind === entryKinds.counter) noteId(draft, table, value);
      else if (!storeSealedRow(draft, table, change)) return false;
    } else if (change.table === '') setUuidCount(draft, tenantId, value);
    else if (change.table !== messagesTable || row === null) return false;
    else storeMessage(draft, tenantId, row, new Digest().read(row.memory.data, row.to));
  }
  return !outgrowsBudget(draft, usedBytes);
}

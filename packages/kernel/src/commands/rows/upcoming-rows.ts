import type { Parsed, TransactionPart } from '@kimberlite/language';
import type { PackedFields } from '@kimberlite/language/packed';
import type { UpcomingRow } from '../../draft/bookkeeping.ts';
import type { Draft } from '../../draft/draft.ts';
import type { TableState } from '../../state/state.ts';
import { exactKey } from './row-cells.ts';

// Looking up a row takes several CPU cache misses, each waiting for the last. A request's commands name their keys
// before any of them runs, so this module looks up many rows together, which lets the misses overlap. Each command then
// reuses the encoded key and the page found here. This affects only speed, never an outcome.

/** The most rows to prefetch together. Many more would leave the processor's first cache before their use. */
const rowsMax = 32;
/** With fewer commands, too few cache misses overlap to pay for the extra pass. */
const commandsMin = 4;

function addRow(draft: Draft, rows: UpcomingRow[], command: Parsed | TransactionPart<PackedFields>): void {
  if (command.type !== 'Increment' && command.type !== 'Update' && command.type !== 'Delete') return;
  const table = rows.length < rowsMax ? draft.table(command.tenantId, command.table) : undefined;
  const key = table && exactKey(table, command.key);
  if (table === undefined || key === undefined) return;
  const { columns, keyPlaces } = table;
  const page = table.rows.newestTree.pages.floor(key);
  rows.push({ key, page: page.isGap ? null : page, slot: -1, fields: command.key, columns, keyPlaces });
}

/** Prefetches for the commands that start at `from`, and returns the index of the first that it has left out. */
export function prefetchRows(draft: Draft, commands: readonly Parsed[], from: number): number {
  if (commands.length - from < commandsMin) return commands.length;
  const rows: UpcomingRow[] = [];
  let next = from;
  while (next < commands.length && rows.length < rowsMax) {
    const command = commands[next++] as Parsed;
    if (command.type !== 'Transaction') addRow(draft, rows, command);
    else
      for (let i = 0; i < command.commands.length; i++)
        addRow(draft, rows, command.commands[i] as TransactionPart<PackedFields>);
  }
  for (const { page } of rows) page?.prefetchBlock();
  for (const { page, key } of rows) page?.prefetchRecord(key);
  draft.context.upcomingRows = rows;
  draft.context.upcomingAt = 0;
  return next;
}

/** The key of these fields if their row was prefetched. The table's next search for it starts at that place. */
export function takeUpcomingKey({ context }: Draft, table: TableState, fields: PackedFields): string | undefined {
  const rows = context.upcomingRows;
  // Search forward, to skip the rows of earlier commands that were rejected or replayed and so never took theirs.
  for (let i = context.upcomingAt; rows !== null && i < rows.length; i++) {
    const row = rows[i] as UpcomingRow;
    if (row.fields !== fields) continue;
    context.upcomingAt = i + 1;
    // An earlier command may have altered or replaced the table.
    if (row.columns !== table.columns || row.keyPlaces !== table.keyPlaces) return undefined;
    table.rows.newestTree.returnTo(row);
    return row.key;
  }
  return undefined;
}

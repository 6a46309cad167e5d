import type { CommandInput } from '@kimberlite/client';

// An index that protocol version 5 builds in sorted runs. Do not change it.

export const indexed = { tenantId: 1, table: 'long' } as const;
/** The first 4 MiB of entries go into the index itself, and each further 4 MiB into a run. */
export const indexedRows = 16_000;
/** Makes an entry about 1 kB. As the default of an added column, it takes no space in the rows. */
export const padding = 'x'.repeat(980);
/** A permutation of the ids, so that the runs interleave. */
export const rankOf = (id: number): number => (id * 7919) % indexedRows;

const rowsPerCommand = 4000;

/** Each command needs a request of its own. The last one starts the build. */
export const indexBuild: readonly CommandInput[] = [
  { type: 'SetRetention', tenantId: indexed.tenantId, retainBytes: 0 },
  { type: 'CreateTable', ...indexed, columns: { id: 'int', rank: 'int' }, primaryKey: ['id'] },
  ...Array.from({ length: indexedRows / rowsPerCommand }, (_, part): CommandInput => {
    const ids = Array.from({ length: rowsPerCommand }, (_, i) => part * rowsPerCommand + i);
    return { type: 'InsertMany', ...indexed, rows: ids.map((id) => ({ id, rank: rankOf(id) })) };
  }),
  { type: 'AlterTable', ...indexed, add: { padding: { type: 'text', default: padding } } },
  { type: 'CreateIndex', ...indexed, index: 'by_rank', columns: ['padding', 'rank'], unique: true },
];

export const indexProgress = { tenantId: indexed.tenantId, table: '$indexes', select: ['state', 'entries'] } as const;

import { Digest, tenantKey } from '@kimberlite/language/packed';
import type { Draft } from '../draft/draft.ts';
import { digestEntity, part } from '../rows/entry-hash.ts';
import { RowRecord } from '../rows/row-record.ts';
import { tablePlain } from '../state/entry-digest.ts';
import type { KernelState, TableState } from '../state/state.ts';

// The cluster's own tables, for tenant moves and deployed releases, are stored under tenant id 0. Their rows have no
// history, and are outside the budget.

const record = new RowRecord();
const hash = new Digest();

/** The bytes of the rows in the cluster's own tables, which take disk space. */
export function clusterTableBytes({ tables }: Pick<KernelState, 'tables'>): number {
  const prefix = tenantKey(0);
  let bytes = 0;
  for (const at = tables.ascend(prefix); at.key?.startsWith(prefix) === true; at.next()) bytes += at.value.rowBytes;
  return bytes;
}

/** Adds a new table, which this draft may then change. */
export function addClusterTable(draft: Draft, table: TableState): TableState {
  table.edit = draft.edit;
  draft.tables = draft.tables.set(table.key, table, draft.edit);
  draft.count(0, digestEntity(hash, part.table, table.key, tablePlain(table)));
  draft.digest.add(hash);
  return table;
}

/** Adds or replaces a row. */
export function putClusterRow(
  draft: Draft,
  own: TableState,
  key: string,
  writeCells: (writer: ReturnType<RowRecord['begin']>) => void,
): void {
  removeClusterRow(draft, own, key);
  const writer = record.begin(draft.position, undefined);
  writeCells(writer);
  const bytes = record.seal(own.seed, key).countedBytes(draft.accounting);
  own.rowBytes += bytes;
  draft.counters.changedBytes += bytes;
  own.digest.add(record.hash);
  draft.digest.add(record.hash);
  own.rows = own.rows.put(key, writer.data, record.at, draft.edit);
}

export function removeClusterRow(draft: Draft, own: TableState, key: string): void {
  const row = own.rows.get(key);
  if (row === undefined) return;
  own.rowBytes -= row.countedBytes(draft.accounting);
  own.digest.subtract(hash.read(row.memory.data, row.to));
  draft.digest.subtract(hash);
  own.rows = own.rows.delete(key, draft.edit);
}

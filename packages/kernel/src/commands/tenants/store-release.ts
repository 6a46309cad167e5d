import { type KernelError, releasesBytesMax, type StoreRelease } from '@kimberlite/language';
import type { Draft } from '../../draft/draft.ts';
import { releasesTooLarge } from '../../rejections/reject-quota.ts';
import { preconditionFailed } from '../../rejections/reject-row.ts';
import { addClusterTable, putClusterRow, removeClusterRow } from '../../schema/cluster-tables.ts';
import { findReleaseRows, releaseRowKey, releaseRows } from '../../schema/release-rows.ts';

/**
 * Writes rows of `$releases`, whose content the kernel does not interpret, provided that the row `head` has the version
 * `ifHead`. Each deploy first writes `head`, so the remaining writes of an earlier deploy are rejected.
 */
export function applyStoreRelease(draft: Draft, { ifHead, put, remove }: StoreRelease): KernelError | undefined {
  const table = releaseRows(draft);
  const version = table.rows.get(releaseRowKey('head'))?.version ?? 0;
  if (version !== ifHead) return preconditionFailed(table, { name: 'head' }, ifHead, version);
  if (table.rowBytes >= releasesBytesMax && put.some(({ name }) => name !== 'head'))
    return releasesTooLarge(releasesBytesMax);
  const own = findReleaseRows(draft) === undefined ? addClusterTable(draft, table) : draft.ownTable(table);
  for (const name of remove) removeClusterRow(draft, own, releaseRowKey(name));
  for (const { name, data } of put) {
    putClusterRow(draft, own, releaseRowKey(name), (writer) => {
      writer.cell(name);
      writer.cell(data);
    });
  }
  return undefined;
}

import { assert } from '@kimberlite/base';
import { overheads } from '@kimberlite/language';
import type { Draft } from '../draft/draft.ts';

/** Recounts the state by the rules of protocol version 2. It costs one step per table and index, not per row. */
export function upgradeAccounting(draft: Draft): void {
  assert(draft.accounting === 1, 'a state is recounted once');
  const perRow = overheads[2].rowBytes - overheads[1].rowBytes;
  const perEntry = overheads[2].entryBytes - overheads[1].entryBytes;
  for (const at = draft.tables.ascend(); at.key !== undefined; at.next()) {
    const { rows, expiries, tenantId } = at.value;
    if (rows.size === 0) continue;
    const bytes = rows.size * perRow + expiries.size * perEntry;
    draft.ownTable(at.value).rowBytes += bytes;
    draft.count(tenantId, bytes);
  }
  for (const at = draft.indexes.ascend(); at.key !== undefined; at.next()) {
    const { entries, tenantId } = at.value;
    if (entries.size === 0) continue;
    draft.ownIndex(at.value).entryBytes += entries.size * perEntry;
    draft.count(tenantId, entries.size * perEntry);
  }
  draft.changeBytes = 0;
  for (const at = draft.changes.ascend(); at.key !== undefined; at.next()) draft.changeBytes += at.value.version2Bytes;
  draft.accounting = 2;
}

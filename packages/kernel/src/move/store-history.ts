import { isSameHash, type PackedReader, type Plain, tenantKey } from '@kimberlite/language/packed';
import { digestLog, dropChangeLog, ownLog } from '../commands/rows/record-change.ts';
import type { Draft } from '../draft/draft.ts';
import { ChangeLogReader } from '../history/change-codec.ts';
import { type ChangeLog, historyBytes, openTree } from '../history/change-log.ts';
import { chunksAbove, treeAbove } from '../history/chunk-tree.ts';

const lastPosition = (log: ChangeLog): number => (openTree(log) ?? log.full)?.lastPosition ?? log.floor;

/** Gives an empty log the changes of `own` above its floor. The same changes form the same chunks, so one must end there. */
function takeChanges(log: ChangeLog, own: ChangeLog): ChangeLog | undefined {
  let { floor, floorLink, version1Bytes, version2Bytes } = own;
  for (const chunk of chunksAbove(floor < log.floor ? own.full : null, -1)) {
    if (chunk.lastPosition > log.floor) break;
    [floor, floorLink] = [chunk.lastPosition, chunk.link];
    version1Bytes -= chunk.version1Bytes;
    version2Bytes -= chunk.version2Bytes;
  }
  if (floor !== log.floor || !isSameHash(floorLink, log.floorLink)) return undefined;
  const full = floor === own.floor ? own.full : treeAbove(own.full, floor);
  return Object.assign(log, { full, open: own.open, link: own.link, version1Bytes, version2Bytes });
}

/** Takes over the source's floor and retention, and returns the reader for the changes that follow. Undefined if they do not fit. */
export function storeLogHeader(draft: Draft, tenantId: number, header: Plain): ChangeLogReader | undefined {
  const empty = ChangeLogReader.begin(tenantId, header, draft.edit)?.log;
  if (empty === undefined || empty.floor > draft.position) return undefined;
  const key = tenantKey(tenantId);
  const found = draft.changes.get(key);
  const log =
    found === undefined || lastPosition(found) <= empty.floor ? empty : takeChanges(empty, ownLog(draft, tenantId));
  if (log === undefined) return undefined;
  dropChangeLog(draft, tenantId);
  draft.changes = draft.changes.set(key, log, draft.edit);
  digestLog(draft, log, 'add');
  draft.changeBytes += historyBytes(log, draft.accounting);
  return new ChangeLogReader(log);
}

/** Returns false if the change is invalid. */
export function storeCopiedChange(draft: Draft, changes: ChangeLogReader, reader: PackedReader): boolean {
  const { log } = changes;
  const [bytesBefore, positionBefore] = [historyBytes(log, draft.accounting), log.open.lastPosition];
  draft.digest.subtract(log.link);
  if (!changes.read(reader.byteString(), reader)) return false;
  draft.digest.add(log.link);
  const bytes = historyBytes(log, draft.accounting) - bytesBefore;
  draft.changeBytes += bytes;
  draft.counters.changedBytes += bytes;
  return log.open.lastPosition >= positionBefore && log.open.lastPosition <= draft.position;
}

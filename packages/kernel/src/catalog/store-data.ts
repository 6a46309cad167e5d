import type { SegmentSteps } from '@kimberlite/base';
import { storeChangeLog } from '../changes/stored-log.ts';
import type { Memory } from '../pages/record.ts';
import type { PageCache } from '../segments/page-cache.ts';
import { type CheckRecord, type MapRoot, storeMap } from '../segments/stored-map.ts';
import { isIntactOutcome, isIntactRow } from '../state/record-checks.ts';
import { type Entry, mapsOf } from './catalog-entries.ts';
import type { StoredEntry } from './entry-writer.ts';

// Opening a state hashes no record, so one that was damaged in memory would stay for good under its segment's valid checksum.
// Records are therefore compared with their hashes as they are stored, unless the replicas compare their checkpoints.

export interface Adoptable {
  adopt(): void;
}

function outcomeCheck(tenantId: number): CheckRecord {
  let memory: Memory | undefined;
  return (data, at) => {
    if (memory?.data !== data)
      memory = { data, bytes: new Uint8Array(data.buffer, data.byteOffset, data.byteLength), stamp: 0 };
    return isIntactOutcome(tenantId, memory, at);
  };
}

/** The check for the entry's first map. */
function checkOf({ kind, entity }: Entry): CheckRecord | undefined {
  if (kind === 'window') return outcomeCheck(entity.tenantId);
  const table = kind === 'table' ? entity : kind === 'alteration' ? entity.target : undefined;
  return table && ((data, at) => isIntactRow(table.seed, data, at));
}

/** Stores an entry's maps or changes, and adds them to `pending`. Returns null if a record is damaged. */
export function* storeData(
  entry: Entry,
  cache: PageCache,
  pending: Adoptable[],
  isCompared: boolean,
): SegmentSteps<StoredEntry | null> {
  const roots: (MapRoot | null)[] = [];
  if (entry.kind === 'log') {
    const log = yield* storeChangeLog(entry.entity, cache, isCompared);
    pending.push(log);
    return log.isDamaged ? null : { entry, roots, log };
  }
  for (const map of mapsOf(entry)) {
    const stored = yield* storeMap(map, cache, roots.length === 0 && !isCompared ? checkOf(entry) : undefined);
    if (!stored.isIntact) return null;
    pending.push(stored);
    roots.push(stored.root);
  }
  return { entry, roots, log: null };
}

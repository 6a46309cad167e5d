import type { SegmentSteps } from '@kimberlite/base';
import { catchUpRecordsMin } from '@kimberlite/language';
import type { Memory } from '@kimberlite/language/packed';
import { firstExpiry } from '../../draft/expiry.ts';
import { storeChangeLog } from '../../history/stored-log.ts';
import { isIntactOutcome, isIntactRow } from '../../state/record-checks.ts';
import type { TableState } from '../../state/state.ts';
import { matchesChecksum } from '../../storage/pages/record-checksum.ts';
import type { PageCache } from '../../storage/segments/page-cache.ts';
import { type CheckRecord, type MapRoot, storeMap } from '../../storage/segments/stored-map.ts';
import { type Entry, mapsOf } from './catalog-entries.ts';
import type { StoredEntry } from './entry-writer.ts';

// Opening a state hashes no record, so one that was damaged in memory would stay for good under its segment's valid checksum.
// Records are therefore compared with their hashes or checksums as they are stored, unless the replicas compare their checkpoints.

/** One short step of adopting a checkpoint. */
export type Adoption = () => void;

function outcomeCheck(tenantId: number): CheckRecord {
  let memory: Memory | undefined;
  return (data, at) => {
    if (memory?.data !== data)
      memory = { data, bytes: new Uint8Array(data.buffer, data.byteOffset, data.byteLength), stamp: 0 };
    return isIntactOutcome(tenantId, memory, at);
  };
}

/** The check for the entry's first map. */
function checkOf({ kind, entity }: Entry): CheckRecord {
  if (kind === 'window') return outcomeCheck(entity.tenantId);
  const table = kind === 'table' ? entity : kind === 'alteration' ? entity.target : undefined;
  return table === undefined ? matchesChecksum : (data, at) => isIntactRow(table.seed, data, at);
}

/** Reading a captured map first undoes all later writes, and a long checkpoint sees too many for one step. */
function* findFirstExpiry(table: TableState, cache: PageCache): SegmentSteps<number | null> {
  const { expiries } = table;
  if (expiries.size === 0) return null;
  for (let seen = expiries.loggedWrites; !expiries.catchUp(expiries.loggedWrites - seen + catchUpRecordsMin); ) {
    seen = expiries.loggedWrites;
    yield null;
  }
  const { misses } = cache;
  const first = firstExpiry(table);
  if (cache.misses !== misses) yield null;
  return first;
}

/** Stores an entry's maps or changes, and adds them to `pending`. Returns null if a record is damaged. */
export function* storeData(
  entry: Entry,
  cache: PageCache,
  pending: Adoption[],
  isCompared: boolean,
): SegmentSteps<StoredEntry | null> {
  const roots: (MapRoot | null)[] = [];
  if (entry.kind === 'log') {
    const log = yield* storeChangeLog(entry.entity, cache, isCompared);
    for (const release of log.releases) pending.push(release);
    return log.isDamaged ? null : { entry, roots, log, firstExpiry: null };
  }
  for (const map of mapsOf(entry)) {
    const check = roots.length === 0 ? checkOf(entry) : matchesChecksum;
    const stored = yield* storeMap(map, cache, isCompared ? undefined : check);
    if (!stored.isIntact) return null;
    pending.push(stored.adopt);
    roots.push(stored.root);
  }
  const first = entry.kind === 'table' ? yield* findFirstExpiry(entry.entity, cache) : null;
  return { entry, roots, log: null, firstExpiry: first };
}

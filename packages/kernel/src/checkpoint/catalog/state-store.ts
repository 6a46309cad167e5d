import type { Checksum, Hasher, SegmentSteps } from '@kimberlite/base';
import { catchUpRecordsMin } from '@kimberlite/language';
import type { Memory } from '@kimberlite/language/packed';
import { firstExpiry } from '../../draft/expiry.ts';
import { storeChangeLog } from '../../history/stored-log.ts';
import { isIntactOutcome, isIntactRow } from '../../state/record-checks.ts';
import type { KernelState, TableState } from '../../state/state.ts';
import type { ByteMap } from '../../storage/pages/byte-map.ts';
import { matchesChecksum } from '../../storage/pages/record-checksum.ts';
import type { PageCache } from '../../storage/segments/page-cache.ts';
import { type CheckRecord, type MapRoot, retainMaps, storeMap } from '../../storage/segments/stored-map.ts';
import { describeEntry, type Entry, mapsOf, sectionsOf } from './catalog-entries.ts';
import { pieceBytes, storeRoot, storeSequence } from './catalog-tree.ts';
import { encodeHeader, EntryWriter, type StoredEntry } from './entry-writer.ts';

// Catalog entries are stored in groups called sections. Changing a table, index or other entity always creates a new
// object, so object identity shows that a section is unchanged and need not be encoded again.

/** Storing yields after passing this many catalog entries, which takes about a millisecond if they are unchanged. */
const sliceEntries = 512;

interface CatalogSection {
  readonly entryCount: number;
  readonly names: readonly Checksum[];
}

export interface StoredKernelState {
  readonly root: Checksum;
  /** Describes any damage that was found in memory. If it is set, the stored root cannot be opened. */
  readonly damage?: string;
  /**
   * Lets the states that follow from the stored one load their data from this checkpoint's segments. Call it only once
   * all those segments can be read.
   */
  adopt(current: () => KernelState): Generator<undefined, void, undefined>;
}

/** What one checkpoint has stored so far. */
interface Progress {
  readonly writer: EntryWriter;
  readonly sections: Set<CatalogSection>;
  readonly data: Adoption[];
}

function* allMaps(state: KernelState): Generator<ByteMap<unknown>> {
  for (const section of sectionsOf(state)) for (const entry of section) for (const map of mapsOf(entry)) yield map;
}

/** Stores a state that is damaged in memory as a root without a header, so that no replica can open it. */
function* storeDamaged(hasher: Hasher, entry: Entry): SegmentSteps<StoredKernelState> {
  const root = yield* storeRoot(hasher, [], new Uint8Array(0));
  return { root, damage: `a record of ${describeEntry(entry)}`, *adopt() {} };
}

/** Stores the successive states of one replica as segments. */
export class StateStore {
  private readonly cache: PageCache;
  /**
   * The section in which each entity was last stored. The map is weak, because an old entity keeps the undo logs of its
   * maps alive.
   */
  private readonly lastSections = new WeakMap<object, CatalogSection>();
  /** The sections of the latest checkpoint on which `adopt` was called. Their segments are already stored. */
  private adoptedSections: ReadonlySet<CatalogSection> = new Set();

  constructor(cache: PageCache) {
    this.cache = cache;
  }

  /**
   * Yields the segments of a checkpoint of `state`, omitting most that the previous checkpoint has already stored.
   * Equal states give equal roots. `isCompared` means that replicas compare their checkpoints, so records need not be
   * checked here.
   */
  *store(state: KernelState, isCompared = false): SegmentSteps<StoredKernelState> {
    const { hasher } = this.cache;
    const progress: Progress = { writer: new EntryWriter(), sections: new Set(), data: [] };
    const names: Checksum[] = [];
    let passed = 0;
    for (const entries of sectionsOf(state)) {
      const stored: StoredEntry[] = [];
      const adopted = this.adoptedSection(entries);
      for (const entry of entries) {
        if (++passed % sliceEntries === 0) yield null;
        // Skip an unchanged entry only if its maps are stored too. A rolled-back write leaves the entity unchanged, but
        // holds memory in its map until the map is stored.
        if (adopted !== undefined && mapsOf(entry).every((map) => map.isStored)) continue;
        const data = yield* storeData(entry, this.cache, progress.data, isCompared);
        if (data === null) return yield* storeDamaged(hasher, entry);
        stored.push(data);
      }
      const section = adopted ?? (yield* this.storeSection(stored, progress.writer));
      progress.sections.add(section);
      names.push(...section.names);
    }
    // Reverse the steps, because `adopt` takes them from the end of the list.
    progress.data.reverse();
    return { root: yield* storeRoot(hasher, names, encodeHeader(state)), adopt: this.adopt.bind(this, progress) };
  }

  private adoptedSection(entries: readonly Entry[]): CatalogSection | undefined {
    const section = this.lastSections.get((entries[0] as Entry).entity);
    if (section?.entryCount !== entries.length || !this.adoptedSections.has(section)) return undefined;
    return entries.every(({ entity }) => this.lastSections.get(entity) === section) ? section : undefined;
  }

  private *storeSection(entries: readonly StoredEntry[], writer: EntryWriter): SegmentSteps<CatalogSection> {
    const names: Checksum[] = [];
    for (const stored of entries) {
      writer.write(stored);
      if (writer.sizeBytes < pieceBytes && stored !== entries.at(-1)) continue;
      names.push(...(yield* storeSequence(this.cache.hasher, writer.take())));
    }
    const section = { entryCount: entries.length, names };
    for (const { entry } of entries) this.lastSections.set(entry.entity, section);
    return section;
  }

  private *adopt({ sections, data }: Progress, current: () => KernelState): Generator<undefined, void, undefined> {
    while (data.length > 0) {
      data.pop()?.();
      if (data.length % sliceEntries === sliceEntries - 1) yield;
    }
    this.adoptedSections = sections;
    yield* retainMaps(allMaps(current()), this.cache);
  }
}

// Each record is checked against its hash or checksum as it is stored. A record that is corrupt in memory would
// otherwise be written into a segment with a valid checksum, and loading would never notice. The check is skipped if
// replicas compare their checkpoints, which reveals such damage too.

/** One short step of switching the live state over to the segments of a newly stored checkpoint. */
type Adoption = () => void;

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

/**
 * Finds a table's earliest expiry, in steps. Reading a captured map first undoes all later writes, and during a long
 * checkpoint there are too many for one step.
 */
function* findFirstExpiry(table: TableState, cache: PageCache): SegmentSteps<number | null> {
  const { expiries } = table;
  if (expiries.size === 0) return null;
  for (let seen = expiries.loggedWrites; !expiries.catchUp(expiries.loggedWrites - seen + catchUpRecordsMin);) {
    seen = expiries.loggedWrites;
    yield null;
  }
  const { misses } = cache;
  const first = firstExpiry(table);
  if (cache.misses !== misses) yield null;
  return first;
}

/** Stores an entry's maps or changes, and adds them to `pending`. Returns null if a record is damaged. */
function* storeData(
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

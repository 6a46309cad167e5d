import type { Checksum, Hasher, SegmentSteps } from '@kimberlite/base';
import type { KernelState } from '../../state/state.ts';
import type { ByteMap } from '../../storage/pages/byte-map.ts';
import type { PageCache } from '../../storage/segments/page-cache.ts';
import { retainMaps } from '../../storage/segments/stored-map.ts';
import { describeEntry, type Entry, mapsOf, runsOf } from './catalog-entries.ts';
import { pieceBytes, storeRoot, storeSequence } from './catalog-tree.ts';
import { encodeHeader, EntryWriter, type StoredEntry } from './entry-writer.ts';
import { type Adoption, storeData } from './store-data.ts';

// A changed entity is always a new object, so an unchanged run of entries is recognised without encoding it.

/** Unchanged entries that take about a millisecond. */
const sliceEntries = 512;

interface Run {
  readonly entryCount: number;
  readonly names: readonly Checksum[];
}

export interface StoredKernelState {
  readonly root: Checksum;
  /** What was found damaged in memory. The root then does not open. */
  readonly damage?: string;
  /** Lets the descendants of the stored state read from its segments. The source must have them all. */
  adopt(current: () => KernelState): Generator<undefined, void, undefined>;
}

/** What one checkpoint has stored so far. */
interface Progress {
  readonly writer: EntryWriter;
  readonly runs: Set<Run>;
  readonly data: Adoption[];
}

function* allMaps(state: KernelState): Generator<ByteMap<unknown>> {
  for (const run of runsOf(state)) for (const entry of run) for (const map of mapsOf(entry)) yield map;
}

/** Its root has no header, so that no replica can open it. */
function* storeDamaged(hasher: Hasher, entry: Entry): SegmentSteps<StoredKernelState> {
  const root = yield* storeRoot(hasher, [], new Uint8Array(0));
  return { root, damage: `a record of ${describeEntry(entry)}`, *adopt() {} };
}

/** Stores the successive states of one replica as segments. */
export class StateStore {
  private readonly cache: PageCache;
  /** By entity. It is weak, because an old entity keeps the undo logs of its maps alive. */
  private readonly lastRuns = new WeakMap<object, Run>();
  /** The runs of the checkpoint that was adopted last. The source has their segments. */
  private adoptedRuns: ReadonlySet<Run> = new Set();

  constructor(cache: PageCache) {
    this.cache = cache;
  }

  /** Equal states give equal roots. Most segments of the checkpoint that the state last adopted are omitted. */
  *store(state: KernelState, isCompared = false): SegmentSteps<StoredKernelState> {
    const { hasher } = this.cache;
    const progress: Progress = { writer: new EntryWriter(), runs: new Set(), data: [] };
    const names: Checksum[] = [];
    let passed = 0;
    for (const entries of runsOf(state)) {
      const stored: StoredEntry[] = [];
      const adopted = this.adoptedRun(entries);
      for (const entry of entries) {
        if (++passed % sliceEntries === 0) yield null;
        // A write that was rolled back leaves the entity as it was, but only storing its map frees the memory.
        if (adopted !== undefined && mapsOf(entry).every((map) => map.isStored)) continue;
        const data = yield* storeData(entry, this.cache, progress.data, isCompared);
        if (data === null) return yield* storeDamaged(hasher, entry);
        stored.push(data);
      }
      const run = adopted ?? (yield* this.storeRun(stored, progress.writer));
      progress.runs.add(run);
      names.push(...run.names);
    }
    // Adoption takes its steps from the end.
    progress.data.reverse();
    return { root: yield* storeRoot(hasher, names, encodeHeader(state)), adopt: this.adopt.bind(this, progress) };
  }

  private adoptedRun(entries: readonly Entry[]): Run | undefined {
    const run = this.lastRuns.get((entries[0] as Entry).entity);
    if (run?.entryCount !== entries.length || !this.adoptedRuns.has(run)) return undefined;
    return entries.every(({ entity }) => this.lastRuns.get(entity) === run) ? run : undefined;
  }

  private *storeRun(entries: readonly StoredEntry[], writer: EntryWriter): SegmentSteps<Run> {
    const names: Checksum[] = [];
    for (const stored of entries) {
      writer.write(stored);
      if (writer.sizeBytes < pieceBytes && stored !== entries.at(-1)) continue;
      names.push(...(yield* storeSequence(this.cache.hasher, writer.take())));
    }
    const run = { entryCount: entries.length, names };
    for (const { entry } of entries) this.lastRuns.set(entry.entity, run);
    return run;
  }

  private *adopt({ runs, data }: Progress, current: () => KernelState): Generator<undefined, void, undefined> {
    while (data.length > 0) {
      data.pop()?.();
      if (data.length % sliceEntries === sliceEntries - 1) yield;
    }
    this.adoptedRuns = runs;
    yield* retainMaps(allMaps(current()), this.cache);
  }
}

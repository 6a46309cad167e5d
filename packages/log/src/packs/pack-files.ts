import { assert, type Checksum, ok } from '@kimberlite/base';
import { together } from '../completion.ts';
import type { Disk } from '../disk.ts';
import { packSequences, superblockFile } from '../format/layout.ts';
import { packFrameBytes } from '../format/pack-file.ts';
import { readTolerant } from '../tolerant-read.ts';
import { attempt, call, type Job, pause, runJob } from './jobs.ts';
import { loadPack, type PackOptions } from './load-pack.ts';
import { gapName, isIntact, type Pack, type Place } from './pack.ts';
import { SegmentTable } from './segment-table.ts';

/**
 * The most times that one `refresh` lists the directory. It lists again only if a running node removed a pack before
 * its index was read.
 */
const listingsMax = 16;
/** Loading packs yields to the event loop once it has indexed this many segment names. */
const namesAtOnceMax = 65_536;

/**
 * How this process uses the packs. An `owner` is the only process that changes them. A `reader` must expect a running
 * node to change them meanwhile. A `checker` is a reader that never uses `readNow`.
 */
export type PackRole = 'owner' | 'reader' | 'checker';

/**
 * Tracks and reads a directory's packs. No read error is fatal. A copy that fails a read no longer counts as stored,
 * but it is still tried last, because the error may have been transient.
 */
export class PackFiles implements PackOptions {
  readonly disk: Disk;
  readonly hasher: PackOptions['hasher'];
  /** The packs, by sequence number. */
  readonly packs = new Map<number, Pack>();
  sizeBytes = 0;
  /** The size of the packs that are being written. */
  unfinishedBytes = 0;
  lastSequence = 0;
  /**
   * The root whose segments are being fetched from peers (see `SegmentStore.hold`). It is cleared once a walk finds
   * that root complete.
   */
  fetching: Checksum | undefined;
  /**
   * Counts the packs that were removed while the root being fetched was incomplete, so that its needs were not fully
   * known. Such a pack may have held segments that a search for missing ones has already seen as present.
   */
  blindRemovals = 0;
  /** Counts the walks that have found their root complete. */
  completedWalks = 0;
  private readonly role: PackRole;
  private readonly table = new SegmentTable();
  private buffer = new Uint8Array(0);

  constructor({ disk, hasher }: PackOptions, role: PackRole) {
    this.disk = disk;
    this.hasher = hasher;
    this.role = role;
  }

  get tableBytes(): number {
    return this.table.sizeBytes;
  }

  /** Loads the packs among `files` that are new. False if one is gone. */
  *load(files: readonly string[]): Job<boolean> {
    const sequences = packSequences(files).filter((sequence) => !this.packs.has(sequence));
    const loaded: Pack[] = [];
    for (const sequence of sequences) {
      const pack = yield* loadPack(this, sequence);
      if (pack === null) continue;
      yield* this.makeReadable(pack);
      loaded.push(pack);
    }
    this.table.reserve(loaded.reduce((sum, { count }) => sum + count, 0));
    let names = 0;
    for (const pack of loaded) {
      if (!this.packs.has(pack.sequence)) this.add(pack);
      names += pack.count;
      if (names < namesAtOnceMax) continue;
      names = 0;
      yield* pause(this.disk);
    }
    return loaded.length === sequences.length;
  }

  /** Catches up with the packs that a running node has written and removed. */
  *refresh(): Job {
    for (let listings = 0; listings < listingsMax; listings++) {
      const known = [...this.packs.values()];
      const files = yield* call<readonly string[]>((done) => this.disk.list(done));
      const listed = new Set(files);
      for (const pack of known) if (!listed.has(pack.file) && this.includes(pack)) this.delete(pack);
      if (yield* this.load(files)) return;
    }
  }

  /** Stops counting on the segments of packs that are gone or cut short. Returns whether it found new such damage. */
  *checkSizes(): Job<boolean> {
    let isChanged = false;
    yield* pause(this.disk);
    for (const pack of [...this.packs.values()]) {
      const size = yield* attempt<number>((done) => this.disk.size(pack.file, done));
      if (pack.isGone || !this.includes(pack)) continue;
      if (size.ok ? size.value >= pack.sizeBytes : size.error.code !== 'missing') continue;
      isChanged = true;
      if (size.ok) pack.noteCut(size.value);
      else pack.isGone = true;
    }
    return isChanged;
  }

  /** Reads a pack into memory if the disk cannot read synchronously. */
  *makeReadable(pack: Pack): Job {
    if (this.disk.readNow !== undefined || this.role === 'checker') return;
    const read = yield* attempt<Uint8Array>((done) =>
      readTolerant(this.disk, pack.file, 0, pack.start(pack.count), done),
    );
    pack.records = read.ok ? read.value : null;
  }

  add(pack: Pack): void {
    assert(!this.packs.has(pack.sequence), 'no two packs have the same sequence');
    this.table.add(pack);
    this.packs.set(pack.sequence, pack);
    this.sizeBytes += pack.sizeBytes;
    this.lastSequence = Math.max(this.lastSequence, pack.sequence);
  }

  delete(pack: Pack): void {
    this.table.remove(pack);
    this.packs.delete(pack.sequence);
    this.sizeBytes -= pack.sizeBytes;
  }

  includes(pack: Pack): boolean {
    return this.packs.get(pack.sequence) === pack;
  }

  /** Every copy: the intact ones newest first, then the damaged ones. */
  find(name: Checksum): Place[] {
    const places = name === gapName ? [] : this.table.find(name);
    if (places.every(isIntact)) return places;
    return places.filter(({ pack }) => !pack.isGone).sort((a, b) => Number(isIntact(b)) - Number(isIntact(a)));
  }

  has(name: Checksum): boolean {
    return this.find(name).some(isIntact);
  }

  /**
   * Reads the first intact copy of a segment, synchronously. The caller may be a function handler that V8 terminates at
   * any point, so every statement here must leave the state consistent.
   */
  readNow(name: Checksum): Uint8Array | null {
    for (const place of this.find(name)) {
      const bytes = this.readPlaceNow(place);
      if (this.check(place, name, bytes)) return bytes;
    }
    return null;
  }

  read(name: Checksum, done: (bytes: Uint8Array | null) => void): void {
    // Looks the name up again for each attempt, because compaction may move the segment during a read.
    const tried: Pack[] = [];
    const next = (isFresh: boolean): void => {
      const place = this.find(name).find(({ pack }) => !tried.includes(pack));
      if (place === undefined) {
        if (isFresh) return done(null);
        if (this.role === 'owner') return this.disk.size(superblockFile, () => next(true));
        return runJob(this.refresh(), () => next(true));
      }
      tried.push(place.pack);
      this.readPlace(place, (bytes) => (bytes === null ? next(false) : done(bytes)));
    };
    next(false);
  }

  /** Reads concurrently. The results are in the order of `names`. */
  *readAll(names: readonly Checksum[]): Job<(Uint8Array | null)[]> {
    const all = names.map((): Uint8Array | null => null);
    yield (resume) =>
      together<never>(
        names.map(
          (name, i) => (next) =>
            this.read(name, (bytes) => {
              all[i] = bytes;
              next(ok(undefined));
            }),
        ),
        resume,
      );
    return all;
  }

  readPlace(place: Place, done: (bytes: Uint8Array | null) => void): void {
    const { pack, entry } = place;
    const offset = pack.start(entry) + packFrameBytes;
    this.disk.read(pack.file, offset, pack.start(entry + 1) - offset, (read) => {
      const bytes = read.ok ? read.value : null;
      done(this.check(place, pack.name(entry), bytes) ? bytes : null);
    });
  }

  private readPlaceNow({ pack, entry }: Place): Uint8Array | null {
    const [offset, end] = [pack.start(entry) + packFrameBytes, pack.start(entry + 1)];
    if (pack.records !== null) return pack.records.subarray(offset, end);
    if (this.buffer.length < end - offset) this.buffer = new Uint8Array(2 * (end - offset));
    const bytes = this.buffer.subarray(0, end - offset);
    return this.disk.readNow?.(pack.file, offset, bytes).ok === true ? bytes : null;
  }

  private check({ pack, entry }: Place, name: Checksum, bytes: Uint8Array | null): boolean {
    const matches = bytes !== null && this.hasher(bytes) === name;
    if (matches) pack.damaged.delete(entry);
    else pack.damaged.add(entry);
    return matches;
  }
}

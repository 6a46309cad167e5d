import { type Checksum, ok } from '@kimberlite/base';
import { together } from '../completion.ts';
import type { MarkPort } from '../coverage.ts';
import { entriesBetween, readEntries } from './check-pack.ts';
import { choosePacks, type Goal, groupPacks } from './compaction-plan.ts';
import { attempt, call, type Job, pause, removeFile } from './jobs.ts';
import { Marking } from './marking.ts';
import { isIntact, type Pack } from './pack.ts';
import type { PackFiles } from './pack-files.ts';
import type { PackWriter } from './pack-writer.ts';

/** Bytes read, checked and copied without yielding to the event loop. */
const windowBytes = 4_194_304;
/** The most attempts to copy a pack. Copying is repeated if a checkpoint reused one of its dead segments meanwhile. */
const attemptsMax = 3;
/** The most concurrent reads. It is limited because the log's writes queue behind them. */
const readsAtOnceMax = 32;

export interface Roots {
  readonly names: readonly Checksum[];
  /** False if the root of some checkpoint cannot be read. */
  readonly isComplete: boolean;
}

export interface CompactionOptions extends MarkPort {
  readonly files: PackFiles;
  readonly writer: PackWriter;
  readonly packBytes: () => number;
  readonly copies: () => number;
  /** The roots at the moment when the job returns. */
  readonly roots: () => Job<Roots>;
  readonly onRemoved?: (pack: Pack) => void;
}

/**
 * One round of reclaiming, which runs beside all writers. It marks the segments that the roots need, copies them out of
 * some packs, and removes those packs. For safety, a pack is removed only at a moment when every current root has been
 * marked, and each marked segment in the pack has enough durable copies elsewhere.
 */
export class Compaction {
  readonly marking: Marking;
  private readonly options: CompactionOptions;
  /** Receives the size of each pack that has been removed or duplicated. */
  private readonly onProgress: (bytes: number) => void;
  /** A root whose segments are still being fetched from peers. Only those that had arrived are marked as needed. */
  private partial: { readonly root: Checksum; readonly completedWalks: number } | null = null;

  constructor(options: CompactionOptions, onProgress: (bytes: number) => void) {
    this.onProgress = onProgress;
    this.options = options;
    this.marking = new Marking(options.files, options.copies());
  }

  /** Returns whether the goal was reached. */
  *run(goal: Goal): Job<boolean> {
    const { marking } = this;
    const { files, packBytes } = this.options;
    yield* pause(files.disk);
    const free = goal === 'tight' ? yield* attempt<number>((done) => files.disk.free(done)) : null;
    // To merge packs, skip the search for needed segments and treat all as needed. Small packs can then be merged even
    // during a state sync, when the search could not finish.
    if (goal === 'merge') marking.isComplete = false;
    else if (goal === 'tight') yield* this.markDespiteFetch();
    else yield* this.markRoots();
    const liveBytes = (pack: Pack): number => (marking.isComplete ? marking.liveBytes(pack) : pack.sizeBytes);
    const packs = [...files.packs.values()];
    const chosen = choosePacks(
      packs,
      liveBytes,
      marking.isComplete ? goal : 'merge',
      packBytes(),
      free?.ok ? free.value : Infinity,
    );
    const removable = chosen.filter((pack) => !this.mayHideSegments(pack));
    // Sync the directory first, or a crash could bring back a removed checkpoint file without its segments.
    if (removable.length > 0) yield* call((done) => files.disk.syncDirectory(done));
    const wasComplete = marking.isComplete;
    for (const group of groupPacks(removable, liveBytes, packBytes())) {
      if (marking.isComplete !== wasComplete || !(yield* this.replace(group))) break;
    }
    if (removable.length > 0) yield* call((done) => files.disk.syncDirectory(done));
    for (const group of groupPacks([...marking.lackingCopies], liveBytes, packBytes())) {
      const remaining = group.filter((pack) => files.includes(pack));
      if (!(yield* this.copy(remaining, new Set()))) break;
      for (const pack of remaining) this.onProgress(pack.sizeBytes);
    }
    return marking.isComplete && !chosen.some((pack) => files.includes(pack));
  }

  /**
   * Marks the needed segments, and accepts that the root being fetched from peers is still incomplete. An incomplete
   * root normally stops all reclaiming, so the segments of abandoned transfers could fill the disk for good.
   */
  private *markDespiteFetch(): Job {
    const { marking } = this;
    const { fetching: root, completedWalks } = this.options.files;
    // Mark the other roots first. If one of them shares a missing branch with the fetched root, that must make the
    // marking incomplete.
    yield* this.markRoots(root);
    if (root === undefined || !marking.isComplete) return;
    yield* marking.addRoot(root);
    if (!marking.isComplete) this.partial = { root, completedWalks };
    marking.isComplete = true;
  }

  /**
   * Whether the fetch of this root may have finished since its segments were marked. The replica may then need segments
   * that the marking missed.
   */
  private hasFetchEnded({ root, completedWalks }: NonNullable<Compaction['partial']>): boolean {
    return root !== this.options.files.fetching || completedWalks !== this.options.files.completedWalks;
  }

  /** Marks every root but `except`, and repeats until no new root has appeared meanwhile. */
  private *markRoots(except?: Checksum): Job {
    const { marking, partial } = this;
    for (;;) {
      const { names, isComplete } = yield* this.options.roots();
      if (!isComplete) marking.isComplete = false;
      const added = names.filter((root) => root !== except && !marking.hasRoot(root));
      // Treat every segment as needed if the root that was marked while incomplete may be in use by now, or if a new
      // root has appeared. A new root may share a branch with it, whose segments were only partly marked.
      if (partial !== null && (added.length > 0 || this.hasFetchEnded(partial))) marking.isComplete = false;
      if (added.length === 0) return;
      for (const root of added) yield* marking.addRoot(root);
    }
  }

  /** Whether the pack's damaged part may hold a missing segment, which a later read could still recover. */
  private mayHideSegments(pack: Pack): boolean {
    return pack.isDamaged && (this.marking.missing.size > 0 || !this.marking.isComplete);
  }

  private isNeeded(pack: Pack, entry: number): boolean {
    return !this.marking.isComplete || this.marking.isLive(pack, entry);
  }

  /** The copies of an entry that must be written before the packs in `leaving` are removed. */
  private copiesNeeded(pack: Pack, entry: number, leaving: ReadonlySet<Pack>): number {
    const { files, copies } = this.options;
    if (!this.isNeeded(pack, entry)) return 0;
    return (
      copies() - files.find(pack.name(entry)).filter((place) => isIntact(place) && !leaving.has(place.pack)).length
    );
  }

  private entriesToCopy(pack: Pack, first: number, end: number, leaving: ReadonlySet<Pack>): number[] {
    return entriesBetween(pack, first, end).filter((entry) => this.copiesNeeded(pack, entry, leaving) > 0);
  }

  /** Copies what is needed out of the packs, and removes them. False if the disk is full. */
  private *replace(group: readonly Pack[]): Job<boolean> {
    const leaving = new Set(group);
    const wasComplete = this.marking.isComplete;
    for (let attempts = 0; attempts < attemptsMax && leaving.size > 0; attempts++) {
      const packs = [...leaving];
      if (!(yield* this.copy(packs, leaving))) {
        const half = packs.length >> 1;
        return half > 0 && (yield* this.replace(packs.slice(0, half))) && (yield* this.replace(packs.slice(half)));
      }
      for (const pack of packs) yield* this.remove(pack, leaving);
      if (this.marking.isComplete !== wasComplete) break;
    }
    return true;
  }

  private *remove(pack: Pack, leaving: Set<Pack>): Job {
    const { files, mark, onRemoved } = this.options;
    if (this.marking.isComplete) yield* this.markRoots();
    if (this.mayHideSegments(pack) || this.entriesToCopy(pack, 0, pack.count, leaving).length > 0) return;
    if (this.partial !== null) files.blindRemovals += 1;
    files.delete(pack);
    leaving.delete(pack);
    yield* removeFile(files.disk, pack.file);
    mark?.(this.marking.liveBytes(pack) > 0 ? 'pack-compacted' : 'pack-removed');
    onRemoved?.(pack);
    this.onProgress(pack.sizeBytes);
  }

  /** Copies the needed segments of `packs` into new packs. Returns false if the disk is full. */
  private *copy(packs: readonly Pack[], leaving: ReadonlySet<Pack>): Job<boolean> {
    return (yield* this.options.writer.write(this.addCopies(packs, leaving), () => {})) !== null;
  }

  /**
   * For needed segments that will not be copied because other packs have them, reads those other copies. Otherwise
   * unnoticed damage there could cost a segment its only intact copy.
   */
  private *checkSurplus(pack: Pack, first: number, end: number, leaving: ReadonlySet<Pack>): Job {
    const { files } = this.options;
    const staying = entriesBetween(pack, first, end)
      .filter((entry) => this.isNeeded(pack, entry) && this.copiesNeeded(pack, entry, leaving) <= 0)
      .flatMap((entry) => files.find(pack.name(entry)).filter((place) => !leaving.has(place.pack)));
    while (staying.length > 0) {
      const places = staying.splice(0, readsAtOnceMax);
      yield (resume) =>
        together<never>(
          places.map((place) => (next) => files.readPlace(place, () => next(ok(undefined)))),
          resume,
        );
    }
  }

  private *addCopies(packs: readonly Pack[], leaving: ReadonlySet<Pack>): Job {
    const { files, writer } = this.options;
    for (const pack of packs) {
      for (let first = 0, end = 0; first < pack.count; first = end) {
        end = pack.endOfWindow(first, windowBytes);
        if (leaving.has(pack)) yield* this.checkSurplus(pack, first, end, leaving);
        const entries = this.entriesToCopy(pack, first, end, leaving);
        const segments = yield* readEntries(files, pack, entries);
        for (const entry of entries) {
          const name = pack.name(entry);
          const bytes = segments.get(entry)?.bytes ?? (yield* files.readAll([name]))[0] ?? null;
          if (bytes !== null) yield* writer.add({ name, bytes }, this.copiesNeeded(pack, entry, leaving));
        }
        if (entries.length > 0 || end === pack.count) yield* writer.flush();
      }
    }
  }
}

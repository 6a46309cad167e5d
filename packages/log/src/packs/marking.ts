import { type Checksum, decodeLinks } from '@kimberlite/base';
import { packEntryBytes, packTrailerBytes } from '../format/pack-file.ts';
import type { Job } from './jobs.ts';
import { isIntact, type Pack, type Place } from './pack.ts';
import type { PackFiles } from './pack-files.ts';
import { branchesAtOnceMax } from './walk.ts';

/** The most missing segments that one marking records. `SegmentReader.walk` on their root finds the rest. */
const missingMax = 256;

/** The segment is needed. */
const live = 1;
/** This copy of a needed segment is kept. Copies beyond the required number do not get this flag. */
const counted = 2;
/** The branch's links have been followed. */
const followed = 4;

interface PackMarks {
  readonly flags: Uint8Array;
  /** The size that the pack would have with only the copies that are kept (flagged `counted`). */
  liveBytes: number;
}

/** Records which segments are needed. Marks are only added, and everything in a pack that appears later is needed. */
export class Marking {
  /** False once a branch could not be read. Any segment may then be needed. */
  isComplete = true;
  /** Needed segments without an intact copy, each with the first root that needs it. */
  readonly missing = new Map<Checksum, Checksum>();
  /** Packs with a needed segment that has too few copies. */
  readonly lackingCopies = new Set<Pack>();
  private readonly files: PackFiles;
  private readonly copies: number;
  private readonly candidates: ReadonlySet<Pack>;
  private readonly marks = new Map<Pack, PackMarks>();
  private readonly roots = new Set<Checksum>();

  constructor(files: PackFiles, copies: number) {
    this.files = files;
    this.copies = copies;
    this.candidates = new Set(files.packs.values());
  }

  isLive(pack: Pack, entry: number): boolean {
    return !this.candidates.has(pack) || ((this.marks.get(pack)?.flags[entry] ?? 0) & live) !== 0;
  }

  liveBytes(pack: Pack): number {
    return this.candidates.has(pack) ? (this.marks.get(pack)?.liveBytes ?? 0) : pack.sizeBytes;
  }

  hasRoot(root: Checksum): boolean {
    return this.roots.has(root);
  }

  /** Marks the copies of one segment, in the order of `PackFiles.find`. Returns the number of intact ones. */
  keep(places: readonly Place[]): number {
    let intact = 0;
    for (const place of places) {
      const { pack, entry } = place;
      this.flag(place, live);
      if (!isIntact(place) || ++intact > this.copies || !this.flag(place, counted)) continue;
      const marks = this.marksOf(pack);
      marks.liveBytes ||= packTrailerBytes;
      marks.liveBytes += pack.start(entry + 1) - pack.start(entry) + packEntryBytes;
    }
    return intact;
  }

  /** Marks everything under a root. It skips the branches that an earlier root shares. */
  *addRoot(root: Checksum): Job {
    this.roots.add(root);
    const branches = this.follow(root) ? [root] : [];
    while (branches.length > 0) {
      const names = branches.splice(-branchesAtOnceMax);
      const all = yield* this.files.readAll(names);
      for (const [i, name] of names.entries()) {
        const bytes = all[i] ?? null;
        const links = bytes === null ? null : decodeLinks(bytes);
        if (!this.need(name)) yield* this.noteMissing(name, root);
        if (links === null) this.isComplete = false;
        for (const branch of links?.branches ?? []) if (this.follow(branch)) branches.push(branch);
        for (const leaf of links?.leaves ?? []) if (!this.need(leaf)) yield* this.noteMissing(leaf, root);
      }
    }
  }

  /** Marks a segment as needed. Returns false if it has no intact copy. */
  private need(name: Checksum): boolean {
    const places = this.files.find(name);
    const intact = this.keep(places);
    if (intact > 0 && intact < this.copies) this.lackingCopies.add((places[0] as Place).pack);
    return intact > 0;
  }

  /** Records a segment as missing, unless one more read succeeds. The earlier error may have been transient. */
  private *noteMissing(name: Checksum, root: Checksum): Job {
    if (this.missing.size >= missingMax || this.missing.has(name)) return;
    yield* this.files.readAll([name]);
    if (!this.need(name)) this.missing.set(name, root);
  }

  /** Marks a branch as followed. Returns false if it already was. */
  private follow(name: Checksum): boolean {
    return this.files.find(name).every((place) => this.flag(place, followed));
  }

  /** Sets a flag on one copy. Returns false if it was already set. */
  private flag({ pack, entry }: Place, flag: number): boolean {
    const { flags } = this.marksOf(pack);
    const before = flags[entry] as number;
    flags[entry] = before | flag;
    return (before & flag) === 0;
  }

  private marksOf(pack: Pack): PackMarks {
    let marks = this.marks.get(pack);
    if (marks === undefined) {
      marks = { flags: new Uint8Array(pack.count), liveBytes: 0 };
      this.marks.set(pack, marks);
    }
    return marks;
  }
}

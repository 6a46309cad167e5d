import type { Checksum, Hasher } from '@kimberlite/base';
import { listPack } from '@kimberlite/log';
import type { SimDisk } from './disk.ts';

/** Where a disk has a segment. */
export interface SegmentCopy {
  readonly name: Checksum;
  readonly file: string;
  readonly offset: number;
  readonly lengthBytes: number;
}

/** Matches finished packs. */
export const isPack = (file: string): boolean => file.startsWith('pack-');

/** The segments in the packs of one disk, and what faults have done to them. */
export class StoredPacks {
  private readonly storage: SimDisk;
  private readonly hasher: Hasher;
  /**
   * The segments of each pack. The key is the file's identity, because a name may be reused. A pack is listed before a
   * fault damages it, so the list shows what was written.
   */
  private readonly listed = new WeakMap<object, readonly SegmentCopy[]>();
  private readonly damaged = new Set<SegmentCopy>();
  private readonly struck = new Set<Checksum>();

  constructor(storage: SimDisk, hasher: Hasher) {
    this.storage = storage;
    this.hasher = hasher;
  }

  get files(): readonly string[] {
    return this.storage.fileNames().filter(isPack);
  }

  get undamagedFiles(): readonly string[] {
    return this.files.filter((file) => !this.copiesIn(file).some((copy) => this.damaged.has(copy)));
  }

  /** The segments that were written to a pack. */
  copiesIn(file: string): readonly SegmentCopy[] {
    const identity = this.storage.identityOf(file);
    let copies = this.listed.get(identity);
    if (copies === undefined) {
      const entries = listPack(this.storage.contentsOf(file) ?? new Uint8Array(), this.hasher) ?? [];
      copies = entries.map((entry) => ({ file, ...entry }));
      this.listed.set(identity, copies);
    }
    return copies;
  }

  /** The segments with an undamaged copy that would survive a crash, outside the pack `except`. */
  durableNames(except?: string): ReadonlySet<Checksum> {
    const { storage } = this;
    const names = new Set<Checksum>();
    for (const file of this.files) {
      if (file === except || !storage.isSynced(file, 0, storage.sizeOf(file))) continue;
      for (const copy of this.copiesIn(file)) if (!this.damaged.has(copy)) names.add(copy.name);
    }
    return names;
  }

  noteDamage(copy: SegmentCopy): void {
    this.damaged.add(copy);
    this.struck.add(copy.name);
  }

  get hasFaults(): boolean {
    return this.struck.size > 0 || this.storage.hasFailedReads;
  }

  /**
   * Whether a fault explains the absence of a segment. Any failed read on this disk does, because a replica cannot tell
   * a failed read from damage.
   */
  mayLack(name: Checksum): boolean {
    return this.struck.has(name) || this.storage.hasFailedReads;
  }
}

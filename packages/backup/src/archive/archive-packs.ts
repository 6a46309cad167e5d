import { randomBytes } from 'node:crypto';
import { type Checksum, type Segment, SegmentUnavailable } from '@kimberlite/base';
import { type Steps, walkSegments } from '@kimberlite/vsr';
import { packBytesMax, recordHeadBytes } from '../segments/pack-file.ts';
import { PackSet } from '../segments/pack-set.ts';
import { type Place, SegmentIndex } from '../segments/segment-index.ts';
import type { Workspace } from '../segments/workspace.ts';
import { ArchiveDamage, type ArchiveFiles, readPack } from './archive-files.ts';
import { baseFileName, type Pack, packFileName } from './catalog.ts';
import type { LocalFiles } from './local-files.ts';
import type { PackUsage } from './pack-sharing.ts';

const newPack = (holds: Pack['holds']): Pack => ({ id: randomBytes(8).toString('hex'), holds, bytes: 0 });

/** Some of an archive's packs, open for reading segments by name. */
export class ArchivePacks {
  readonly segments: PackSet = new PackSet();
  /** The damage found in each pack, by the number of its file in `segments`. */
  readonly damage: Map<number, ArchiveDamage> = new Map();
  private readonly packs: Pack[] = [];
  private readonly growing = new Map<Pack['holds'], number>();
  private readonly created: number[] = [];
  private readonly workspace: Workspace;

  constructor(workspace: Workspace) {
    this.workspace = workspace;
    workspace.onClose(() => this.segments.close());
  }

  /**
   * Checks every byte of the packs, and records their damage. Packs that are in an object store are copied to the
   * workspace.
   */
  async open(files: ArchiveFiles, packs: readonly Pack[], onProgress: () => void = () => {}): Promise<this> {
    const { segments } = this;
    for (const pack of packs) {
      const local = files.openPack?.(packFileName(pack)) ?? null;
      const file = segments.files.push(local ?? this.workspace.createPack()) - 1;
      this.packs.push(pack);
      try {
        for await (const segment of readPack(files, pack)) {
          const { name, offset, bytes } = segment;
          if (local === null) segments.append(file, segment);
          else segments.index.set(name, { file, offset, lengthBytes: bytes.length });
          onProgress();
        }
      } catch (error) {
        if (!(error instanceof ArchiveDamage)) throw error;
        this.damage.set(file, error);
      }
    }
    return this;
  }

  /** Whether an undamaged pack holds the segment, so that a new base backup need not store it again. */
  has(name: Checksum): boolean {
    const place = this.segments.index.get(name);
    return place !== undefined && !this.damage.has(place.file);
  }

  /** Appends a segment to a new pack. */
  add(local: LocalFiles, holds: Pack['holds'], segment: Segment): void {
    let file = this.growing.get(holds);
    if (file === undefined) {
      const created = newPack(holds);
      file = this.segments.files.push(local.createPack(packFileName(created))) - 1;
      this.packs.push(created);
      this.created.push(file);
      this.growing.set(holds, file);
    }
    const pack = this.packs[file] as Pack;
    this.segments.append(file, segment);
    pack.bytes += recordHeadBytes + segment.bytes.length;
    if (pack.bytes >= packBytesMax) this.growing.delete(holds);
  }

  /** Makes the new packs durable, and returns them. */
  async sync(): Promise<readonly Pack[]> {
    for (const file of this.created) await this.segments.files[file]?.sync();
    return this.created.map((file) => this.packs[file] as Pack);
  }

  /** Finds the packs that a base needs. Throws `ArchiveDamage` if they lack one of its segments. */
  *usage(op: number, root: string): Steps<PackUsage> {
    const usage = new Map<Pack, number>();
    yield* this.walk(op, root, (_name, pack, { lengthBytes }) => {
      usage.set(pack, (usage.get(pack) ?? 0) + recordHeadBytes + lengthBytes);
    });
    return usage;
  }

  /** Copies a base's segments out of the packs in `left`, so that it no longer needs them. Throws `ArchiveDamage`. */
  *leave(local: LocalFiles, op: number, root: string, left: ReadonlySet<Pack>): Steps<void> {
    for (const [holds, file] of this.growing) if (left.has(this.packs[file] as Pack)) this.growing.delete(holds);
    yield* this.walk(op, root, (name, pack) => {
      if (left.has(pack)) this.add(local, pack.holds, { name, bytes: this.segments.read(name) });
    });
  }

  /** Visits each segment under a base's root once. */
  private *walk(op: number, root: string, visit: (name: Checksum, pack: Pack, place: Place) => void): Steps<void> {
    const seen = new SegmentIndex();
    try {
      for (const { name } of walkSegments(this.segments, root as Checksum, (each) => seen.has(each))) {
        const place = this.segments.index.get(name);
        if (place === undefined) throw new SegmentUnavailable(name, 'lost');
        seen.set(name);
        visit(name, this.packs[place.file] as Pack, place);
        yield;
      }
    } catch (error) {
      if (!(error instanceof SegmentUnavailable)) throw error;
      const [cause] = this.damage.values();
      throw cause ?? new ArchiveDamage(baseFileName({ op }), 0, error.message);
    }
  }
}

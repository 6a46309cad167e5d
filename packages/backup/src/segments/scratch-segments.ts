import { type Checksum, type Segment, SegmentUnavailable } from '@kimberlite/base';
import { type ReplaySegments, type Steps, walkSegments } from '@kimberlite/vsr';
import { packBytesMax, type PackFile } from './pack-file.ts';
import { PackSet } from './pack-set.ts';

export interface ScratchOptions {
  /** Supplies the segments of the checkpoint that the replay starts from, or null. */
  readonly find: (name: Checksum) => Uint8Array | null;
  readonly createPack: () => PackFile;
  /**
   * Unused segments are dropped once the packs exceed twice the size that the last cleanup left, plus this many bytes.
   */
  readonly slackBytes: number;
}

const bytesOf = ({ files }: PackSet): number => files.reduce((sum, file) => sum + file.appendedBytes(), 0);

/** Keeps the segments that a replay stores in temporary packs. */
export class ScratchSegments implements ReplaySegments {
  private readonly options: ScratchOptions;
  private packs = new PackSet();
  private keptBytes = 0;

  constructor(options: ScratchOptions) {
    this.options = options;
  }

  read(name: Checksum): Uint8Array {
    const bytes = this.packs.find(name) ?? this.options.find(name);
    if (bytes === null) throw new SegmentUnavailable(name, 'lost');
    return bytes;
  }

  add(segment: Segment): void {
    if (!this.packs.index.has(segment.name)) this.append(this.packs, segment);
  }

  *keepOnly(root: Checksum): Steps<void> {
    const { packs } = this;
    if (bytesOf(packs) <= 2 * this.keptBytes + this.options.slackBytes) return;
    const kept = new PackSet();
    // Skip the segments of the starting checkpoint, which are not in these packs. They cannot refer to any segment that
    // is.
    for (const { name } of walkSegments(packs, root, (each) => kept.index.has(each) || !packs.index.has(each))) {
      this.append(kept, { name, bytes: packs.read(name) });
      yield;
    }
    packs.close();
    this.packs = kept;
    this.keptBytes = bytesOf(kept);
  }

  private append(packs: PackSet, segment: Segment): void {
    const { files } = packs;
    if ((files.at(-1)?.appendedBytes() ?? packBytesMax) >= packBytesMax) files.push(this.options.createPack());
    packs.append(files.length - 1, segment);
  }
}

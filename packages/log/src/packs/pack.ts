import { type Checksum, FixedReader } from '@kimberlite/base';
import { packFile } from '../format/layout.ts';
import { nameBytes, packEntryBytes, packTrailerBytes } from '../format/pack-file.ts';

/**
 * A placeholder name. In an index that was rebuilt by scanning, it stands for the damaged bytes between two intact
 * records.
 */
export const gapName = '0'.repeat(2 * nameBytes) as Checksum;

/** A durable pack file. Its index stays in memory as it is on disk. */
export class Pack {
  readonly sequence: number;
  readonly file: string;
  readonly sizeBytes: number;
  readonly index: Uint8Array;
  readonly view: DataView;
  readonly count: number;
  /** Entries whose last read failed. */
  readonly damaged = new Set<number>();
  /** The offset of a damaged frame, or of the index if that or the file's size is wrong. */
  malformedAt: number | null = null;
  /** Another process has removed the file. An open descriptor may still read it, but a restart would not. */
  isGone = false;
  /** The records, if the disk has no `readNow`. */
  records: Uint8Array | null = null;

  constructor(sequence: number, sizeBytes: number, index: Uint8Array) {
    this.sequence = sequence;
    this.file = packFile(sequence);
    this.sizeBytes = sizeBytes;
    this.index = index;
    this.view = new DataView(index.buffer, index.byteOffset, index.length);
    this.count = (index.length - packTrailerBytes) / packEntryBytes;
  }

  get isDamaged(): boolean {
    return this.isGone || this.malformedAt !== null || this.damaged.size > 0;
  }

  /** Records that the file ends after `sizeBytes`. */
  noteCut(sizeBytes: number): void {
    this.malformedAt ??= this.start(this.count);
    for (let entry = this.count - 1; entry >= 0 && this.start(entry + 1) > sizeBytes; entry--) this.damaged.add(entry);
  }

  name(entry: number): Checksum {
    return new FixedReader(this.index, entry * packEntryBytes).hex128() as Checksum;
  }

  /** The offset of an entry's record. For `count`, the end of the last. */
  start(entry: number): number {
    return entry === 0 ? 0 : this.view.getUint32((entry - 1) * packEntryBytes + nameBytes, true);
  }

  /** The end of the run of entries from `first` that fits `bytesMax`. The run has at least one entry. */
  endOfWindow(first: number, bytesMax: number): number {
    let end = first + 1;
    while (end < this.count && this.start(end + 1) - this.start(first) <= bytesMax) end += 1;
    return end;
  }
}

/** One copy of a segment. */
export interface Place {
  readonly pack: Pack;
  readonly entry: number;
}

export const isIntact = ({ pack, entry }: Place): boolean => !pack.isGone && !pack.damaged.has(entry);

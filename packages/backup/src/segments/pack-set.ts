import { type Checksum, type Segment, type SegmentSource, SegmentUnavailable } from '@kimberlite/base';
import { nodeHasher } from '@kimberlite/node';
import type { PackFile } from './pack-file.ts';
import { SegmentIndex } from './segment-index.ts';

/** Open packs, and where each segment lies in them. */
export class PackSet implements SegmentSource {
  readonly files: PackFile[] = [];
  readonly index: SegmentIndex = new SegmentIndex();

  append(file: number, segment: Segment): void {
    const offset = (this.files[file] as PackFile).append(segment);
    this.index.set(segment.name, { file, offset, lengthBytes: segment.bytes.length });
  }

  /** Null if the segment is missing or damaged. */
  find(name: Checksum): Uint8Array | null {
    const place = this.index.get(name);
    const bytes = place && this.files[place.file]?.read(place.offset, place.lengthBytes);
    return bytes !== undefined && nodeHasher(bytes) === name ? bytes : null;
  }

  read(name: Checksum): Uint8Array {
    const bytes = this.find(name);
    if (bytes === null) throw new SegmentUnavailable(name, 'lost');
    return bytes;
  }

  close(): void {
    for (const file of this.files.splice(0)) file.close();
  }
}

import { hide, Overlay } from './overlay.ts';
import { copyRange, recordBytes, type RecordSource } from './record.ts';

/** What one edit of a fork has written over a map's records. The map's own pages never change. */
export class ForkedRecords {
  readonly overlay: Overlay;
  /** The entries of the overlay that this edit has replaced, oldest first. Null where it had none. */
  private readonly replaced: (readonly [key: string, record: DataView | null])[] = [];

  /** Successive edits share one overlay, so only the newest version of a forked map may be read. */
  constructor(below: ForkedRecords | RecordSource) {
    this.overlay = below instanceof ForkedRecords ? below.overlay : new Overlay(below);
  }

  /** Returns whether the key is new. */
  put(key: string, source: DataView, from: number): boolean {
    const isNew = this.overlay.find(key) === null;
    this.save(key);
    this.overlay.changes.put(key, source, from);
    return isNew;
  }

  delete(key: string): void {
    this.save(key);
    hide(this.overlay.changes, key);
  }

  /** Undoes this edit's writes. */
  reinstate(): void {
    const { changes } = this.overlay;
    for (const [key, record] of this.replaced.reverse()) {
      if (record === null) changes.remove(key);
      else changes.put(key, record, 0);
    }
  }

  private save(key: string): void {
    const { changes } = this.overlay;
    const found = changes.find(key)?.data;
    const record = found === undefined ? null : new DataView(new ArrayBuffer(recordBytes(found, changes.foundAt)));
    if (found !== undefined && record !== null) copyRange(record, 0, found, changes.foundAt, record.byteLength);
    this.replaced.push([key, record]);
  }
}

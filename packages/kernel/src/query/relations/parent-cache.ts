import type { Column, StoredRow } from '@kimberlite/language';
import { packedKeyPart, tags } from '@kimberlite/language/packed';
import type { Cells } from '../../conditions/cells.ts';
import type { QueryTable } from '../../state/state.ts';
import { type Effort, lookupWork, queryMemoryBytesMax } from '../plan/effort.ts';
import { KeyTable } from '../scan/key-table.ts';

/** Once a query's caches together hold this much, a cache that needs to grow is emptied first, unless it is small. */
const cachesBytesMax = queryMemoryBytesMax / 4;
const smallCacheBytes = 16_384;

/**
 * Many rows refer to the same parent row, such as orders to their customer. This cache gives each distinct parent a
 * number, found from the packed cells that refer to it. Its owner keeps what it has derived from the parent under that
 * number, so most rows need neither a key nor a search.
 */
export class ParentCache {
  /** Whether the latest `numberOf` gave out a new number. Numbers start at 0 again after the cache was emptied. */
  isNew = false;
  private keys: KeyTable;
  private bytes = 0;
  private readonly parent: QueryTable;
  private readonly places: readonly number[];
  private readonly effort: Effort;

  /** `places` are the reference's columns in the child. */
  constructor(parent: QueryTable, places: readonly number[], effort: Effort) {
    this.parent = parent;
    this.places = places;
    this.effort = effort;
    this.keys = new KeyTable(effort);
  }

  numberOf(child: Cells): number {
    const { effort, keys } = this;
    const { size } = keys;
    const { memoryBytes } = effort;
    const number = keys.add(0, child, this.places);
    this.isNew = number === size;
    if (!this.isNew) return number;
    const keyBytes = effort.memoryBytes - memoryBytes;
    effort.memoryBytes = memoryBytes;
    this.hold(keyBytes);
    if (size === 0 || this.bytes < smallCacheBytes || effort.cacheBytes <= cachesBytesMax) return number;
    this.hold(-this.bytes);
    this.keys = new KeyTable(effort);
    return this.numberOf(child);
  }

  /** Counts memory that is released when the cache is emptied. */
  hold(bytes: number): void {
    this.bytes += bytes;
    this.effort.cacheBytes += bytes;
    this.effort.memoryBytes += bytes;
  }

  /**
   * Looks up the parent row that the child's cells refer to. The child's cells stay valid even if the caller then loads
   * the parent.
   */
  find(child: Cells): StoredRow | undefined {
    const { parent, places, effort } = this;
    let key = '';
    for (let i = 0; i < places.length; i++) {
      const at = child.offsets[places[i] as number] as number;
      if (child.data.getUint8(at) === tags.null) return undefined;
      key += packedKeyPart(parent.columns[parent.keyPlaces[i] as number] as Column, child.memory, at);
    }
    child.keep();
    effort.work += lookupWork;
    effort.relatedRows += 1;
    return parent.rows.get(key);
  }
}

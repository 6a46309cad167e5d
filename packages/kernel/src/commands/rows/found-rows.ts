import type { TableState } from '../../state/state.ts';
import type { Existing } from './write-row.ts';

/**
 * How many recently read rows are remembered, since a handler usually writes a row soon after reading it. Each write
 * compares its key with all of them.
 */
const foundMax = 4;

interface Found extends Existing {
  /** Identifies the row's table. The table object itself cannot, because a write replaces it. */
  readonly columns: TableState['columns'];
}

/**
 * The rows that a running mutation has read most recently and not written since. A write takes its old row from here,
 * which saves looking it up and verifying its hash again.
 */
export class FoundRows {
  private readonly rows: (Found | undefined)[] = new Array(foundMax);
  private next = 0;

  add({ columns }: TableState, key: string, old: Existing['old']): void {
    this.rows[this.next++ % foundMax] = { key, old, columns };
  }

  /** Forgets the row, which is about to change. Returns it unless the cache has evicted its page. */
  take({ columns }: TableState, key: string): Existing | undefined {
    let taken: Found | undefined;
    for (let i = 0; i < foundMax; i++) {
      const found = this.rows[i];
      if (found === undefined || found.columns !== columns || found.key !== key) continue;
      this.rows[i] = undefined;
      if (found.old.isValid) taken = found;
    }
    return taken;
  }

  /**
   * Forgets all rows. Call it after a write that may have changed rows without calling `take`, such as a bulk write.
   */
  clear(): void {
    for (let i = 0; i < foundMax; i++) this.rows[i] = undefined;
  }
}

/** The stored row that a write is about to change. */
export function findExisting(table: TableState, key: string, found: FoundRows | null): Existing | undefined {
  const known = found?.take(table, key);
  if (known !== undefined) return known;
  const old = table.rows.get(key);
  return old && { key, old };
}

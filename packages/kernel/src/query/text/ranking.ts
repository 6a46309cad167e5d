import { intOfKey } from '@kimberlite/language/packed';
import { Heap } from '../../storage/collections/heap.ts';
import type { Place } from '../plan/cursor.ts';
import type { Effort, Steps } from '../plan/effort.ts';
import { heldRowBytes } from '../scan/postings.ts';
import { heapWork } from '../scan/selection.ts';

export interface Scored {
  readonly key: string;
  readonly score: number;
}

const isWorse = (a: Scored, b: Scored): boolean => a.score < b.score || (a.score === b.score && a.key > b.key);

/** Keeps the best rows after a cursor. The primary key breaks ties. */
export class Ranking {
  private readonly worstFirst = new Heap(isWorse);
  private readonly rowsMax: number;
  private readonly after: Scored | undefined;
  private readonly effort: Effort;

  constructor(rowsMax: number, after: Place | undefined, effort: Effort) {
    this.rowsMax = rowsMax;
    this.after = after && { key: after.key.join(''), score: intOfKey(after.order[0] as string) };
    this.effort = effort;
  }

  wants(row: Scored): boolean {
    const { worstFirst, after } = this;
    if (worstFirst.size === this.rowsMax && !isWorse(worstFirst.first as Scored, row)) return false;
    return after === undefined || isWorse(row, after);
  }

  /** Adds a row that it wants. */
  add({ key, score }: Scored): void {
    const { worstFirst, effort } = this;
    effort.work += heapWork;
    if (worstFirst.size === this.rowsMax) return worstFirst.replaceFirst({ key, score });
    worstFirst.push({ key, score });
    effort.memoryBytes += 2 * heldRowBytes + key.length;
  }

  *bestFirst(): Steps<readonly Scored[]> {
    const { worstFirst, effort } = this;
    const rows: Scored[] = [];
    for (let row = worstFirst.pop(); row !== undefined; row = worstFirst.pop()) {
      rows.push(row);
      effort.work += heapWork;
      if (effort.isDue) yield;
    }
    return rows.reverse();
  }
}

import { charactersExaminedMax, rowsExaminedMax } from '@kimberlite/language';
import { tags } from '@kimberlite/language/packed';
import type { Cells } from '../../conditions/cells.ts';
import type { Predicate } from '../../conditions/predicate.ts';
import type { Effort } from '../plan/effort.ts';
import type { Count } from '../plan/program.ts';
import { ChildScan } from './child-scan.ts';
import type { RelatedTables } from './related-tables.ts';

/**
 * A count is cached if computing it examined at least `rememberedRowsMin` rows. The cache holds at most `rememberedMax`
 * counts.
 */
const rememberedRowsMin = 16;
const rememberedMax = 4_096;
/** Memory of a remembered count, apart from its key. */
const rememberedBytes = 64;

/**
 * Counts the related rows of one row at a time. If the work slice ends first, it pauses, and resumes on the next call
 * for the same row.
 */
export class RelatedCounter {
  private readonly key: readonly number[];
  private readonly effort: Effort;
  private readonly children: ChildScan;
  /**
   * Cached counts. The same count can be needed for a row's condition, its order and its page, and many rows can lead
   * to one parent.
   */
  private readonly known = new Map<string, number>();
  /** The rows examined for the latest parent. */
  private examined = 0;

  constructor(tables: RelatedTables, { key, relation }: Count, predicate: Predicate) {
    this.key = key;
    this.effort = tables.effort;
    this.children = new ChildScan(tables.source(relation.table), relation, key, predicate, 'all');
  }

  /** `cells` holds the program's inputs. The result means nothing if it leaves `Effort.isWaiting` set. */
  count(cells: Cells): number {
    const { effort, children, known } = this;
    const isMissing = cells.data.getUint8(cells.offsets[this.key[0] as number] as number) === tags.null;
    if (effort.isWaiting || isMissing) return 0;
    const prefix = children.prefixOf(cells);
    const remembered = known.get(prefix);
    if (remembered !== undefined) return remembered;
    const { relatedRows } = effort;
    cells.bytesRead = 0;
    const count = children.count(cells, prefix);
    const rows = effort.relatedRows - relatedRows;
    // Charge the related rows to the limit on expressions. A scan's limit is not enough, because the counts shown in a
    // page can be computed after the scan has ended.
    effort.computedRows += Math.max(rows, (cells.bytesRead * rowsExaminedMax) / charactersExaminedMax);
    this.examined += rows;
    if (effort.isWaiting) return 0;
    if (this.examined >= rememberedRowsMin && known.size < rememberedMax) {
      known.set(prefix, count);
      effort.memoryBytes += rememberedBytes + prefix.length;
    }
    this.examined = 0;
    return count;
  }
}

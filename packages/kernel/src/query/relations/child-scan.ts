import type { Column } from '@kimberlite/language';
import { afterPrefix, packedKeyPart } from '@kimberlite/language/packed';
import type { Cells } from '../../conditions/cells.ts';
import { conjunctsOf, type Predicate, testOf } from '../../conditions/predicate.ts';
import type { Relation } from '../../schema/relations.ts';
import type { Access } from '../plan/routes.ts';
import { Scan, type Sink } from '../scan/scan.ts';
import type { Source } from '../scan/search.ts';
import { childAccess } from './related-tables.ts';

/** Counts the matching rows that refer to one parent at a time: all of them, or only the first. */
export class ChildScan implements Sink {
  readonly places = [];
  readonly isSatisfied = (): boolean => this.wanted === 'first' && this.found > 0;
  private readonly wanted: 'first' | 'all';
  private readonly source: Source;
  private readonly predicate: Predicate;
  private readonly access: Access | undefined;
  /** The places of the parent's key in its cells, and of the reference in the child. */
  private readonly key: readonly number[];
  private readonly linked: readonly number[];
  /** Whether to count keys without reading rows, which is possible if the children need not meet a condition. */
  private readonly countsKeys: boolean;
  /** The scan for the latest parent, and what the keys of that parent's children start with. */
  private scan: Scan | undefined;
  private prefix = '';
  private found = 0;

  constructor(
    source: Source,
    { reference }: Relation,
    key: readonly number[],
    predicate: Predicate,
    wanted: 'first' | 'all',
  ) {
    this.source = source;
    this.key = key;
    this.linked = reference.places;
    this.predicate = predicate;
    this.wanted = wanted;
    this.access = childAccess(source, reference);
    this.countsKeys = wanted === 'all' && this.access !== undefined && conjunctsOf(predicate).length === 0;
  }

  take(): void {
    this.found += 1;
  }

  prefixOf(cells: Cells): string {
    let prefix = '';
    for (let i = 0; i < this.key.length; i++) prefix += this.keyPart(cells, i);
    return prefix;
  }

  /**
   * Counts the matching children of the parent in `cells`. If the work slice ends first, it sets `Effort.isWaiting`,
   * and resumes on the next call for the same parent.
   */
  count(cells: Cells, prefix = this.prefixOf(cells)): number {
    const { effort } = this.source;
    if (this.scan === undefined || prefix !== this.prefix) {
      this.prefix = prefix;
      this.scan = this.startScan(cells);
      this.found = 0;
      effort.relatedRows += 1;
    } else if (!this.scan.isDone && !this.isSatisfied()) effort.allowProgress();
    const { scan } = this;
    const { examined, bytesRead } = scan;
    // Set the outer scan's count of related rows aside, so that the inner scan does not count them as its own.
    const { relatedRows } = effort;
    effort.relatedRows = 0;
    cells.keep();
    // Cache misses must not interrupt this scan. After a pause the parent row is offered again, which counts as work,
    // and work must not depend on the cache.
    if (!this.isSatisfied()) scan.advance(Number.POSITIVE_INFINITY, false);
    effort.relatedRows = relatedRows + scan.examined - examined;
    cells.bytesRead += scan.bytesRead - bytesRead;
    effort.isWaiting = !this.isSatisfied() && !scan.isDone;
    return this.countsKeys ? scan.examined : this.found;
  }

  /** One column of the parent's key, as the child's keys hold it. */
  private keyPart(cells: Cells, index: number): string {
    const column = this.source.table.columns[this.linked[index] as number] as Column;
    return packedKeyPart(column, cells.memory, cells.offsets[this.key[index] as number] as number);
  }

  private startScan(cells: Cells): Scan {
    const { access, prefix, predicate } = this;
    if (access === undefined) {
      const parts = this.linked.map((place, i) =>
        testOf(place, 'eq', this.keyPart(cells, i), cells.comparable(this.key[i] as number)),
      );
      const filter: Predicate = { kind: 'and', parts: [...parts, predicate] };
      return this.newScan(this.source.accesses[0] as Access, filter).restart({ low: '', high: undefined });
    }
    return (this.scan ?? this.newScan(access, predicate)).restart({ low: prefix, high: afterPrefix(prefix) });
  }

  private newScan(access: Access, filter: Predicate): Scan {
    const { table, effort } = this.source;
    const route = { legs: [{ access, ranges: [], filter }], score: 1, orderedColumns: 0, descending: false };
    return new Scan(table, route, this.countsKeys ? null : this, effort);
  }
}

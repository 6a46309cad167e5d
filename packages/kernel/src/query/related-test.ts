import type { Relation } from '../constraints/relations.ts';
import type { QueryTable } from '../state/state.ts';
import { afterPrefix } from '../values/key.ts';
import { packedKeyPart } from '../values/row-view.ts';
import type { Column } from '../values/value.ts';
import type { Cells } from './cells.ts';
import { withLength } from './key-table.ts';
import { Matcher } from './matcher.ts';
import { ParentCache } from './parent-cache.ts';
import { childAccess, type RelatedTables } from './related-tables.ts';
import type { Access } from './routes.ts';
import { Scan, type Sink } from './scan.ts';
import type { Source } from './search.ts';
import { type Predicate, testOf } from './predicate.ts';

// Tests one row's related rows. A row can have more of them than fit into a slice. The probe then sets `Effort.isWaiting`, the scan
// pauses before the row, and the probe continues when it is asked about that row again.

/** Evaluates a test for one scan. The result means nothing if it leaves `Effort.isWaiting` set. */
export interface Probe {
  holds(cells: Cells): boolean;
}

/** A condition on the rows of a relation. It holds if one of them matches. */
export class RelatedTest {
  readonly kind = 'related';
  /** The columns that lead to the related rows, and the first of them. */
  readonly places: readonly number[];
  readonly place: number;
  readonly tables: RelatedTables;
  /** The table whose rows it tests. */
  readonly from: QueryTable;
  readonly relation: Relation;
  /** Compiled against the related table. */
  readonly predicate: Predicate;
  /** The result for a row without a parent. A path then has the value null, which its condition may accept. */
  readonly ifMissing: boolean;
  private verdicts: Verdicts | undefined;

  constructor(tables: RelatedTables, from: QueryTable, relation: Relation, predicate: Predicate, ifMissing: boolean) {
    this.tables = tables;
    this.from = from;
    this.relation = relation;
    this.predicate = predicate;
    this.ifMissing = ifMissing;
    this.places = relation.isMany ? from.keyPlaces : relation.reference.places;
    this.place = this.places[0] as number;
  }

  get source(): Source {
    return this.tables.source(this.relation.table);
  }

  /** Scans take turns, so each needs a probe of its own. They share what is known about parents. */
  probe(): Probe {
    if (this.relation.isMany) return new ChildProbe(this);
    const { table, effort } = this.source;
    this.verdicts ??= { cache: new ParentCache(table, this.places, effort), byParent: new Uint8Array(16) };
    return new ParentProbe(this, this.verdicts);
  }
}

const [unknown, fails, passes] = [0, 1, 2];

interface Verdicts {
  readonly cache: ParentCache;
  byParent: Uint8Array;
}

class ParentProbe implements Probe {
  private readonly test: RelatedTest;
  private readonly verdicts: Verdicts;
  private readonly matcher: Matcher;

  constructor(test: RelatedTest, verdicts: Verdicts) {
    this.test = test;
    this.verdicts = verdicts;
    this.matcher = new Matcher(test.predicate, test.source.table);
  }

  holds(cells: Cells): boolean {
    const { verdicts, matcher, test } = this;
    const { effort } = test.tables;
    if (effort.isWaiting) return false;
    const { cache } = verdicts;
    const number = cache.numberOf(cells);
    if (cache.isNew) {
      verdicts.byParent = withLength(verdicts.byParent, number + 1);
      verdicts.byParent[number] = unknown;
      cache.hold(1);
    } else if (verdicts.byParent[number] !== unknown) return verdicts.byParent[number] === passes;
    const row = cache.find(cells);
    const holds = row === undefined ? test.ifMissing : matcher.matches(row);
    effort.work += matcher.extraWork;
    cells.bytesRead += matcher.cells.bytesRead;
    matcher.cells.bytesRead = 0;
    if (!effort.isWaiting) verdicts.byParent[number] = holds ? passes : fails;
    return holds;
  }
}

/** Ends its scan after the first row. */
class Existence implements Sink {
  readonly places = [];
  readonly isSatisfied = (): boolean => this.isFound;
  isFound = false;

  take(): void {
    this.isFound = true;
  }
}

class ChildProbe implements Probe {
  private readonly test: RelatedTest;
  private readonly source: Source;
  private readonly access: Access | undefined;
  /** The reference's columns in the child. */
  private readonly columns: readonly Column[];
  private readonly sink = new Existence();
  /** The scan for the latest parent, and what the keys of that parent's children start with. */
  private scan: Scan | undefined;
  private prefix = '';

  constructor(test: RelatedTest) {
    const { source, relation } = test;
    this.test = test;
    this.source = source;
    this.access = childAccess(source, relation.reference);
    this.columns = relation.reference.places.map((place) => source.table.columns[place] as Column);
  }

  holds(cells: Cells): boolean {
    const { sink, test } = this;
    const { effort } = this.source;
    if (effort.isWaiting) return false;
    let prefix = '';
    for (let i = 0; i < test.places.length; i++) prefix += this.keyPart(cells, i);
    if (this.scan === undefined || prefix !== this.prefix) {
      this.prefix = prefix;
      this.scan = this.startScan(cells);
      sink.isFound = false;
      effort.relatedRows += 1;
    }
    const { scan } = this;
    const { examined, bytesRead } = scan;
    // The inner scan must count only the lookups for its own rows.
    const { relatedRows } = effort;
    effort.relatedRows = 0;
    cells.keep();
    // Offering the row again counts as work, so the cache must not cause that.
    if (!sink.isFound) scan.advance(Number.POSITIVE_INFINITY, false);
    effort.relatedRows = relatedRows + scan.examined - examined;
    cells.bytesRead += scan.bytesRead - bytesRead;
    effort.isWaiting = !sink.isFound && !scan.isDone;
    return sink.isFound;
  }

  /** One column of the parent's key, as the child's keys hold it. */
  private keyPart(cells: Cells, index: number): string {
    const at = cells.offsets[this.test.places[index] as number] as number;
    return packedKeyPart(this.columns[index] as Column, cells.memory, at);
  }

  private startScan(cells: Cells): Scan {
    const { access, prefix, test } = this;
    if (access === undefined) {
      const parts = test.relation.reference.places.map((place, i): Predicate => {
        const value = cells.comparable(test.places[i] as number);
        return testOf(place, 'eq', this.keyPart(cells, i), value);
      });
      const filter: Predicate = { kind: 'and', parts: [...parts, test.predicate] };
      return this.newScan(this.source.accesses[0] as Access, filter).restart({ low: '', high: undefined });
    }
    return (this.scan ?? this.newScan(access, test.predicate)).restart({ low: prefix, high: afterPrefix(prefix) });
  }

  private newScan(access: Access, filter: Predicate): Scan {
    const { table, effort } = this.source;
    const route = { legs: [{ access, ranges: [], filter }], score: 1, orderedColumns: 0, descending: false };
    return new Scan(table, route, this.sink, effort);
  }
}

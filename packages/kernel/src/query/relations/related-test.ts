import type { Cells } from '../../conditions/cells.ts';
import { Matcher } from '../../conditions/matcher.ts';
import type { Predicate, Probe, ProbedTest } from '../../conditions/predicate.ts';
import type { Relation } from '../../schema/relations.ts';
import type { QueryTable } from '../../state/state.ts';
import { withLength } from '../scan/key-table.ts';
import type { Source } from '../scan/search.ts';
import { ChildScan } from './child-scan.ts';
import { ParentCache } from './parent-cache.ts';
import type { RelatedTables } from './related-tables.ts';

// Tests one row's related rows. A row can have more of them than fit into a slice. The probe then sets
// `Effort.isWaiting`, the scan pauses before the row, and the probe continues when it is asked about that row again.

/** A condition on the rows of a relation. It holds if one of them matches. */
export class RelatedTest implements ProbedTest {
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
  /**
   * The result for a row that has no parent. A path such as `customer.name` is then null, so this is true if the
   * condition accepts null.
   */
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

  /**
   * Creates the evaluator for one scan. A query's scans run interleaved, so each needs its own, but they share the
   * cached result for each parent row.
   */
  probe(): Probe {
    if (this.relation.isMany) return childProbe(this);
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

function childProbe({ source, relation, places, predicate }: RelatedTest): Probe {
  const children = new ChildScan(source, relation, places, predicate, 'first');
  return { holds: (cells) => !source.effort.isWaiting && children.count(cells) > 0 };
}

import type { Column, Working } from '@kimberlite/language';
import { isSameHash } from '@kimberlite/language/packed';
import type { ChangeView } from '../history/change-chunk.ts';
import { columnsHash } from '../rows/entry-hash.ts';
import { layoutOf } from '../state/make-table.ts';
import { FilterIndex } from './filter-index.ts';
import type { ChangeReading } from './read-changes.ts';

/** Work after which routing pauses. */
const pauseWork = 512;
/** Work to compile one condition, apart from its keys. */
const compileWork = 8;

const areSame = (a: readonly Column[], b: readonly Column[] | null): boolean =>
  b !== null && isSameHash(columnsHash(a), columnsHash(b));

/** The readings of one table. */
class TableReadings {
  readonly all = new Set<ChangeReading>();
  /** The columns for which `index` is built: those of the changes, and the table's current ones. */
  private columns: readonly Column[] | null = null;
  private current: readonly Column[] | null = null;
  private index: FilterIndex<ChangeReading> | null = null;
  /** Not in `index` yet. Indexing waits for a change, so a table without writes costs nothing. */
  private unindexed = new Set<ChangeReading>();

  add(reading: ChangeReading): void {
    this.all.add(reading);
    this.unindexed.add(reading);
  }

  delete(reading: ChangeReading): void {
    this.all.delete(reading);
    if (!this.unindexed.delete(reading)) this.index?.delete(reading);
  }

  isIndexedFor(columns: readonly Column[], current: readonly Column[]): boolean {
    return this.unindexed.size === 0 && this.columns === columns && this.current === current;
  }

  *indexFor(columns: readonly Column[], current: readonly Column[]): Working<void> {
    if (this.index === null || !areSame(columns, this.columns) || !areSame(current, this.current)) {
      this.index = new FilterIndex(layoutOf(columns));
      this.unindexed = new Set(this.all);
    }
    this.columns = columns;
    this.current = current;
    for (const reading of this.unindexed) {
      this.unindexed.delete(reading);
      const matcher = reading.newMatcher(columns, current);
      yield compileWork + (matcher === null ? 0 : this.index.add(reading, matcher.predicate));
    }
  }

  /** Appends the sets of readings that may want the change, and returns the work. */
  findCandidates({ before, after }: ChangeView, found: ReadonlySet<ChangeReading>[]): number {
    if (before === null && after === null) found.push(this.all);
    if (before !== null) this.index?.findCandidates(before, found);
    if (after !== null) this.index?.findCandidates(after, found);
    return this.index?.cost ?? 0;
  }
}

/** Assigns the changes of one tenant to many readings, with work in proportion to the readings that they concern. */
export class ChangeRouter {
  private readonly ofAllTables = new Set<ChangeReading>();
  private readonly byTable = new Map<string, TableReadings>();

  add(reading: ChangeReading): void {
    const { table } = reading;
    if (table === null) return void this.ofAllTables.add(reading);
    const readings = this.byTable.get(table) ?? new TableReadings();
    this.byTable.set(table, readings);
    readings.add(reading);
  }

  delete(reading: ChangeReading): void {
    const { table } = reading;
    if (table === null) return void this.ofAllTables.delete(reading);
    const readings = this.byTable.get(table);
    readings?.delete(reading);
    if (readings?.all.size === 0) this.byTable.delete(table);
  }

  /**
   * Returns the ascending indexes of the changes that each reading wants. A reading that is added during a pause may get
   * only some of them. `currents` is the result of `currentColumns` for the changes.
   */
  *route(
    changes: readonly ChangeView[],
    currents: readonly (readonly Column[])[] = [],
  ): Working<ReadonlyMap<ChangeReading, readonly number[]>> {
    const wanted = new Map<ChangeReading, number[]>();
    let work = 0;
    for (const [i, change] of changes.entries()) {
      const candidates: ReadonlySet<ChangeReading>[] = [this.ofAllTables];
      const readings = this.byTable.get(change.table);
      const current = currents[i] ?? change.columns;
      if (readings?.isIndexedFor(change.columns, current) === false) yield* readings.indexFor(change.columns, current);
      work += 1 + (readings?.findCandidates(change, candidates) ?? 0);
      for (const set of candidates) {
        for (const reading of set) {
          const own = wanted.get(reading);
          if (own?.at(-1) !== i && reading.wants(change, current)) {
            if (own === undefined) wanted.set(reading, [i]);
            else own.push(i);
          }
          work += reading.testWork;
          if (work < pauseWork) continue;
          yield work;
          work = 0;
        }
      }
      if (work < pauseWork) continue;
      yield work;
      work = 0;
    }
    yield work;
    return wanted;
  }
}

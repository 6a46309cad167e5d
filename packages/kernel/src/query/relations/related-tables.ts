import { assert, ok, type Result } from '@kimberlite/base';
import type { KernelError, Query } from '@kimberlite/language';
import type { StoredReference } from '../../state/schema-records.ts';
import type { QueryTable } from '../../state/state.ts';
import { historicalTable } from '../past/historical-table.ts';
import type { Effort, Steps } from '../plan/effort.ts';
import { accessesOf, type QueryState, referenceAccessName } from '../plan/prepare-query.ts';
import { relatedTablesOf } from '../plan/query-tables.ts';
import type { Access } from '../plan/routes.ts';
import type { Source } from '../scan/search.ts';

/** The tables that one query reads through relations, all as of the same moment. */
export class RelatedTables {
  readonly state: QueryState;
  readonly effort: Effort;
  /** Whether a row may lack the row that it refers to: in the past, or before the end of a transaction. */
  readonly mayDangle: boolean;
  private readonly sources = new Map<string, Source>();

  private constructor(state: QueryState, effort: Effort, mayDangle: boolean) {
    this.state = state;
    this.effort = effort;
    this.mayDangle = mayDangle;
  }

  /**
   * Opens every table that `queryTables` finds beyond the query's own. With `latestUs` null, the query's `at` is
   * ignored. Errors: those of `historicalTable`.
   */
  static *open(
    state: QueryState,
    own: QueryTable,
    asked: Query,
    latestUs: number | null,
    effort: Effort,
  ): Steps<Result<RelatedTables, KernelError>> {
    const at = latestUs === null ? undefined : asked.at;
    const related = new RelatedTables(state, effort, at !== undefined || effort.isInLog);
    for (const present of relatedTablesOf(state, own, asked)) {
      const whole = { tenantId: asked.tenantId, table: present.name };
      const past = at && (yield* historicalTable(state, whole, at, latestUs ?? 0, effort, asked));
      if (past?.ok === false) return past;
      const { table, accesses } = past?.value ?? { table: present, accesses: accessesOf(state, present) };
      // Register the rows with `effort`, so that each later slice first catches up with newer writes to them.
      if (!effort.prepare(table.rows)) yield;
      related.sources.set(present.name, { table, accesses, effort });
    }
    return ok(related);
  }

  get names(): readonly string[] {
    return [...this.sources.keys()];
  }

  /** The rows and accesses of a relation's table. A query can read no table that `queryTables` does not name. */
  source({ name }: Pick<QueryTable, 'name'>): Source {
    const source = this.sources.get(name);
    assert(source !== undefined, 'queryTables names every table that a query reads');
    return source;
  }
}

/**
 * The access whose keys start with a reference's columns. Its index may be missing in the past, or while it is built.
 */
export function childAccess({ table, accesses }: Source, { places }: StoredReference): Access | undefined {
  if (places.every((place, i) => table.keyPlaces[i] === place)) return accesses[0];
  const name = referenceAccessName(table, places);
  return accesses.find((access) => access.name === name);
}

import type { Aggregates, CommandInput, QueryInput } from '@kimberlite/kernel';

interface Projection {
  readonly projection: string;
  readonly table: string;
  readonly groupBy: readonly string[];
  readonly aggregates: Aggregates;
}

/** One projection with a single group, and one with a group per value, so that writes create and remove groups. */
const projections: readonly Projection[] = [
  {
    projection: 'together',
    table: 'rows',
    groupBy: [],
    aggregates: { n: 'count', ids: { sum: 'id' }, first: { min: 'value' }, last: { max: 'value' } },
  },
  { projection: 'values', table: 'rows', groupBy: ['value'], aggregates: { n: 'count', ids: { sum: 'id' } } },
];

export const createProjections = (tenantId: number): readonly CommandInput[] =>
  projections.map((each) => ({ type: 'CreateProjection', tenantId, ...each }));

/** For each projection, a query that reads it and one that computes the same result from the table. */
export const comparisons = (tenantId: number): readonly (readonly [kept: QueryInput, computed: QueryInput])[] =>
  projections.map(({ projection, table, groupBy, aggregates }) => [
    { tenantId, table: projection },
    { tenantId, table, aggregates, ...(groupBy.length === 0 ? {} : { groupBy }) },
  ]);

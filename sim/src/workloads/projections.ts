import type { Aggregates, CommandInput, QueryInput } from '@kimberlite/kernel';

interface Projection {
  readonly projection: string;
  readonly table: string;
  readonly groupBy: readonly string[];
  readonly aggregates: Aggregates;
}

/** One group of all rows, and one for each value: every write makes a group and takes another away. */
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

/** What each projection shows, and the same reckoned of the rows by the one who asks. */
export const comparisons = (tenantId: number): readonly (readonly [kept: QueryInput, reckoned: QueryInput])[] =>
  projections.map(({ projection, table, groupBy, aggregates }) => [
    { tenantId, table: projection },
    { tenantId, table, aggregates, ...(groupBy.length === 0 ? {} : { groupBy }) },
  ]);

import { KimberliteError, type layoutOf } from '@kimberlite/client/internal';
import { type ExpectedTypes, type Row, typeSet } from '@kimberlite/kernel';

// In a module that declares no `edition`, a typed table can return a value that its TypeScript type excludes, such as a
// bigint from an `int` column that is typed as `number`. The handler then computes a wrong result, or fails far from
// the cause. From edition 0.6 on, such a read fails and names the column.

type Layout = ReturnType<typeof layoutOf>;

/** The members of a query that add members to its rows. */
interface Shape {
  readonly select?: readonly string[] | undefined;
  readonly groupBy?: readonly unknown[] | undefined;
  readonly aggregates?: object | undefined;
  readonly computed?: object | undefined;
  readonly with?: Readonly<Record<string, Shape | true | undefined>> | undefined;
}

const wholeRow: Shape = {};
const microseconds = typeSet('microseconds');

const mapValues = <T>(record: Readonly<Record<string, T>>, map: (value: T) => T): Record<string, T> =>
  Object.fromEntries(Object.entries(record).map(([name, value]) => [name, map(value)]));

/**
 * Tightens the expected column types, so that a number of microseconds is no longer accepted for a timestamp, nor the
 * reverse.
 */
export const withoutMicroseconds = (types: ExpectedTypes): ExpectedTypes =>
  mapValues(types, (columns) => mapValues(columns, (set) => set & ~microseconds));

/**
 * Whether the handler's types know this member of a row, from the table's definition or from the query. False for a
 * column that a newer release has added.
 */
const isTyped = (name: string, layout: Layout, { select = [], groupBy = [], aggregates, computed }: Shape): boolean =>
  layout.types.has(name) ||
  [...select, ...groupBy].includes(name) ||
  Object.hasOwn({ ...aggregates, ...computed }, name);

const beyondNumbers = (table: string, column: string): KimberliteError =>
  new KimberliteError({
    code: 'TypeMismatch',
    message: `"${column}" of table "${table}" is an integer beyond 2^53, which a number cannot hold; define its column as decimal, or read it as a bigint with tx.table('${table}')`,
    retryable: false,
    outcome: 'not-applied',
    details: { table, column, expected: 'int' },
  });

/** Throws if a converted row, or one of its related rows, has a bigint. */
export function refuseBigints(row: Row, layout: Layout, shape: Shape = wholeRow): void {
  for (const name in row) {
    if (typeof row[name] === 'bigint' && isTyped(name, layout, shape))
      throw beyondNumbers(layout.definition.name, name);
  }
  for (const name in shape.with) {
    const related = layout.related(name);
    const level = shape.with[name];
    const member = row[name] as Row | Row[] | null | undefined;
    if (related === undefined || typeof member !== 'object' || member === null) continue;
    for (const each of Array.isArray(member) ? member : [member])
      refuseBigints(each, related, level === true ? wholeRow : level);
  }
}

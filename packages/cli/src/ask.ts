import type { Plan } from '@kimberlite/kernel';
import { toJson } from '@kimberlite/wire';
import { asQuery, type Database } from './cluster.ts';

/** All that reading needs of a client. */
export type Reader = Pick<Database, 'query'>;

/** The output of `query --json`. */
export interface QueryDocument {
  readonly rows: readonly Readonly<Record<string, unknown>>[];
  readonly cursor?: string;
  readonly position: number;
  readonly timestamp: number;
  /** The query plan. Present only if the query sets `explain`. */
  readonly plan?: Plan;
}

export async function ask(client: Reader, query: unknown): Promise<QueryDocument> {
  const { rows, ...rest } = await client.query(asQuery(query));
  // Through JSON's edge: an int beyond 2^53 becomes a decimal string, bytes base64.
  return { ...rest, rows: rows.map((row) => jsonRow(row)) };
}

function jsonRow(row: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, toJson(value)]));
}

import type { Database } from '@kimberlite/client';
import type { Plan, Query } from '@kimberlite/kernel';
import { toJson } from '@kimberlite/wire';

/** The part of a client that queries need. */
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

/** Reads one page of a query, with its values in their JSON form. */
export async function ask(client: Reader, query: unknown): Promise<QueryDocument> {
  // The SDK validates the query.
  const { rows, ...rest } = await client.query(query as Query);
  // An int beyond 2^53 becomes a decimal string, bytes base64.
  return { ...rest, rows: rows.map((row) => jsonRow(row)) };
}

function jsonRow(row: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, toJson(value)]));
}

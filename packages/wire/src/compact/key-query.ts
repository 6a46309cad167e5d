import type { KeyRead } from '@kimberlite/language/shapes';
import type { Query, Value } from '@kimberlite/language';
import { rowOfFields } from '@kimberlite/language/packed';

/**
 * Builds the query for `Table.get`. Its limit is 2, because a second matching row reveals that `key` is not a complete
 * primary key.
 */
export function keyQuery(tenantId: number, table: string, key: object, select?: readonly string[]): Query {
  const where = Object.fromEntries(Object.entries(key).map(([column, value]) => [column, { eq: value as Value }]));
  return select === undefined ? { tenantId, table, where, limit: 2 } : { tenantId, table, where, select, limit: 2 };
}

export const queryOfGet = ({ tenantId, table, key, select }: KeyRead): Query =>
  keyQuery(tenantId, table, rowOfFields(key), select);

import type { KeyRead } from '@kimberlite/language/shapes';
import type { Query, Value } from '@kimberlite/language';
import { rowOfFields } from '@kimberlite/language/packed';

/** The query behind `Table.get`. It asks for a second row, which shows that the key is incomplete. */
export function keyQuery(tenantId: number, table: string, key: object, select?: readonly string[]): Query {
  const where = Object.fromEntries(Object.entries(key).map(([column, value]) => [column, { eq: value as Value }]));
  return select === undefined ? { tenantId, table, where, limit: 2 } : { tenantId, table, where, select, limit: 2 };
}

export const queryOfGet = ({ tenantId, table, key, select }: KeyRead): Query =>
  keyQuery(tenantId, table, rowOfFields(key), select);

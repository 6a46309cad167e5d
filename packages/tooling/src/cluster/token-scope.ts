import { readUnverifiedToken } from '@kimberlite/auth';
import type { Caller, Grant } from '@kimberlite/base';
import type { Reader } from './ask.ts';
import type { Endpoints } from './connect.ts';

/**
 * What the token claims to allow, without verifying it. This only decides which tenants and tables to list; the cluster
 * enforces the permissions.
 */
export const grantOf = ({ token }: Endpoints): Caller | null =>
  token === undefined ? null : readUnverifiedToken(token());

/**
 * For each system table, the column that holds a table's or projection's name. A token that is limited to certain
 * tables may read the system table only by filtering on this column.
 */
const nameColumns = new Map([
  ['$tables', 'table'],
  ['$indexes', 'table'],
  ['$projections', 'projection'],
]);

/** Narrows listings of all tenants or all tables to those that the grant covers. Not for queries that a user wrote. */
export function scopedReader(client: Reader, grant: Grant | null): Reader {
  if (grant === null) return client;
  const { tenantId, tables } = grant;
  const query: Reader['query'] = async (asked, options) => {
    if (asked.table === '$tenants' && tenantId !== 'all') {
      if (tables === null) return client.query({ ...asked, tenantId }, options);
      // Return only the tenant's id, because a token for selected tables may not read the tenant's name or quotas.
      return { ...(await query({ tenantId, table: '$tables' }, options)), rows: [{ tenantId }] };
    }
    const column = nameColumns.get(asked.table);
    if (tables === null || column === undefined || asked.where !== undefined) return client.query(asked, options);
    const names = [...new Set(tables)].sort();
    const pages = await Promise.all(
      names.map((name) => client.query({ ...asked, where: { [column]: name } }, options)),
    );
    return pages.reduce((all, page) => ({ ...page, rows: [...all.rows, ...page.rows] }));
  };
  return { query };
}

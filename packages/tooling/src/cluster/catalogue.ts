import type { Grant } from '@kimberlite/base';
import { ask, type QueryDocument, type Reader } from './ask.ts';

type Row = Readonly<Record<string, unknown>>;

/** Every page of a query. */
export async function askWhole(client: Reader, query: Row): Promise<QueryDocument> {
  const rows: Row[] = [];
  let page = await ask(client, query);
  rows.push(...page.rows);
  while (page.cursor !== undefined) {
    page = await ask(client, { ...query, cursor: page.cursor });
    rows.push(...page.rows);
  }
  const { position, timestamp } = page;
  return { rows, position, timestamp };
}

/** With `tenantId`, reads only that tenant's row, which needs no token for all tenants. */
export const listTenants = (client: Reader, tenantId = 0): Promise<QueryDocument> =>
  askWhole(client, { tenantId, table: '$tenants' });

export async function listTables(client: Reader, tenantId: number | undefined): Promise<QueryDocument> {
  if (tenantId !== undefined) return withTenant(await askWhole(client, { tenantId, table: '$tables' }), tenantId);
  const tenants = await listTenants(client);
  const lists = await Promise.all(
    tenants.rows.map(async (tenant) => {
      const id = Number(tenant['tenantId']);
      return withTenant(await askWhole(client, { tenantId: id, table: '$tables' }), id);
    }),
  );
  const last = lists.at(-1) ?? tenants;
  return { rows: lists.flatMap((list) => list.rows), position: last.position, timestamp: last.timestamp };
}

const withTenant = (document: QueryDocument, tenantId: number): QueryDocument => ({
  ...document,
  rows: document.rows.map((row) => ({ tenantId, ...row })),
});

/** The column by which a token for some tables may read each catalogue. */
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
      // Such a token may not read its tenant's name or quotas.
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

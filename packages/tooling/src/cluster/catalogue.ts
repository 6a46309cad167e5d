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

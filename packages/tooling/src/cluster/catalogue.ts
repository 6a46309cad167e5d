import { needsStringDefaults } from '@kimberlite/wire';
import { reportOf } from '../failure.ts';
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

/**
 * Adds the `stringDefaults` column to a row of `listTables`, if `listedDefault` needs it to interpret the table's
 * column defaults.
 */
export async function withStringDefaults(client: Reader, row: Row): Promise<Row> {
  if (!needsStringDefaults(row)) return row;
  const { tenantId, table } = row;
  try {
    const { rows } = await ask(client, { tenantId, table: '$tables', where: { table }, select: ['stringDefaults'] });
    const stringDefaults = rows[0]?.['stringDefaults'];
    return Array.isArray(stringDefaults) && stringDefaults.length > 0 ? { ...row, stringDefaults } : row;
  } catch (error) {
    // Nodes before protocol version 4 lack the column.
    if (reportOf(error).code === 'ColumnNotFound') return row;
    throw error;
  }
}

const withTenant = (document: QueryDocument, tenantId: number): QueryDocument => ({
  ...document,
  rows: document.rows.map((row) => ({ tenantId, ...row })),
});

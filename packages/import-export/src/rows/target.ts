import {
  ask,
  fail,
  listTables,
  type Reader,
  reportOf,
  schemaOf,
  type TableSchema,
  UsageFailure,
} from '@kimberlite/tooling';
import { linksOf, type TableLinks } from '../references/table-links.ts';

/** The table that an import writes to. */
export interface Target {
  readonly tenantId: number;
  readonly table: string;
  readonly hasTenant: boolean;
  /** Null if the table does not exist yet. */
  readonly schema: TableSchema | null;
  /** Absent if the table does not exist yet. */
  readonly links?: TableLinks;
}

async function tenantOfTable(reader: Reader, table: string): Promise<number> {
  const { rows } = await listTables(reader, undefined);
  const owners = rows.filter((row) => row['table'] === table).map((row) => Number(row['tenantId']));
  const [owner] = owners;
  if (owner !== undefined && owners.length === 1) return owner;
  const problem = owner === undefined ? 'No tenant has' : `Tenants ${owners.join(', ')} each have`;
  throw new UsageFailure(`${problem} a table "${table}". Select a tenant with --tenant.`);
}

/** Looks the table up. Without a tenant id, exactly one tenant must have a table of that name. */
export async function findTarget(
  reader: Reader,
  { tenant, table, create }: { readonly tenant?: number; readonly table: string; readonly create?: boolean },
): Promise<Target> {
  const tenantId = tenant ?? (await tenantOfTable(reader, table));
  const found = await ask(reader, { tenantId, table: '$tables', where: { table } }).catch((error: unknown) => {
    if (reportOf(error).code === 'TenantNotFound') return null;
    throw error;
  });
  const row = found?.rows[0];
  if (row === undefined && create !== true) {
    const fix = 'Pass --create to create it from the file.';
    if (found === null) throw fail('TenantNotFound', `There is no tenant ${tenantId}.`, fix);
    throw fail('TableNotFound', `There is no table "${table}" in tenant ${tenantId}.`, fix);
  }
  if (row === undefined) return { tenantId, table, hasTenant: found !== null, schema: null };
  return { tenantId, table, hasTenant: true, schema: schemaOf(row), links: linksOf(row) };
}

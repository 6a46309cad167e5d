import { reportOf } from '@kimberlite/tooling';
import type { Database } from '@kimberlite/client';
import type { ImportPlan } from './plan-import.ts';
import type { Target } from './target.ts';

/**
 * Creates the tenant, the table or the columns that a plan needs. Returns the position at which the table was created.
 */
export async function createMissing(
  client: Database,
  target: Target,
  plan: ImportPlan,
  signal: AbortSignal,
): Promise<number> {
  const { tenantId, table, hasTenant, schema } = target;
  const { primaryKey, numberedKey } = plan;
  const columns = Object.fromEntries(
    plan.columns
      .filter(({ name }) => schema?.columns.some((column) => column.name === name) !== true)
      .map(({ name, reading, nullable }) => [name, { type: reading.type, nullable }]),
  );
  if (!hasTenant) {
    await client.createTenant({ tenantId, name: `tenant-${tenantId}` }, { signal }).catch((error: unknown) => {
      // Another import may have created it since the check.
      if (reportOf(error).code !== 'TenantAlreadyExists') throw error;
    });
  }
  const tenant = client.tenant(tenantId);
  if (schema === null) {
    const key = numberedKey === null ? {} : { [numberedKey]: 'int' as const };
    return (await tenant.createTable(table, { columns: { ...key, ...columns }, primaryKey }, { signal })).position;
  }
  if (Object.keys(columns).length > 0) await tenant.alterTable(table, { add: columns }, { signal });
  return schema.created;
}

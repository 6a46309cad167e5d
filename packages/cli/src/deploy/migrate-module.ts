import { type Database, KimberliteError, type MigrateOptions, type Migration, type Schema } from '@kimberlite/client';
import { ofModule } from '@kimberlite/client/internal';
import type { LoadedFunctions } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';

/** The arguments of `Tenant.migrate`, which checks their contents. */
export interface ModuleSchema {
  readonly tables: Schema;
  readonly options: MigrateOptions;
}

const optionNames: readonly string[] = ['steps', 'version', 'extraColumns'];

/** Reads the exports `tables` and `migration`. */
export function schemaOf({ exports: { tables, migration = {} } }: Pick<LoadedFunctions, 'exports'>): ModuleSchema {
  if (typeof tables !== 'object' || tables === null) {
    throw fail('FunctionsInvalid', 'The module does not export its tables.', 'Add `export const tables = [ … ]`.');
  }
  const isObject = typeof migration === 'object' && migration !== null;
  if (!isObject || Object.keys(migration).some((name) => !optionNames.includes(name))) {
    const fix = `Export an object with any of ${optionNames.join(', ')}.`;
    throw fail('FunctionsInvalid', "The module's export `migration` is invalid.", fix);
  }
  const { steps } = migration as MigrateOptions;
  const marked = Array.isArray(steps) && { steps: steps.map((step) => ({ ...step, [ofModule]: true })) };
  return { tables: tables as Schema, options: { ...migration, ...marked } };
}

/** Creates the tenant if it is missing, and brings its tables to their definitions. */
export async function migrateModule(
  client: Database,
  tenantId: number,
  { tables, options }: ModuleSchema,
  dryRun = false,
): Promise<Migration> {
  const migrate = (): Promise<Migration> => client.tenant(tenantId).migrate(tables, { dryRun, ...options });
  // Try the migration first, and create the tenant only if it is missing. A token for one tenant may not send
  // CreateTenant, even if that tenant exists.
  try {
    return await migrate();
  } catch (error) {
    if (!(error instanceof KimberliteError) || error.code !== 'TenantNotFound') throw error;
  }
  if (dryRun) return { changes: [`create tenant ${tenantId} and all its tables`], refused: [] };
  await client.createTenant({ tenantId, name: `tenant-${tenantId}` }, { ifNotExists: true });
  const migration = await migrate();
  return { ...migration, changes: [`create tenant ${tenantId}`, ...migration.changes] };
}

import { escapeControls } from '@kimberlite/base';
import { scheduleCrons } from '@kimberlite/node';
import { withClient } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { besideModule } from '../beside-module.ts';
import { type Context, endpointsOf, examples, type ExitCode, printJson, withCluster } from '../context.ts';
import { requireFunctions } from '../machine-option.ts';
import { migrateModule, schemaOf } from '../deploy/migrate-module.ts';
import { type TenantFlags, tenantOf, withTenant } from '../tenant-command.ts';
import { line } from '../terminal.ts';

interface Flags extends TenantFlags {
  readonly dryRun?: boolean;
}

export function addMigrate(program: Command, context: Context): void {
  const command = withTenant(withCluster(program.command('migrate')))
    .summary("create or update the tenant and tables of an application's module")
    .description(
      'Create the tenant if it is missing, and bring its tables to the definitions that the module exports as `tables`.\n' +
        'The export `migration` may hold steps and a version. Data is dropped only by a step.\n' +
        'Cron jobs are added, changed and removed to match the export `crons`.',
    )
    .argument('<module>', 'read the tables from this module of functions')
    .option('--dry-run', 'print the plan and change nothing')
    .action(async (path: string, flags: Flags) => {
      process.exitCode = await besideModule(context, () => migrate(context, path, flags));
    });
  examples(command, [
    ['see what a release would change', 'kimberlite migrate app.ts --tenant 1 --dry-run'],
    ['apply it', 'kimberlite migrate app.ts --tenant 1'],
  ]);
}

async function migrate(context: Context, path: string, flags: Flags): Promise<ExitCode> {
  const endpoints = endpointsOf(context, flags);
  const tenantId = tenantOf(flags, endpoints);
  const module = await requireFunctions(context, path);
  const schema = schemaOf(module);
  const migration = await withClient(endpoints, async (client) => {
    const tables = await migrateModule(client, tenantId, schema, flags.dryRun);
    const jobs = await scheduleCrons(client, tenantId, module.exports['crons'], { dryRun: flags.dryRun === true });
    return { ...tables, changes: [...tables.changes, ...jobs] };
  });
  const { changes, refused, kept = [] } = migration;
  const ok = refused.length === 0;
  if (flags.json === true) printJson(context, { ok, tenantId, changes, refused, kept });
  else {
    const { out, err } = context.terminal;
    for (const text of changes) line(out, escapeControls(text));
    for (const text of kept) line(out, `left out: ${escapeControls(text)}`);
    for (const text of refused) line(out, `refused: ${escapeControls(text)}`);
    line(err, flags.dryRun === true ? 'Dry run: nothing was changed.' : `Tenant ${tenantId} is up to date.`);
  }
  return ok ? 0 : 1;
}

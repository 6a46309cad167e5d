import { type Endpoints, grantOf, withClient } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { printRow, untilInterrupted } from './commands/exec.ts';
import { type ClusterOptions, type Context, endpointsOf, printJson, wholeNumber } from './context.ts';

export const withTenant = (command: Command): Command =>
  command.option(
    '--tenant <n>',
    "select the tenant (default: the token's, or 1)",
    wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER),
  );

export interface TenantFlags extends ClusterOptions {
  readonly tenant?: number;
}

export function tenantOf({ tenant }: TenantFlags, endpoints: Endpoints): number {
  const own = grantOf(endpoints)?.tenantId;
  return tenant ?? (typeof own === 'number' ? own : 1);
}

/** Submits a command for the selected tenant, and reports it as `exec` does. */
export async function submitOne(context: Context, flags: TenantFlags, command: object): Promise<void> {
  const endpoints = endpointsOf(context, flags);
  const commands = [{ tenantId: tenantOf(flags, endpoints), ...command }];
  for (const row of await withClient(endpoints, (client) => untilInterrupted(client, commands))) {
    if (flags.json === true) printJson(context, row);
    else printRow(context.terminal, row);
    process.exitCode = row.ok ? 0 : 1;
  }
}

import { withClient } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { printRow, untilInterrupted } from './commands/exec.ts';
import { type ClusterOptions, type Context, endpointsOf, printJson, wholeNumber } from './context.ts';

export const withTenant = (command: Command): Command =>
  command.option('--tenant <n>', 'select the tenant', wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER), 1);

/** Submits a command for the selected tenant, and reports it as `exec` does. */
export async function submitOne(
  context: Context,
  flags: ClusterOptions & { readonly tenant: number },
  command: object,
): Promise<void> {
  const commands = [{ tenantId: flags.tenant, ...command }];
  for (const row of await withClient(endpointsOf(context, flags), (client) => untilInterrupted(client, commands))) {
    if (flags.json === true) printJson(context, row);
    else printRow(context.terminal, row);
    process.exitCode = row.ok ? 0 : 1;
  }
}

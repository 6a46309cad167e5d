import { parseIsoTimestamp } from '@kimberlite/kernel';
import { counted, fail, grantOf, UsageFailure, withClient } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type Context, endpointsOf, examples, printJson, wholeNumber, withCluster } from '../context.ts';
import { rowsTable } from '../rows-table.ts';
import type { TenantFlags } from '../tenant-command.ts';
import { line } from '../terminal.ts';
import {
  cancelHeld,
  type Changed,
  discardFailed,
  retryFailed,
  setHold,
  summarize,
  type WorkTenant,
  workTenants,
} from '../work/due-work.ts';

interface Flags extends TenantFlags {
  readonly all?: boolean;
  readonly dueBy?: number;
}

/** Tenants that are handled at once. */
const tenantsAtOnce = 16;

function parseDueBy(text: string): number {
  const us = parseIsoTimestamp(text);
  if (typeof us === 'number') return us;
  throw new UsageFailure(`--due-by must be a time with a zone, such as 2027-01-31T12:00Z, not "${text}".`);
}

export function addWork(program: Command, context: Context): void {
  const work = program
    .command('work')
    .summary('list, retry or hold timers and started actions')
    .description('Manage the timers and started actions that have failed, or that are held after a restore.');
  const add = (name: string, summary: string, description: string, rest = ''): Command =>
    examples(withCluster(work.command(name)), [[summary, `kimberlite work ${name}${rest}`]])
      .summary(summary)
      .description(description)
      .option(
        '--tenant <n>',
        'select one tenant (default: all that the token covers)',
        wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER),
      );
  const ofFailed = (command: Command, verb: string, change: typeof retryFailed): Command =>
    command
      .argument('[name]', 'select the timer of this name, or the action with this runId')
      .option('--all', 'select all that have failed')
      .action(async (name: string | undefined, flags: Flags) => {
        if ((name === undefined) !== (flags.all === true)) throw new UsageFailure('Specify either a name or --all.');
        report(context, flags, verb, await forTenants(context, flags, (tenant) => change(tenant, name)));
      });

  add(
    'list',
    'count the due and failed work of each tenant',
    'List the tenants whose work is held, due or failed. Their $timers and $actions have the details.',
  ).action((flags: Flags) => list(context, flags));
  ofFailed(
    add(
      'retry',
      'run failed work again',
      'Run failed timers and actions again. --all includes timers whose mutation rejected, and leaves out those whose precondition did not hold.',
      ' --all',
    ),
    'Retried',
    retryFailed,
  );
  ofFailed(
    add(
      'discard',
      'remove failed work',
      'Remove failed timers and actions with their input. A repeating timer keeps its schedule.',
      ' close:7 --tenant 1',
    ),
    'Discarded',
    discardFailed,
  );
  add(
    'hold',
    'keep timers and actions from running',
    'Begin no timer or started action, including new ones, until `work release`. Writes and expiries continue.',
  ).action((flags: Flags) => hold(context, flags, true));
  add('release', 'end a hold', 'End a hold. The timers and actions that are due then run.').action((flags: Flags) =>
    hold(context, flags, false),
  );
  add(
    'cancel',
    'drop the held work that is due',
    'Drop the due timers and actions from before the hold, which stays in force. A repeating timer skips to its next due time.',
  )
    .option(
      '--due-by <time>',
      'drop what is due by this time, such as when the old cluster stopped (default: now)',
      parseDueBy,
    )
    .action((flags: Flags) => cancel(context, flags));
  examples(work, [['retry everything after a bad release', 'kimberlite work retry --all']]);
}

/** Returns the results of the tenants for which `visit` does not return null. */
function forTenants<T>(context: Context, flags: Flags, visit: (tenant: WorkTenant) => Promise<T> | null): Promise<T[]> {
  const endpoints = endpointsOf(context, flags);
  const own = grantOf(endpoints)?.tenantId;
  return withClient(endpoints, async (client) => {
    const tenants = await workTenants(client, flags.tenant ?? (typeof own === 'number' ? own : 0));
    const results: T[] = [];
    // Handle frozen tenants last. They reject changes to their timers and actions, and that error ends the command.
    for (const left of [tenants.filter(({ frozen }) => !frozen), tenants.filter(({ frozen }) => frozen)]) {
      while (left.length > 0)
        results.push(...(await Promise.all(left.splice(0, tenantsAtOnce).flatMap((tenant) => visit(tenant) ?? []))));
    }
    return results;
  });
}

function report(context: Context, { json }: Flags, verb: string, changed: readonly Changed[]): void {
  const total = (kind: keyof Changed): number => changed.reduce((sum, each) => sum + each[kind], 0);
  const [timers, actions] = [total('timers'), total('actions')];
  if (json === true) printJson(context, { ok: true, timers, actions });
  else line(context.terminal.out, `${verb} ${counted(timers, 'timer')} and ${counted(actions, 'action')}.`);
}

async function list(context: Context, flags: Flags): Promise<void> {
  const all = await forTenants(context, flags, summarize);
  const tenants = all.filter(({ tenantId: _, ...figures }) => Object.values(figures).some(Boolean));
  if (flags.json === true) printJson(context, { ok: true, tenants });
  else
    line(
      context.terminal.out,
      tenants.length === 0 ? 'No work is held, due or failed.' : rowsTable(context.terminal, tenants),
    );
}

async function hold(context: Context, flags: Flags, held: boolean): Promise<void> {
  const { length: tenants } = await forTenants(context, flags, (tenant) =>
    (tenant.heldAt !== null) === held ? null : setHold(tenant, held),
  );
  if (flags.json === true) printJson(context, { ok: true, held, tenants });
  else line(context.terminal.out, `${held ? 'Held' : 'Released'} the work of ${counted(tenants, 'tenant')}.`);
}

async function cancel(context: Context, flags: Flags): Promise<void> {
  const changed = await forTenants(context, flags, (tenant) =>
    tenant.heldAt === null ? null : cancelHeld(tenant, flags.dueBy),
  );
  if (changed.length === 0) throw fail('NotHeld', 'No work is held.', 'Run `kimberlite work hold` first.');
  report(context, flags, 'Cancelled', changed);
  line(context.terminal.err, 'The remaining work is held until `kimberlite work release`.');
}

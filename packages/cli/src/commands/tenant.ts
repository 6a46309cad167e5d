import { checkRedirect, moveRecord, openCluster, refuseDowngrade } from '@kimberlite/backup';
import { isInForce } from '@kimberlite/base';
import { isOutgoing, type MoveStatus } from '@kimberlite/kernel';
import { askWhole, fail, listTenants, type Reader, statusOf, UsageFailure, withClient } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { rowsTable } from '../rows-table.ts';
import { line } from '../terminal.ts';
import { defineMove, type DestinationFlags, destinationOf, withDestination } from './tenant-move.ts';

type RedirectFlags = DestinationFlags & { readonly skipCheck?: 'endpoints' };

export function addTenant(program: Command, context: Context): void {
  const tenant = program
    .command('tenant')
    .summary('list or freeze tenants, or move one to another cluster')
    .description('List or freeze tenants, or move one to another cluster while it serves.');
  const add = (name: string, summary: string): Command =>
    withCluster(tenant.command(name))
      .summary(summary)
      .argument('<id>', 'select this tenant', wholeNumber('The tenant id', 1, Number.MAX_SAFE_INTEGER));
  const example = (command: Command, rest: string): Command =>
    examples(command, [[command.summary(), `kimberlite tenant ${command.name()}${rest}`]]);

  example(withCluster(tenant.command('list')).summary('list tenants with their sizes and moves'), '')
    .description('List the tenants of a cluster, including those that are arriving or have moved away.')
    .action((flags: ClusterOptions) => list(context, flags));
  defineMove(add('move', 'move a tenant to another cluster while it serves'), context);
  example(add('freeze', "stop a tenant's writes"), ' 7')
    .description("Fail a tenant's writes with TenantFrozen, and hold its timers, expiries and actions. Reads continue.")
    .action((id: number, flags: ClusterOptions) => freeze(context, id, true, flags));
  example(add('unfreeze', 'let a frozen tenant write again'), ' 7')
    .description('Let a frozen tenant write again. Timers and expiries that fell due meanwhile then run.')
    .action((id: number, flags: ClusterOptions) => freeze(context, id, false, flags));
  example(
    withDestination(add('redirect', "change where a moved tenant's clients are sent")),
    ' 7 --to wss://c.internal:7001',
  )
    .description("Change where the old cluster sends a moved tenant's clients. The target must serve the tenant.")
    .addOption(new Option('--skip-check <name>', 'redirect although this check fails').choices(['endpoints']))
    .action((id: number, flags: RedirectFlags) => redirect(context, id, flags));
  example(add('forget', "stop redirecting a moved tenant's clients"), ' 7')
    .description('Remove the record of a moved tenant. Clients that still use the old cluster then get TenantNotFound.')
    .action((id: number, flags: ClusterOptions) => forget(context, id, flags));
  examples(tenant, [['move tenant 7', 'kimberlite tenant move 7 --to wss://b.internal:7001']]);
}

function report(context: Context, { json }: ClusterOptions, fields: object, text: string): void {
  if (json === true) printJson(context, { ok: true, ...fields });
  else line(context.terminal.out, text);
}

/**
 * Whether this cluster redirects the tenant's calls to another cluster because of the move. That also holds for the
 * target of an aborted move, which keeps redirecting all calls to the source, even CreateTenant.
 */
const hasDestination = (move: MoveStatus): boolean =>
  isOutgoing(move) || (move.phase === 'discarded' && move.cluster !== null);

async function listing(client: Reader, hasMoves: boolean) {
  const served = new Map((await listTenants(client)).rows.map((row) => [Number(row['tenantId']), row]));
  const records = hasMoves ? (await askWhole(client, { tenantId: 0, table: '$moves' })).rows : [];
  const shown = (records as unknown as readonly MoveStatus[]).filter(
    (move) => hasDestination(move) || move.phase === 'arriving',
  );
  const moves = new Map(shown.map((move) => [move.tenantId, move]));
  return [...new Set([...served.keys(), ...moves.keys()])]
    .sort((a, b) => a - b)
    .map((tenantId) => {
      const [row, move] = [served.get(tenantId), moves.get(tenantId)];
      return {
        tenantId,
        name: row?.['name'] ?? null,
        rows: row?.['rows'] ?? move?.rows,
        usedBytes: row?.['usedBytes'] ?? move?.usedBytes,
        frozen: row?.['frozen'] === true,
        phase: move?.phase ?? 'serving',
        destination: move !== undefined && hasDestination(move) ? move.endpoints : null,
      };
    });
}

async function list(context: Context, flags: ClusterOptions): Promise<void> {
  const endpoints = endpointsOf(context, flags);
  const { replicas } = await statusOf(endpoints);
  const hasMoves = replicas.some((row) => row.reachable && isInForce('tenant-moves', row.versionInForce));
  const tenants = await withClient(endpoints, (client) => listing(client, hasMoves));
  if (flags.json === true) return printJson(context, { ok: true, tenants });
  if (tenants.length === 0) return line(context.terminal.err, 'No tenants yet.');
  const rows = tenants.map((row) => ({ ...row, name: row.name ?? '', destination: row.destination?.join(',') ?? '' }));
  line(context.terminal.out, rowsTable(context.terminal, rows));
}

async function freeze(context: Context, tenantId: number, frozen: boolean, flags: ClusterOptions): Promise<void> {
  await withClient(endpointsOf(context, flags), (client) => client.exec({ type: 'FreezeTenant', tenantId, frozen }));
  report(context, flags, { tenantId, frozen }, `Tenant ${tenantId} ${frozen ? 'is frozen' : 'accepts writes'}.`);
}

type Change =
  | { readonly step: 'forget' }
  | { readonly step: 'redirect'; readonly cluster: string; readonly endpoints: readonly string[] };

const changeRedirect = (context: Context, tenantId: number, flags: ClusterOptions, change: Change): Promise<unknown> =>
  withClient(endpointsOf(context, flags), async (client) => {
    const record = await moveRecord(client, tenantId);
    if (record?.phase !== 'moved' && record?.phase !== 'discarded')
      throw fail(
        'NoMove',
        `Tenant ${tenantId} has not finished a move from this cluster.`,
        'See `kimberlite tenant list`.',
      );
    return client.exec({ type: 'MoveTenant', tenantId, move: record.move, ...change });
  });

async function forget(context: Context, tenantId: number, flags: ClusterOptions): Promise<void> {
  await changeRedirect(context, tenantId, flags, { step: 'forget' });
  report(context, flags, { tenantId }, `This cluster no longer redirects the clients of tenant ${tenantId}.`);
}

async function redirect(context: Context, tenantId: number, flags: RedirectFlags): Promise<void> {
  const { to, loginAt } = await destinationOf(context, flags);
  if (to === undefined) throw new UsageFailure("Missing --to. Give it the endpoints of the tenant's cluster.");
  const endpoints = flags.advertise ?? to;
  refuseDowngrade(endpointsOf(context, flags), [...to, ...endpoints]);
  const target = await openCluster('target', loginAt(to));
  const { rows } = await target.client
    .query({ tenantId: 0, table: '$tenants', where: { tenantId } })
    .finally(() => target.client.close());
  if (rows.length === 0) throw fail('TenantNotFound', `The target does not serve tenant ${tenantId}.`, 'Check --to.');
  const source = await openCluster('source', endpointsOf(context, flags));
  const skipped = flags.skipCheck === undefined ? [] : [flags.skipCheck];
  await checkRedirect({ tenantId, source, target, advertised: endpoints, skipped }).finally(() =>
    source.client.close(),
  );
  await changeRedirect(context, tenantId, flags, { step: 'redirect', cluster: target.id, endpoints });
  report(
    context,
    flags,
    { tenantId, endpoints },
    `Clients of tenant ${tenantId} are now sent to ${endpoints.join(',')}.`,
  );
}

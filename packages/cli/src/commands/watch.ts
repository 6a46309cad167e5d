import type { Database, Row, RowChange, Watch } from '@kimberlite/client';
import { type ChangeWithTypes, type InternalWatchOptions, withTypes } from '@kimberlite/client/internal';
import type { Where } from '@kimberlite/kernel';
import { onInterrupt, UsageFailure, withClient } from '@kimberlite/tooling';
import { toJson } from '@kimberlite/wire';
import type { Command } from 'commander';
import { type Context, endpointsOf, examples, wholeNumber, withCluster } from '../context.ts';
import { readArgument } from '../json-argument.ts';
import { withIsoTimestamps } from '../rows-table.ts';
import { type TenantFlags, tenantOf, withTenant } from '../tenant-command.ts';
import { drained, line, type Terminal } from '../terminal.ts';

interface Flags extends TenantFlags {
  readonly from?: number;
  readonly where?: string;
}

export function addWatch(program: Command, context: Context): void {
  const whole = (flag: string, min: number) => wholeNumber(flag, min, Number.MAX_SAFE_INTEGER);
  const command = withTenant(withCluster(program.command('watch'), 'one line of JSON per change'))
    .summary('print changes as they commit')
    .description(
      'Print one line per change until Ctrl-C. Each change appears exactly once, including across reconnects and failovers.\n' +
        'With --json, each line is { position, timestamp, session, table, change, before, after }.',
    )
    .argument('[table]', 'watch this table (default: all tables of the tenant)')
    .option(
      '--from <position>',
      'start after this position; 0 prints the full history if it is still retained (default: now)',
      whole('--from', 0),
    )
    .option('--where <json>', 'show only rows that match this query condition before or after the change')
    .action(async (table: string | undefined, flags: Flags) => {
      const { from } = flags;
      if (flags.where !== undefined && table === undefined) {
        throw new UsageFailure('--where filters the columns of one table. Specify the table to watch.');
      }
      // The SDK validates the filter.
      const where = flags.where === undefined ? undefined : ((await readArgument(context, flags.where)) as Where);
      const endpoints = endpointsOf(context, flags);
      const tenant = tenantOf(flags, endpoints);
      await withClient(endpoints, (client) =>
        follow(
          context.terminal,
          open(client, { table, tenant, from, where }),
          flags.json === true ? jsonLine : (change) => textOf(context.terminal, change),
        ),
      );
    });
  examples(command, [
    ['watch new changes to a table', 'kimberlite watch patients'],
    ['watch only matching rows', `kimberlite watch patients --where '{"ward":{"in":[1,2]}}'`],
    [
      'print the full history; if it was trimmed, the error gives the oldest available position',
      'kimberlite watch patients --from 0',
    ],
    ['pipe changes to another program', 'kimberlite watch patients --json | jq .after'],
  ]);
}

interface Wanted {
  readonly table: string | undefined;
  readonly tenant: number;
  readonly from: number | undefined;
  readonly where: Where | undefined;
}

function open(client: Database, { table, tenant, from, where }: Wanted): Watch<Row, ChangeWithTypes> {
  const options: InternalWatchOptions = { [withTypes]: true, ...(from !== undefined && { from }) };
  const filter = { tenantId: tenant, table: table ?? null, ...(where !== undefined && { where }) };
  return client.watch(filter, options) as Watch<Row, ChangeWithTypes>;
}

/** Prints a line for each item until Ctrl-C, or until stdout is closed. */
export async function follow<R, Item>(
  terminal: Terminal,
  watch: Watch<R, Item>,
  lineOf: (item: Item) => string,
): Promise<void> {
  const stop = (): void => watch.close();
  const letGo = onInterrupt(stop);
  // The reader may close the pipe, as `head` does.
  process.stdout.once('close', stop);
  try {
    for await (const change of watch) {
      line(terminal.out, lineOf(change));
      // Wait for a slow reader, so that unread items stay in the cluster instead of in memory.
      if (process.stdout.writableNeedDrain) await drained(process.stdout);
      if (terminal.lost() !== null) break;
    }
  } finally {
    letGo();
    process.stdout.off('close', stop);
  }
}

type JsonRow = Readonly<Record<string, unknown>> | null;

const jsonRow = (row: RowChange['after']): JsonRow =>
  row && Object.fromEntries(Object.entries(row).map(([name, value]) => [name, toJson(value)]));

const jsonLine = ({ types: _, ...change }: ChangeWithTypes): string =>
  JSON.stringify({ ...change, before: jsonRow(change.before), after: jsonRow(change.after) });

function textOf(
  { colors }: Terminal,
  { position, timestamp, change, table, before, after, types }: ChangeWithTypes,
): string {
  const when = new Date(timestamp / 1000).toISOString();
  const paint = change === 'insert' ? colors.green : change === 'update' ? colors.yellow : colors.red;
  const row = jsonRow(after ?? before);
  const shown = row === null ? '' : ` ${JSON.stringify(withIsoTimestamps(row, new Map(Object.entries(types))))}`;
  return `${colors.dim(`${position} ${when}`)} ${paint(change)} ${table}${shown}`;
}

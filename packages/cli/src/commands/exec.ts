import { escapeControls } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { commandsIn, type ExecRow, executeOne, onInterrupt, UsageFailure, withClient } from '@kimberlite/tooling';
import type { Command } from 'commander';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  type ExitCode,
  printJson,
  withCluster,
} from '../context.ts';
import { readArgument } from '../json-argument.ts';
import { line, type Terminal } from '../terminal.ts';

/** Calls in flight at a time. One client's calls take effect in order, so the array's order is kept. */
const inFlightMax = 256;

export function addExec(program: Command, context: Context): void {
  const command = withCluster(program.command('exec'))
    .summary('submit a command, or an array of them in order')
    .description(
      'Submit one command, or an array of commands in order. An array is not atomic: later commands still run after a\n' +
        'rejection. Use a Transaction for atomic changes. The exit code is 1 if any command failed.',
    )
    .argument('<json>', 'submit this command or array of commands; - reads stdin, which may also hold JSON lines')
    .action(async (argument: string, options: ClusterOptions) => {
      const commands = commandsOf(await readArgument(context, argument, true));
      const rows = await withClient(endpointsOf(context, options), (client) => untilInterrupted(client, commands));
      if (options.json === true) printJson(context, rows);
      else for (const row of rows) printRow(context.terminal, row);
      const code: ExitCode = rows.every((row) => row.ok) ? 0 : 1;
      process.exitCode = code;
    });
  examples(command, [
    ['create a tenant', `kimberlite exec '{"type":"CreateTenant","tenantId":1,"name":"clinic"}'`],
    [
      'create a table (types: int float decimal text uuid bool bytes timestamp json; append ? for nullable)',
      `kimberlite exec '{"type":"CreateTable","tenantId":1,"table":"patients","columns":{"id":"int","name":"text?"},"primaryKey":["id"]}'`,
    ],
    [
      'insert a row (write ints beyond 2^53 as decimal strings, and bytes as base64)',
      `kimberlite exec '{"type":"Insert","tenantId":1,"table":"patients","row":{"id":1,"name":"Ada"}}'`,
    ],
    [
      'apply an update once, even if it is sent twice',
      `kimberlite exec '{"type":"Update","tenantId":1,"table":"patients","key":{"id":1},"set":{"name":"Ada L."},"idempotencyId":"req-7"}'`,
    ],
    [
      'update the first row that matches, and print it',
      `kimberlite exec '{"type":"UpdateWhere","tenantId":1,"table":"patients","where":{"name":{"prefix":"Ada"}},"limit":1,"set":{"name":"Ada King"},"returning":true}'`,
    ],
    [
      'check conditions and change rows atomically',
      `kimberlite exec '{"type":"Transaction","tenantId":1,"if":[{"table":"patients","key":{"id":1}}],"commands":[{"type":"Delete","table":"patients","key":{"id":1}}]}'`,
    ],
    ['submit commands from a file', 'kimberlite exec - < commands.json'],
  ]);
}

/** The elements are not checked here. The SDK rejects an invalid one, and the others still run. */
function commandsOf(value: unknown): readonly unknown[] {
  if (typeof value === 'object' && value !== null) return commandsIn(value);
  throw new UsageFailure(
    'A command must be a JSON object such as {"type":"CreateTenant","tenantId":1,"name":"clinic"}.',
  );
}

/** Ctrl-C aborts the unanswered commands. Each command still gets a result. */
export async function untilInterrupted(
  client: Pick<Database, 'exec'>,
  commands: readonly unknown[],
): Promise<ExecRow[]> {
  const interrupted = new AbortController();
  const release = onInterrupt(() => interrupted.abort());
  try {
    return await execute(client, commands, interrupted.signal);
  } finally {
    release();
  }
}

async function execute(
  client: Pick<Database, 'exec'>,
  commands: readonly unknown[],
  signal: AbortSignal,
): Promise<ExecRow[]> {
  const rows = new Array<ExecRow>(commands.length);
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < commands.length) {
      const index = next++;
      rows[index] = await executeOne(client, commands[index], { signal });
    }
  };
  await Promise.all(Array.from({ length: Math.min(inFlightMax, commands.length) }, lane));
  return rows;
}

export function printRow(terminal: Terminal, row: ExecRow): void {
  const { colors } = terminal;
  if (!row.ok) {
    const at = row.position === undefined ? '' : colors.dim(` (position ${row.position})`);
    line(terminal.out, `${colors.red('✗')} ${row.error.code}: ${escapeControls(row.error.message)}${at}`);
    if (row.error.outcome === 'unknown') {
      line(
        terminal.out,
        colors.yellow('  The outcome is unknown: the command may still take effect. Check before retrying.'),
      );
    }
    return;
  }
  const when = new Date(row.timestamp / 1000).toISOString();
  const replay = row.isReplay ? colors.dim(' (duplicate: showing the original result)') : '';
  line(terminal.out, `${colors.green('✓')} position ${row.position}  ${colors.dim(`op ${row.op}  ${when}`)}${replay}`);
  if (row.result !== undefined) line(terminal.out, `  ${JSON.stringify(row.result)}`);
}

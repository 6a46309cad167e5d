import { resolve } from 'node:path';
import { prepareCarry, replayBackup, tokenIssuersOf, withWorkspace } from '@kimberlite/backup';
import {
  type ExportFlags,
  type ExportProgress,
  type ExportSource,
  exportTables,
  fileSink,
  stateReader,
  streamSink,
} from '@kimberlite/import-export/export';
import { counted, type Reporter, UsageFailure } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { type BackupFlags, backupLocation, withBackupFlags } from '../backup-location.ts';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { parseMoment, type TargetFlags, targetOf } from '../target-flags.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line, stdoutOf } from '../terminal.ts';

interface Flags extends ClusterOptions, ExportFlags, TargetFlags, BackupFlags {
  readonly backup?: string | true;
  readonly out?: string;
  readonly resume?: boolean;
}

export function addExport(program: Command, context: Context): void {
  const command = withCluster(program.command('export'))
    .summary('export tables as JSON lines or CSV')
    .description(
      'Export tenants, tables, rows, indexes, projections, timers and revocations as JSON lines. Each line is a command for `kimberlite import` or `exec`.\n' +
        'With --format csv, export the rows of one table instead.\n' +
        'Rows and timers are read as of one position. If it leaves the retained history, JSON lines continue from the newest rows, with a warning.\n' +
        'With --backup, export from a backup, an archive or a data directory, without a running cluster.',
    )
    .argument('[tables...]', 'export only these tables, and no timers or revocations (default: all)')
    .option('--tenant <n>', 'export only this tenant', wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER))
    .option('--out <file>', 'write to this file (default: stdout)')
    .addOption(new Option('--format <format>', 'write this format (default: jsonl)').choices(['jsonl', 'csv']))
    .option('--bom', 'start CSV with a byte order mark, which Excel needs to read UTF-8')
    .option('--snapshot', 'fail if the position leaves the retained history (default for CSV)')
    .option('--no-snapshot', 'read each page at the newest position, which needs no history')
    .option('--resume', 'continue an interrupted export')
    .addOption(
      new Option(
        '--backup [dir]',
        'read this backup, archive, data directory or s3:// URL (default: the archive of --cluster)',
      ).conflicts('endpoints'),
    )
    .option(
      '--at <position|time>',
      'read the backup after this position, or at this time (default: its latest)',
      (text) => parseMoment(text),
    )
    .addOption(
      new Option('--before <position>', 'read the backup just before the command at this position')
        .argParser(wholeNumber('--before', 1, Number.MAX_SAFE_INTEGER))
        .conflicts('at'),
    );
  withBackupFlags(command).action((tables: readonly string[], flags: Flags) => act(context, tables, flags));
  examples(command, [
    ['export all tenants', 'kimberlite export --out all.jsonl'],
    ['continue after an interruption', 'kimberlite export --out all.jsonl --resume'],
    [
      'export one table for a spreadsheet',
      'kimberlite export patients --tenant 1 --format csv --bom --out patients.csv',
    ],
    [
      'export a tenant as it was before its deletion',
      'kimberlite export --backup archive --before 4712 --tenant 7 --out tenant-7.jsonl',
    ],
    ['preview one table', 'kimberlite export patients --tenant 1 | head'],
  ]);
}

async function act(context: Context, tables: readonly string[], flags: Flags): Promise<void> {
  const { out, resume } = flags;
  if (out === undefined && (resume === true || flags.json === true)) {
    throw new UsageFailure('--resume and --json need --out <file>: without it the rows go to stdout.');
  }
  if (flags.backup === undefined && targetOf(flags) !== undefined) {
    throw new UsageFailure('--at and --before need --backup <dir>.');
  }
  if (flags.bom === true && flags.format !== 'csv') throw new UsageFailure('--bom needs --format csv.');
  if (flags.format === undefined && resume !== true && /\.csv$/i.test(out ?? '')) {
    line(context.terminal.err, 'Writing JSON lines. Pass --format csv to write CSV.');
  }
  const file = out === undefined ? null : resolve(context.directory, out);
  const sink = file === null ? streamSink(stdoutOf(context.terminal)) : fileSink(file, resume === true);
  try {
    const reporter = terminalReporter(context.terminal);
    const done = await withSource(context, flags, reporter, (source) =>
      exportTables(sink, { ...source, tables, flags, reporter }),
    );
    if (!sink.isClosed()) printResult(context, flags, done);
  } finally {
    sink.close();
  }
}

async function withSource<T>(
  context: Context,
  flags: Flags,
  reporter: Reporter,
  work: (source: ExportSource) => Promise<T>,
): Promise<T> {
  if (flags.backup === undefined) {
    const endpoints = endpointsOf(context, flags);
    return work({ endpoints, issuers: () => tokenIssuersOf(endpoints) });
  }
  const { location, access } = await backupLocation(context, flags.backup === true ? undefined : flags.backup, flags);
  return withWorkspace(access.spoolDir, async (workspace) => {
    const options = { access, until: targetOf(flags), reporter, workspace };
    // For CSV, do not collect the ids issued and tokens revoked after the backup's target point. CSV cannot hold id
    // counters or revocations.
    const carry = flags.format === 'csv' ? undefined : await prepareCarry(location, options);
    const replay = await replayBackup(location, options);
    const state = carry?.(replay).state;
    return work({ state: stateReader((query) => replay.query(query, state)) });
  });
}

function printResult(context: Context, flags: Flags, done: ExportProgress): void {
  const { rows, tables, from, to, expiring = 0, timers: { count: timers = 0, leftOut = 0, actions = 0 } = {} } = done;
  if (expiring > 0) line(context.terminal.err, `CSV leaves out the expiry time of ${counted(expiring, 'row')}.`);
  if (flags.json === true) {
    const ofTimers = timers + leftOut > 0 && { timers, timersLeftOut: leftOut };
    return printJson(context, {
      ok: true,
      rows,
      tables: tables.length,
      from,
      to,
      ...ofTimers,
      ...(actions > 0 && { actions }),
    });
  }
  const andActions = actions === 0 ? '' : ` and ${counted(actions, 'started action')}`;
  const andTimers = timers === 0 ? '' : ` and ${counted(timers, 'timer')}`;
  const when = from === to ? `as of position ${to}` : `read from position ${from} to ${to}`;
  line(context.terminal.err, `${rows} rows of ${counted(tables.length, 'table')}${andTimers}${andActions}, ${when}`);
}

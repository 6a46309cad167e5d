import { resolve } from 'node:path';
import {
  type ExportFlags,
  type ExportProgress,
  exportTables,
  fileSink,
  streamSink,
} from '@kimberlite/import-export/export';
import { counted, UsageFailure } from '@kimberlite/tooling';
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
import { terminalReporter } from '../terminal-reporter.ts';
import { line, stdoutOf } from '../terminal.ts';

interface Flags extends ClusterOptions, ExportFlags {
  readonly out?: string;
  readonly resume?: boolean;
}

export function addExport(program: Command, context: Context): void {
  const command = withCluster(program.command('export'))
    .summary('export tables as JSON lines or CSV')
    .description(
      'Export tenants, tables, rows, indexes and projections as JSON lines. Each line is a command for `kimberlite import` or `exec`.\n' +
        'With --format csv, export the rows of one table instead.\n' +
        'All rows are read as of one position. If it leaves the retained history, JSON lines continue from the newest rows, with a warning.',
    )
    .argument('[tables...]', 'export only these tables (default: all)')
    .option('--tenant <n>', 'export only this tenant', wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER))
    .option('--out <file>', 'write to this file (default: stdout)')
    .addOption(new Option('--format <format>', 'write this format (default: jsonl)').choices(['jsonl', 'csv']))
    .option('--bom', 'start CSV with a byte order mark, which Excel needs to read UTF-8')
    .option('--snapshot', 'fail if the position leaves the retained history (default for CSV)')
    .option('--no-snapshot', 'read each page at the newest position, which needs no history')
    .option('--resume', 'continue an interrupted export')
    .action((tables: readonly string[], flags: Flags) => act(context, tables, flags));
  examples(command, [
    ['export all tenants', 'kimberlite export --out all.jsonl'],
    ['continue after an interruption', 'kimberlite export --out all.jsonl --resume'],
    [
      'export one table for a spreadsheet',
      'kimberlite export patients --tenant 1 --format csv --bom --out patients.csv',
    ],
    ['preview one table', 'kimberlite export patients --tenant 1 | head'],
  ]);
}

async function act(context: Context, tables: readonly string[], flags: Flags): Promise<void> {
  const { out, resume } = flags;
  if (out === undefined && (resume === true || flags.json === true)) {
    throw new UsageFailure('--resume and --json need --out <file>: without it the rows go to stdout.');
  }
  if (flags.bom === true && flags.format !== 'csv') throw new UsageFailure('--bom needs --format csv.');
  if (flags.format === undefined && resume !== true && /\.csv$/i.test(out ?? '')) {
    line(context.terminal.err, 'Writing JSON lines. Pass --format csv to write CSV.');
  }
  const file = out === undefined ? null : resolve(context.directory, out);
  const sink = file === null ? streamSink(stdoutOf(context.terminal)) : fileSink(file, resume === true);
  try {
    const reporter = terminalReporter(context.terminal);
    const done = await exportTables(sink, { endpoints: endpointsOf(context, flags), tables, flags, reporter });
    if (!sink.isClosed()) printResult(context, flags, done);
  } finally {
    sink.close();
  }
}

function printResult(context: Context, flags: Flags, { rows, tables, from, to, expiring = 0 }: ExportProgress): void {
  if (expiring > 0) line(context.terminal.err, `CSV leaves out the expiry time of ${counted(expiring, 'row')}.`);
  if (flags.json === true) return printJson(context, { ok: true, rows, tables: tables.length, from, to });
  const when = from === to ? `as of position ${to}` : `read from position ${from} to ${to}`;
  line(context.terminal.err, `${rows} rows of ${counted(tables.length, 'table')}, ${when}`);
}

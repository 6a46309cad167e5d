import { resolve } from 'node:path';
import { escapeControls } from '@kimberlite/base';
import {
  ask,
  type CliFailure,
  counted,
  fail,
  graceAfter,
  onInterrupt,
  type Reader,
  type Reporter,
  reportOf,
  schemaOf,
  scopedReader,
  typesOf,
  UsageFailure,
  withClient,
} from '@kimberlite/tooling';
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
import { byteOrderMark, csvHeader, csvRows } from '../csv-output.ts';
import { fileSink, type Progress, type Sink, stdoutSink } from '../import-export/export-sink.ts';
import { type ExportedTable, readStableSchema } from '../import-export/schema-commands.ts';
import { snapshotPage } from '../import-export/snapshot.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';
import { grantOf } from '../token-scope.ts';

interface Flags extends ClusterOptions {
  readonly tenant?: number;
  readonly out?: string;
  readonly resume?: boolean;
  readonly format?: 'jsonl' | 'csv';
  readonly bom?: boolean;
  readonly snapshot?: boolean;
}

type Row = Readonly<Record<string, unknown>>;

/** Rows asked for at a time. */
const pageRows = 1_000;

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
  const sink = file === null ? stdoutSink(context) : fileSink(file, resume === true);
  const abort = new AbortController();
  const patience = graceAfter(abort.signal);
  const letGo = onInterrupt(() => abort.abort());
  const progressLine = terminalReporter(context.terminal);
  try {
    const endpoints = endpointsOf(context, flags);
    const grant = grantOf(endpoints);
    if (grant !== null && grant.tenantId !== 'all') {
      line(
        context.terminal.err,
        `The token limits the export to ${grant.tables === null ? '' : 'some tables of '}tenant ${grant.tenantId}.`,
      );
    }
    const done = await withClient(endpoints, async (client) => {
      const reader: Reader = { query: (query, options) => client.query(query, { ...options, signal: patience }) };
      const from =
        sink.progress ?? (await untilInterrupted(begin(scopedReader(reader, grant), tables, flags, sink), 0));
      const warn = (text: string): void => {
        progressLine.endProgress();
        line(context.terminal.err, text);
      };
      return exportRows(reader, from, { sink, progressLine, signal: abort.signal, warn });
    });
    progressLine.endProgress();
    sink.finish();
    if (!sink.isLeft()) tell(context, flags, done);
  } finally {
    letGo();
    sink.close();
  }
}

const jsonLines = (commands: readonly object[]): string =>
  commands.map((each) => `${escapeControls(JSON.stringify(each))}\n`).join('');

const columnNames = ({ create }: ExportedTable): string[] => schemaOf(create).columns.map(({ name }) => name);

function csvStart(tables: readonly ExportedTable[], { bom }: Flags): string {
  const [only] = tables;
  if (only !== undefined && tables.length === 1)
    return (bom === true ? byteOrderMark : '') + csvHeader(columnNames(only));
  throw new UsageFailure(
    `A CSV file holds one table, but ${tables.length} match. Name one, as in: kimberlite export TABLE --tenant N --format csv`,
  );
}

async function begin(client: Reader, names: readonly string[], flags: Flags, sink: Sink): Promise<Progress> {
  const { tenants, tables, position } = await readStableSchema(client, { tenantId: flags.tenant, tables: names });
  const missing = names.find((name) => !tables.some(({ table }) => table === name));
  if (missing !== undefined) {
    throw fail('TableNotFound', `There is no table "${missing}".`, 'Run `kimberlite tables` to list the tables.');
  }
  const isCsv = flags.format === 'csv';
  const bytes = sink.write(
    isCsv ? csvStart(tables, flags) : jsonLines([...tenants, ...tables.map(({ create }) => create)]),
  );
  const start = { tables, table: 0, cursor: null, bytes, rows: 0, from: 0, to: 0, isCsv };
  return flags.snapshot === false ? start : { ...start, at: position, mayLeaveSnapshot: !(flags.snapshot ?? isCsv) };
}

async function exportRows(
  client: Reader,
  begun: Progress,
  {
    sink,
    progressLine,
    signal,
    warn,
  }: { sink: Sink; progressLine: Reporter; signal: AbortSignal; warn: (text: string) => void },
): Promise<Progress> {
  let now = begun;
  for (let source = now.tables[now.table]; source !== undefined && !sink.isLeft(); source = now.tables[now.table]) {
    const { at, mayLeaveSnapshot, ...rest } = now;
    now = await untilInterrupted(exportPage(client, source, now, sink), now.rows).catch((error: unknown) => {
      if (mayLeaveSnapshot !== true || reportOf(error).code !== 'SnapshotLost') throw error;
      warn(`Warning: the snapshot at position ${at} has left the retained history. ${snapshotLeft}`);
      // The cursor belongs to the snapshot. Rows are written as upserts, so the table can start over.
      return { ...rest, cursor: null };
    });
    sink.keep(now);
    await sink.drained();
    const { rows, table, tables } = now;
    progressLine.progress(() => `${rows} rows, ${table} of ${tables.length} tables done`);
    if (signal.aborted && table < tables.length) throw interrupted(rows);
  }
  return now;
}

/** Nobody but Ctrl-C gives up on a query. */
const untilInterrupted = <T>(work: Promise<T>, rows: number): Promise<T> =>
  work.catch((error: unknown) => {
    throw reportOf(error).code === 'Aborted' ? interrupted(rows) : error;
  });

const interrupted = (rows: number): CliFailure =>
  rows === 0
    ? fail('Interrupted', 'Stopped before the first row.')
    : fail(
        'Interrupted',
        `Stopped after ${rows} rows.`,
        'If you used --out, repeat the command with --resume to continue.',
      );

const snapshotFix =
  'The output is incomplete; start a new export. Run it while the tenant writes less, keep more history with SetRetention, ' +
  'export from a `kimberlite fork`, or pass --no-snapshot to accept rows from different moments.';

const snapshotLeft =
  'The export continues from the newest rows, so it is not consistent. Keep more history with SetRetention, or pass --snapshot to fail instead.';

function pageText(rows: readonly Row[], source: ExportedTable, isLast: boolean, { isCsv }: Progress): string {
  if (isCsv === true) return csvRows(rows, columnNames(source), typesOf(schemaOf(source.create)));
  const { tenantId, table, behind } = source;
  const lines = rows.map(({ $expiresAt: expiresAt, ...row }) => {
    const line = { type: 'Upsert', tenantId, table, row };
    return expiresAt === null ? line : { ...line, expiresAt };
  });
  return jsonLines(isLast ? [...lines, ...behind] : lines);
}

async function exportPage(client: Reader, source: ExportedTable, now: Progress, sink: Sink): Promise<Progress> {
  const query = {
    tenantId: source.tenantId,
    table: source.table,
    select: [...columnNames(source), '$expiresAt'],
    limit: pageRows,
    ...(now.cursor === null ? {} : { cursor: now.cursor }),
  };
  const { rows, cursor, position } = await (now.at === undefined
    ? ask(client, query)
    : snapshotPage(client, query, now.at, snapshotFix));
  const expiring = now.isCsv === true ? rows.filter((row) => row['$expiresAt'] !== null).length : 0;
  return {
    ...now,
    table: cursor === undefined ? now.table + 1 : now.table,
    cursor: cursor ?? null,
    bytes: sink.write(pageText(rows, source, cursor === undefined, now)),
    rows: now.rows + rows.length,
    expiring: (now.expiring ?? 0) + expiring,
    from: now.from === 0 ? position : now.from,
    to: position,
  };
}

function tell(context: Context, flags: Flags, { rows, tables, from, to, expiring = 0 }: Progress): void {
  if (expiring > 0) line(context.terminal.err, `CSV leaves out the expiry time of ${counted(expiring, 'row')}.`);
  if (flags.json === true) return printJson(context, { ok: true, rows, tables: tables.length, from, to });
  const when = from === to ? `as of position ${to}` : `read from position ${from} to ${to}`;
  line(context.terminal.err, `${rows} rows of ${counted(tables.length, 'table')}, ${when}`);
}

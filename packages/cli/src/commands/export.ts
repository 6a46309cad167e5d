import { closeSync, existsSync, fsyncSync, ftruncateSync, openSync, rmSync, statSync, writeSync } from 'node:fs';
import { resolve } from 'node:path';
import { escapeControls } from '@kimberlite/base';
import type { Command } from 'commander';
import { withClient } from '../cluster.ts';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { type CliFailure, fail, reportOf, UsageFailure } from '../failure.ts';
import { graceAfter, onInterrupt } from '../interrupt.ts';
import { readProgress, removeProgress, writeProgress } from '../import-export/progress-file.ts';
import { createProgressLine, type ProgressLine } from '../import-export/progress-line.ts';
import { type ExportedTable, readSchema } from '../import-export/schema-commands.ts';
import { drained, line } from '../terminal.ts';
import { grantOf, scopedReader } from '../token-scope.ts';
import { ask, type Reader } from './query.ts';

interface Flags extends ClusterOptions {
  readonly tenant?: number;
  readonly out?: string;
  readonly resume?: boolean;
}

/** Rows asked for at a time. */
const pageRows = 1_000;

/** Where an export is: everything before `bytes` of the file is written, and `cursor` of that table comes next. */
interface Progress {
  readonly tables: readonly ExportedTable[];
  readonly table: number;
  readonly cursor: string | null;
  readonly bytes: number;
  readonly rows: number;
  /** Positions of the first and the last page: with writes in between, the rows are not of one moment. */
  readonly from: number;
  readonly to: number;
}

export function addExport(program: Command, context: Context): void {
  const command = withCluster(program.command('export'))
    .summary('export tables as JSON lines')
    .description(
      'Export tenants, tables, rows, indexes and projections as JSON lines. Each line is a command for `kimberlite import` or `exec`.\n' +
        'Rows are read page by page while writes continue, so an export is not a snapshot. The summary shows the range of\n' +
        'positions that were read. Use `kimberlite backup` for a consistent copy.',
    )
    .argument('[tables...]', 'export only these tables (default: all)')
    .option('--tenant <n>', 'export only this tenant', wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER))
    .option('--out <file>', 'write to this file (default: stdout)')
    .option('--resume', 'continue an interrupted export')
    .action((tables: readonly string[], flags: Flags) => act(context, tables, flags));
  examples(command, [
    ['export all tenants', 'kimberlite export --out all.jsonl'],
    ['continue after an interruption', 'kimberlite export --out all.jsonl --resume'],
    ['preview one table', 'kimberlite export patients --tenant 1 | head'],
  ]);
}

async function act(context: Context, tables: readonly string[], flags: Flags): Promise<void> {
  const { out, resume } = flags;
  if (out === undefined && (resume === true || flags.json === true)) {
    throw new UsageFailure('--resume and --json need --out <file>: without it the rows go to stdout.');
  }
  const file = out === undefined ? null : resolve(context.directory, out);
  const sink = file === null ? stdoutSink(context) : fileSink(file, resume === true);
  const abort = new AbortController();
  const patience = graceAfter(abort.signal);
  const letGo = onInterrupt(() => abort.abort());
  const progressLine = createProgressLine(context.terminal);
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
      const wanted = { tenantId: flags.tenant, tables };
      const from = sink.progress ?? (await untilInterrupted(begin(scopedReader(reader, grant), wanted, sink), 0));
      return exportRows(reader, from, { sink, progressLine, signal: abort.signal });
    });
    progressLine.end();
    sink.finish();
    if (!sink.isLeft()) tell(context, flags, done);
  } finally {
    letGo();
    sink.close();
  }
}

/** Where the lines go. */
interface Sink {
  /** Of the export that is gone on with. */
  readonly progress: Progress | null;
  /** Gives the length so far, in bytes. */
  readonly write: (lines: readonly object[]) => number;
  /** From here an interrupted export goes on. */
  readonly keep: (progress: Progress) => void;
  /** Waits for a slow reader: what it has not read would pile up in memory. */
  readonly drained: () => Promise<void>;
  /** The reader has left, as `head` does. */
  readonly isLeft: () => boolean;
  readonly finish: () => void;
  readonly close: () => void;
}

const textOf = (lines: readonly object[]): string =>
  lines.map((each) => `${escapeControls(JSON.stringify(each))}\n`).join('');

function stdoutSink({ terminal }: Context): Sink {
  const nothing = (): void => undefined;
  const write = (lines: readonly object[]): number => {
    terminal.out(textOf(lines));
    return 0;
  };
  const isLeft = (): boolean => terminal.lost() !== null;
  const caughtUp = async (): Promise<void> => {
    if (process.stdout.writableNeedDrain) await drained(process.stdout);
  };
  return { progress: null, write, keep: nothing, drained: caughtUp, isLeft, finish: nothing, close: nothing };
}

function fileSink(file: string, resume: boolean): Sink {
  const left = existsSync(file) ? (readProgress(file, 'export') as Progress | null) : null;
  const progress = resume ? left : null;
  if (resume && progress === null) {
    const fix = existsSync(file)
      ? 'To start a new export, omit --resume and choose another file.'
      : 'Omit --resume to start from the beginning.';
    throw fail('NothingToResume', `No interrupted export to ${file} was found.`, fix);
  }
  if (progress !== null && statSync(file).size < progress.bytes) {
    throw fail(
      'NothingToResume',
      `${file} is shorter than when the export stopped.`,
      'Export to another file without --resume.',
    );
  }
  if (!resume && existsSync(file)) {
    const fix = left === null ? 'Choose another file.' : 'Continue that export with --resume, or choose another file.';
    throw fail('FileExists', `${file} already exists.`, fix);
  }
  // Of a file that had this name before: nothing may go on from there.
  if (!resume) removeProgress(file);
  const handle = openSync(file, resume ? 'r+' : 'wx');
  let bytes = progress?.bytes ?? 0;
  let isWorthKeeping = resume;
  // What a page that was cut short has left.
  ftruncateSync(handle, bytes);
  return {
    progress,
    write: (lines) => {
      const text = Buffer.from(textOf(lines));
      for (let done = 0; done < text.length; ) done += writeSync(handle, text, done, text.length - done, bytes + done);
      bytes += text.length;
      return bytes;
    },
    keep: (now) => {
      fsyncSync(handle);
      writeProgress(file, now);
      isWorthKeeping = true;
    },
    drained: async () => undefined,
    isLeft: () => false,
    finish: () => {
      removeProgress(file);
      isWorthKeeping = true;
    },
    close: () => {
      closeSync(handle);
      // Without a note of how far it came nothing goes on with it, and it would be in the way of the next attempt.
      if (!isWorthKeeping) rmSync(file, { force: true });
    },
  };
}

async function begin(
  client: Reader,
  wanted: { readonly tenantId: number | undefined; readonly tables: readonly string[] },
  sink: Sink,
): Promise<Progress> {
  const schema = await readSchema(client, wanted);
  const missing = wanted.tables.find((name) => !schema.tables.some(({ table }) => table === name));
  if (missing !== undefined) {
    throw fail('TableNotFound', `There is no table "${missing}".`, 'Run `kimberlite tables` to list the tables.');
  }
  const bytes = sink.write([...schema.tenants, ...schema.tables.map(({ create }) => create)]);
  return { tables: schema.tables, table: 0, cursor: null, bytes, rows: 0, from: 0, to: 0 };
}

async function exportRows(
  client: Reader,
  begun: Progress,
  { sink, progressLine, signal }: { sink: Sink; progressLine: ProgressLine; signal: AbortSignal },
): Promise<Progress> {
  let now = begun;
  for (let source = now.tables[now.table]; source !== undefined && !sink.isLeft(); source = now.tables[now.table]) {
    now = await untilInterrupted(exportPage(client, source, now, sink), now.rows);
    sink.keep(now);
    await sink.drained();
    const { rows, table, tables } = now;
    progressLine.update(() => `${rows} rows, ${table} of ${tables.length} tables done`);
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

function columnNames({ create }: ExportedTable): string[] {
  const { columns } = create;
  return Array.isArray(columns) ? columns.map((column: { readonly name: string }) => column.name) : [];
}

async function exportPage(client: Reader, source: ExportedTable, now: Progress, sink: Sink): Promise<Progress> {
  const { tenantId, table, behind } = source;
  const page = await ask(client, {
    tenantId,
    table,
    select: [...columnNames(source), '$expiresAt'],
    limit: pageRows,
    ...(now.cursor === null ? {} : { cursor: now.cursor }),
  });
  const lines = page.rows.map(({ $expiresAt: expiresAt, ...row }) => {
    const line = { type: 'Upsert', tenantId, table, row };
    return expiresAt === null ? line : { ...line, expiresAt };
  });
  const isLast = page.cursor === undefined;
  return {
    ...now,
    table: isLast ? now.table + 1 : now.table,
    cursor: page.cursor ?? null,
    bytes: sink.write(isLast ? [...lines, ...behind] : lines),
    rows: now.rows + lines.length,
    from: now.from === 0 ? page.position : now.from,
    to: page.position,
  };
}

function tell(context: Context, flags: Flags, { rows, tables, from, to }: Progress): void {
  if (flags.json === true) return printJson(context, { ok: true, rows, tables: tables.length, from, to });
  const when = from === to ? `as of position ${to}` : `read from position ${from} to ${to}`;
  line(context.terminal.err, `${rows} rows of ${tables.length} ${tables.length === 1 ? 'table' : 'tables'}, ${when}`);
}

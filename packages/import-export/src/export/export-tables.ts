import { StringDecoder } from 'node:string_decoder';
import { escapeControls } from '@kimberlite/base';
import {
  ask,
  type CliFailure,
  type Endpoints,
  fail,
  graceAfter,
  grantOf,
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
import { byteOrderMark, csvHeader, csvRows } from './csv-output.ts';
import { type ExportedTable, readStableSchema } from './schema-commands.ts';
import type { ExportProgress, Held, Sink } from './sink.ts';
import { snapshotPage } from './snapshot.ts';

type Row = Readonly<Record<string, unknown>>;

/** Rows per query. */
const pageRows = 1_000;
/** Bytes of held commands that are copied at once. */
const copiedBytes = 262_144;

export interface ExportFlags {
  readonly tenant?: number;
  readonly format?: 'jsonl' | 'csv';
  readonly bom?: boolean;
  /** True fails if the snapshot is lost, and false reads none. By default, only CSV fails. */
  readonly snapshot?: boolean;
}

export interface ExportOptions {
  readonly endpoints: Endpoints;
  /** The names of the tables to export. Empty selects all. */
  readonly tables: readonly string[];
  readonly flags: ExportFlags;
  readonly reporter: Reporter;
}

/** Writes tables to a sink, or continues the sink's interrupted export. The caller closes the sink. */
export async function exportTables(
  sink: Sink,
  { endpoints, tables, flags, reporter }: ExportOptions,
): Promise<ExportProgress> {
  const abort = new AbortController();
  const deadline = graceAfter(abort.signal);
  const release = onInterrupt(() => abort.abort());
  try {
    const grant = grantOf(endpoints);
    if (grant !== null && grant.tenantId !== 'all') {
      const part = grant.tables === null ? '' : 'some tables of ';
      reporter.note(`The token limits the export to ${part}tenant ${grant.tenantId}.`);
    }
    const done = await withClient(endpoints, async (client) => {
      const reader: Reader = { query: (query, options) => client.query(query, { ...options, signal: deadline }) };
      const from =
        sink.progress ?? (await untilInterrupted(begin(scopedReader(reader, grant), tables, flags, sink), 0));
      if (from.isCsv !== true) noteMissingParents(from.tables, reporter);
      return exportRows(reader, from, { sink, reporter, signal: abort.signal });
    });
    reporter.endProgress();
    sink.finish();
    return done;
  } finally {
    release();
  }
}

function noteMissingParents(tables: readonly ExportedTable[], reporter: Reporter): void {
  for (const { table, missingParents = [] } of tables) {
    for (const parent of missingParents) {
      reporter.note(
        `Table "${table}" refers to table "${parent}", which is not exported. An import adds that reference only where "${parent}" exists.`,
      );
    }
  }
}

const jsonLines = (commands: readonly object[]): string =>
  commands.map((each) => `${escapeControls(JSON.stringify(each))}\n`).join('');

const columnNames = ({ create }: ExportedTable): string[] => schemaOf(create).columns.map(({ name }) => name);

function csvStart(tables: readonly ExportedTable[], { bom }: ExportFlags): string {
  const [only] = tables;
  if (only !== undefined && tables.length === 1)
    return (bom === true ? byteOrderMark : '') + csvHeader(columnNames(only));
  throw new UsageFailure(
    `A CSV file holds one table, but ${tables.length} match. Name one, as in: kimberlite export TABLE --tenant N --format csv`,
  );
}

async function begin(
  client: Reader,
  names: readonly string[],
  flags: ExportFlags,
  sink: Sink,
): Promise<ExportProgress> {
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
  begun: ExportProgress,
  { sink, reporter, signal }: { sink: Sink; reporter: Reporter; signal: AbortSignal },
): Promise<ExportProgress> {
  let now = begun;
  for (let source = now.tables[now.table]; source !== undefined && !sink.isClosed(); source = now.tables[now.table]) {
    const { at, mayLeaveSnapshot, ...rest } = now;
    now = await untilInterrupted(exportPage(client, source, now, sink), now.rows).catch((error: unknown) => {
      if (mayLeaveSnapshot !== true || reportOf(error).code !== 'SnapshotLost') throw error;
      reporter.note(`Warning: the snapshot at position ${at} has left the retained history. ${snapshotLeft}`);
      // The cursor belongs to the snapshot. Rows are written as upserts, so the table can start over.
      return { ...rest, cursor: null, ...(rest.held && { held: { ...rest.held, to: rest.held.table } }) };
    });
    sink.keep(now);
    await sink.drained();
    const { rows, table, tables } = now;
    reporter.progress(() => `${rows} rows, ${table} of ${tables.length} tables done`);
    if (signal.aborted && table < tables.length) throw interrupted(rows);
  }
  return now;
}

/** Only an interrupt aborts a query. */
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

function pageText(rows: readonly Row[], source: ExportedTable, isLast: boolean, { isCsv }: ExportProgress): string {
  if (isCsv === true) return csvRows(rows, columnNames(source), typesOf(schemaOf(source.create)));
  const { tenantId, table, behind, holdsExpiries } = source;
  const lines = rows.map(({ $expiresAt: expiresAt, ...row }) => {
    const line = { type: 'Upsert', tenantId, table, row };
    return expiresAt === null || holdsExpiries ? line : { ...line, expiresAt };
  });
  return jsonLines(isLast ? [...lines, ...behind] : lines);
}

function expiryCommands(rows: readonly Row[], { tenantId, table, create }: ExportedTable): readonly Row[] {
  const { primaryKey } = schemaOf(create);
  return rows
    .filter((row) => row['$expiresAt'] !== null)
    .map((row) => {
      const key = Object.fromEntries(primaryKey.map((name) => [name, row[name]]));
      // An Update must set a column, and the key's own values change nothing.
      return { type: 'Update', tenantId, table, key, set: key, expiresAt: row['$expiresAt'] };
    });
}

/** Writes a page, and after a tenant's last page all that was held for it. */
async function writePage(
  rows: readonly Row[],
  { source, isLast }: { readonly source: ExportedTable; readonly isLast: boolean },
  now: ExportProgress,
  sink: Sink,
): Promise<{ readonly bytes: number; readonly held?: Held }> {
  const bytes = sink.write(pageText(rows, source, isLast, now));
  if (now.isCsv === true) return { bytes };
  const { from, table, to: before } = now.held ?? { from: 0, table: 0, to: 0 };
  const to = source.holdsExpiries ? sink.spool.write(jsonLines(expiryCommands(rows, source)), before) : before;
  if (!isLast || source.closing === undefined) return { bytes, held: { from, table: isLast ? to : table, to } };
  const decoder = new StringDecoder();
  for (let at = from; at < to && !sink.isClosed(); at += copiedBytes) {
    sink.write(decoder.write(sink.spool.read(at, Math.min(to, at + copiedBytes))));
    await sink.drained();
  }
  return { bytes: sink.write(jsonLines(source.closing)), held: { from: to, table: to, to } };
}

async function exportPage(
  client: Reader,
  source: ExportedTable,
  now: ExportProgress,
  sink: Sink,
): Promise<ExportProgress> {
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
    ...(await writePage(rows, { source, isLast: cursor === undefined }, now, sink)),
    rows: now.rows + rows.length,
    expiring: (now.expiring ?? 0) + expiring,
    from: now.from === 0 ? position : now.from,
    to: position,
  };
}

import { StringDecoder } from 'node:string_decoder';
import type { Grant } from '@kimberlite/base';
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
import { carryOverCommands } from './export-revocations.ts';
import { spoolTimers } from './export-timers.ts';
import { jsonLines } from './json-lines.ts';
import { type ExportedTable, readStableSchema } from './schema-commands.ts';
import type { IssuersOf } from '../issuer-marks.ts';
import type { ExportProgress, Held, Sink } from './sink.ts';
import { snapshotPage } from './snapshot.ts';

type Row = Readonly<Record<string, unknown>>;

/** Rows per query. */
const pageRows = 1_000;
/** The chunk size for copying deferred commands from the temporary spool file to the output. */
const copiedBytes = 262_144;

export interface ExportFlags {
  readonly tenant?: number;
  readonly format?: 'jsonl' | 'csv';
  readonly bom?: boolean;
  /**
   * If true, the export fails when its snapshot is lost. If false, it uses no snapshot. By default it uses a snapshot,
   * and only a CSV export fails on losing it.
   */
  readonly snapshot?: boolean;
}

/** A cluster, or the state that a backup holds. */
export type ExportSource = { readonly endpoints: Endpoints; readonly issuers?: IssuersOf } | { readonly state: Reader };

export type ExportOptions = ExportSource & {
  /** The names of the tables to export. Empty selects all. */
  readonly tables: readonly string[];
  readonly flags: ExportFlags;
  readonly reporter: Reporter;
};

/** Writes tables to a sink, or continues the sink's interrupted export. The caller closes the sink. */
export async function exportTables(sink: Sink, options: ExportOptions): Promise<ExportProgress> {
  const { reporter } = options;
  const abort = new AbortController();
  const deadline = graceAfter(abort.signal);
  const release = onInterrupt(() => abort.abort());
  try {
    const grant = 'endpoints' in options ? grantOf(options.endpoints) : null;
    if (grant !== null && grant.tenantId !== 'all') {
      const part = grant.tables === null ? '' : 'some tables of ';
      reporter.note(`The token limits the export to ${part}tenant ${grant.tenantId}.`);
      if (grant.tables !== null && options.flags.format !== 'csv')
        reporter.note('It cannot read timers, so any are left out.');
    }
    const exportFrom = async (client: Reader): Promise<ExportProgress> => {
      const reader: Reader = { query: (query, given) => client.query(query, { ...given, signal: deadline }) };
      const from = sink.progress ?? (await untilInterrupted(begin(reader, grant, options, sink), 0));
      if (from.isCsv !== true) noteOmissions(from.tables, reporter);
      return exportRows(reader, from, { sink, reporter, signal: abort.signal });
    };
    const done = await ('endpoints' in options ? withClient(options.endpoints, exportFrom) : exportFrom(options.state));
    await copySpool(sink, 0, done.timers?.bytes ?? 0);
    reporter.endProgress();
    sink.finish();
    return done;
  } finally {
    release();
  }
}

function noteOmissions(tables: readonly ExportedTable[], reporter: Reporter): void {
  for (const { tenantId, table, missingParents = [], failedIndexes = [] } of tables) {
    for (const index of failedIndexes)
      reporter.note(`Warning: the unique index "${index}" of tenant ${tenantId} failed to build, so it is left out.`);
    for (const parent of missingParents) {
      reporter.note(
        `Table "${table}" refers to table "${parent}", which is not exported. An import adds that reference only where "${parent}" exists.`,
      );
    }
  }
}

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
  reader: Reader,
  grant: Grant | null,
  { tables: names, flags, reporter, ...source }: ExportOptions,
  sink: Sink,
): Promise<ExportProgress> {
  const isCsv = flags.format === 'csv';
  const mayLeaveSnapshot = !(flags.snapshot ?? isCsv);
  const { position, withTimers, timers, notes, ...schema } = await readStableSchema(
    scopedReader(reader, grant),
    { tenantId: flags.tenant, tables: names },
    (schema) =>
      spoolTimers(reader, schema, sink.spool, {
        // Export timers only with the whole tenant, to which they belong. Importing a single table again must not
        // restart them.
        extent: isCsv || (grant?.tables ?? null) !== null ? 'none' : names.length > 0 ? 'count' : 'all',
        snapshot: flags.snapshot,
      }),
  );
  const missing = names.find((name) => !schema.tables.some(({ table }) => table === name));
  if (missing !== undefined) {
    throw fail('TableNotFound', `There is no table "${missing}".`, 'Run `kimberlite tables` to list the tables.');
  }
  for (const note of notes) reporter.note(note);
  // Leave out the quotas of tenants with timers here. They are written after the timers, which may exceed them.
  const tenants = schema.tenants.filter(
    ({ type, tenantId }) => type !== 'SetQuota' || !withTimers.has(Number(tenantId)),
  );
  const tables = schema.tables.map((each) =>
    each.closing !== undefined && withTimers.has(each.tenantId) ? { ...each, closing: [] } : each,
  );
  let bytes = sink.write(
    isCsv ? csvStart(tables, flags) : jsonLines([...tenants, ...tables.map(({ create }) => create)]),
  );
  // Revocations are written before the rows, so that a revoked token can never read an imported row.
  if (!isCsv && names.length === 0 && (grant?.tables ?? null) === null) {
    const tenantIds = [...new Set(schema.tenants.map(({ tenantId }) => Number(tenantId)))];
    const issuers = 'endpoints' in source ? source.issuers : undefined;
    const scope = { tenantIds, isCluster: flags.tenant === undefined, isBackup: 'state' in source, grant, issuers };
    for await (const command of carryOverCommands(reader, scope, reporter)) {
      if (sink.isClosed()) break;
      bytes = sink.write(jsonLines([command]));
      await sink.drained();
    }
  }
  const held = { from: timers.bytes, table: timers.bytes, to: timers.bytes };
  const start = { tables, table: 0, cursor: null, bytes, rows: 0, from: 0, to: 0, isCsv, timers, held };
  const begun = flags.snapshot === false ? start : { ...start, at: position, mayLeaveSnapshot };
  // Save the progress now if there are only timers, because nothing else would mark the file as unfinished.
  if (tables.length === 0 && timers.bytes > 0) sink.keep(begun);
  return tables.length === 0 && timers.bytes > 0 ? { ...begun, from: position, to: position } : begun;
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
      if ((now.timers?.bytes ?? 0) > 0) reporter.note(timersOlder);
      // Start the table again, because the cursor belongs to the lost snapshot. Repeated rows do no harm, since they
      // are written as upserts.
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

/** Reports an aborted query as an interrupted export, since only the user's interrupt aborts one. */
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

const timersOlder =
  'Warning: the timers are from the snapshot, so an import repeats the runs that the newer rows already show.';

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
      // Only the expiry is to change, but an Update must set some column. So set the key columns to the values that
      // they already have.
      return { type: 'Update', tenantId, table, key, set: key, expiresAt: row['$expiresAt'] };
    });
}

async function copySpool(sink: Sink, from: number, to: number): Promise<void> {
  const decoder = new StringDecoder();
  for (let at = from; at < to && !sink.isClosed(); at += copiedBytes) {
    sink.write(decoder.write(sink.spool.read(at, Math.min(to, at + copiedBytes))));
    await sink.drained();
  }
}

/**
 * Writes a page of rows. After a tenant's last page, it also writes the commands that were deferred until all of the
 * tenant's rows are in the file.
 */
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
  await copySpool(sink, from, to);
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

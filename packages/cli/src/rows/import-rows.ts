import type { Database } from '@kimberlite/client';
import {
  CliFailure,
  counted,
  fail,
  graceAfter,
  isAccessCode,
  onInterrupt,
  type Reporter,
  reportOf,
  scopedReader,
  withClient,
} from '@kimberlite/tooling';
import { type ClusterOptions, type Context, endpointsOf, printJson } from '../context.ts';
import type { RecordSource } from '../files/field.ts';
import { type Input, openInput } from '../files/input.ts';
import { openRecords } from '../files/open-records.ts';
import { noteProgress, refuseUnfinishedExport, removeProgress } from '../import-export/progress-file.ts';
import { rowsTable } from '../rows-table.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';
import { grantOf } from '../token-scope.ts';
import { checkName } from './column-names.ts';
import { createMissing } from './create-missing.ts';
import type { RowFlags } from './flags.ts';
import { loadRows, type Stored } from './load-rows.ts';
import { type ImportPlan, planImport } from './plan-import.ts';
import { type ResumePoint, resumePoint } from './resume-point.ts';
import { RowWriter } from './row-writer.ts';
import { columnDocuments, planTypes, preview, printPlan } from './show-plan.ts';
import { findTarget, type Target } from './target.ts';

type Flags = RowFlags & ClusterOptions;

/** Rows between two updates of the progress file. After a crash, a resume compares up to that many with the table. */
const noteEveryRows = 8_192;

/** An import whose file has been checked. */
interface Checked {
  readonly input: Input;
  readonly source: RecordSource;
  readonly target: Target;
  readonly plan: ImportPlan;
  readonly from: ResumePoint;
  readonly flags: Flags;
}

/** Imports a CSV or JSON file of plain rows. It checks the whole file before it writes anything. */
export async function importRows(context: Context, name: string, flags: Flags): Promise<void> {
  checkName('--table', flags.table);
  for (const [, column] of flags.rename ?? []) checkName('--rename', column);
  const endpoints = endpointsOf(context, flags);
  const input = await openInput(context, name);
  const progressLine = terminalReporter(context.terminal);
  try {
    if (input.path !== null) refuseUnfinishedExport(input.path, name);
    await withClient(endpoints, async (client) => {
      const target = await findTarget(scopedReader(client, grantOf(endpoints)), flags);
      const { source, description } = await openRecords(input, flags, target.schema?.columns.map((c) => c.name) ?? []);
      progressLine.note(`Reading ${description}.`);
      const showCheck = (): void =>
        progressLine.progress(() => `checking the file: ${Math.floor(input.share() * 100)}%`);
      const plan = await planImport(observed(source, showCheck), target, flags);
      const from = await resumePoint(client, { path: input.path, target, plan, flags });
      progressLine.endProgress();
      if (flags.json !== true) printPlan(context.terminal, plan, target, flags.dryRun === true);
      const checked = { input, source, target, plan, from, flags };
      if (flags.dryRun === true) return reportDryRun(context, checked);
      const writer = await write(client, checked, progressLine);
      progressLine.endProgress();
      report(context, checked, writer);
    });
  } finally {
    progressLine.endProgress();
    await input.close();
  }
}

/** Calls `onGroup` before each group of records. */
function observed(source: RecordSource, onGroup: () => void): RecordSource {
  async function* read(): ReturnType<RecordSource['read']> {
    for await (const records of source.read()) {
      onGroup();
      yield records;
    }
  }
  return { ...source, read };
}

async function write(client: Database, checked: Checked, progressLine: Reporter): Promise<RowWriter> {
  const { input, target, plan, from, flags } = checked;
  const abort = new AbortController();
  const signal = graceAfter(abort.signal);
  const writer = new RowWriter(client, { ...target, primaryKey: plan.primaryKey }, flags, signal);
  const created = await createMissing(client, target, plan, signal);
  let [stored, noted]: [Stored, Stored] = [from, from];
  const note = (): boolean => {
    noted = stored;
    return (
      input.path !== null &&
      noteProgress(input.path, { ...from, created, records: stored.records, checksum: stored.checksum })
    );
  };
  const onStored = (now: Stored): void => {
    stored = now;
    if (now.records - noted.records >= noteEveryRows) note();
    progressLine.progress(() => `${now.records} of ${plan.rows} rows, ${Math.floor((now.records / plan.rows) * 100)}%`);
  };
  const source = observed(checked.source, () => {
    if (abort.signal.aborted) throw fail('Aborted', 'Interrupted.');
  });
  const release = onInterrupt(() => abort.abort());
  try {
    note();
    await loadRows({ source, plan, flags, firstKey: from.firstKey, from, onStored }, writer);
  } catch (error) {
    const isNoted = note();
    throw stopped(error, stored, plan.rows, isNoted || flags.append !== true);
  } finally {
    release();
  }
  if (input.path !== null) removeProgress(input.path);
  return writer;
}

/** Adds to an error how far the import came, and how to finish it. */
function stopped(error: unknown, { records }: Stored, total: number, canResume: boolean): unknown {
  const report = reportOf(error);
  if (report.code === 'FileChanged' || report.code === 'Unexpected') return error;
  const state =
    records === 0 ? 'Other rows may have been imported.' : `At least ${records} of ${total} rows are in the table.`;
  const resume = canResume ? 'repeat the command with --resume' : 'delete the appended rows and start again';
  if (report.code === 'Aborted') return fail('Interrupted', `Stopped. ${state}`, `To finish, ${resume}.`);
  const remedy =
    report.code === 'DuplicateKey'
      ? 'Correct the line, or pass --on-duplicate skip or --on-duplicate replace, and'
      : isAccessCode(report.code)
        ? 'With a token that allows it,'
        : report.retryable === true || report.outcome === 'unknown'
          ? 'Once the cluster accepts writes,'
          : 'Correct it, and';
  return new CliFailure(report, `${state} ${remedy} ${resume}.`);
}

function documentOf({ target, plan }: Checked): object {
  const { tenantId, table } = target;
  const { rows, primaryKey, notes } = plan;
  return { ok: true, tenantId, table, rows, columns: columnDocuments(plan, target), primaryKey, notes };
}

async function reportDryRun(context: Context, checked: Checked): Promise<void> {
  const { source, target, plan, from, flags } = checked;
  const rows = await preview(source, plan, flags, from.firstKey);
  if (flags.json === true) return printJson(context, { ...documentOf(checked), dryRun: true, preview: rows });
  const { terminal } = context;
  if (rows.length > 0) line(terminal.out, `\n${rowsTable(terminal, rows, planTypes(plan))}`);
  const into = `${target.schema === null ? 'the new ' : ''}table "${target.table}" of tenant ${target.tenantId}`;
  line(terminal.err, `${counted(plan.rows, 'row')} can be read for ${into}. Nothing was written.`);
}

function report(context: Context, checked: Checked, writer: RowWriter): void {
  const { imported } = writer;
  const alreadyThere = writer.alreadyThere + checked.from.records;
  if (checked.flags.json === true) return printJson(context, { ...documentOf(checked), imported, alreadyThere });
  const { tenantId, table } = checked.target;
  const others = alreadyThere === 0 ? '' : `; ${alreadyThere} already existed`;
  line(
    context.terminal.err,
    `${counted(imported, 'row')} imported into table "${table}" of tenant ${tenantId}${others}`,
  );
}

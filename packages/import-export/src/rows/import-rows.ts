import type { Database } from '@kimberlite/client';
import {
  CliFailure,
  type Endpoints,
  type ErrorReport,
  fail,
  graceAfter,
  grantOf,
  isAccessCode,
  onInterrupt,
  type Reporter,
  reportOf,
  scopedReader,
  withClient,
} from '@kimberlite/tooling';
import type { RecordSource } from '../files/field.ts';
import { type ImportFile, type Input, openInput } from '../files/input.ts';
import { openRecords } from '../files/open-records.ts';
import { noteProgress, refuseUnfinishedExport, removeProgress } from '../progress-file.ts';
import { checkParents } from './check-parents.ts';
import type { JsonRow } from './convert-row.ts';
import { createMissing } from './create-missing.ts';
import type { RowFlags } from './flags.ts';
import { loadRows, type Stored } from './load-rows.ts';
import { type ImportPlan, planImport } from './plan-import.ts';
import { type ResumePoint, resumePoint } from './resume-point.ts';
import { RowWriter } from './row-writer.ts';
import { type ImportSummary, preview, summaryOf } from './summary.ts';
import { findTarget, type Target } from './target.ts';

/** Rows between two updates of the progress file. After a crash, a resume compares up to that many with the table. */
const noteEveryRows = 8_192;

/** An import whose file has been checked. */
interface Checked {
  readonly input: Input;
  readonly source: RecordSource;
  readonly target: Target;
  readonly plan: ImportPlan;
  readonly from: ResumePoint;
  readonly flags: RowFlags;
}

export interface ImportRowsOptions {
  readonly endpoints: Endpoints;
  readonly flags: RowFlags;
  readonly reporter: Reporter;
  /** Called after the file is checked and before the first write. */
  readonly onChecked: (summary: ImportSummary) => void;
}

export type RowsResult = { readonly summary: ImportSummary } & (
  | { readonly dryRun: true; readonly preview: readonly JsonRow[] }
  | { readonly dryRun: false; readonly imported: number; readonly alreadyThere: number }
);

/** Imports a CSV or JSON file of plain rows. It checks the whole file before it writes anything. */
export async function importRows(file: ImportFile, options: ImportRowsOptions): Promise<RowsResult> {
  const { endpoints, flags, reporter, onChecked } = options;
  const input = await openInput(file);
  try {
    if (input.path !== null) refuseUnfinishedExport(input.path, file.name);
    return await withClient(endpoints, async (client) => {
      const catalogue = scopedReader(client, grantOf(endpoints));
      const target = await findTarget(catalogue, flags);
      const { source, description } = await openRecords(input, flags, target.schema?.columns.map((c) => c.name) ?? []);
      reporter.note(`Reading ${description}.`);
      const showCheck = (): void => reporter.progress(() => `checking the file: ${Math.floor(input.share() * 100)}%`);
      const plan = await planImport(observed(source, showCheck), target, flags, () => versionInForce(client));
      await checkParents(catalogue, { source, target, plan, flags });
      const from = await resumePoint(client, { path: input.path, target, plan, flags });
      reporter.endProgress();
      const summary = summaryOf(plan, target);
      onChecked(summary);
      if (flags.dryRun === true)
        return { summary, dryRun: true, preview: await preview(source, plan, flags, from.firstKey) };
      const { imported, alreadyThere } = await write(client, { input, source, target, plan, from, flags }, reporter);
      return { summary, dryRun: false, imported, alreadyThere: alreadyThere + from.records };
    });
  } finally {
    reporter.endProgress();
    await input.close();
  }
}

/** It never falls, so the highest that a replica reports is in force. */
async function versionInForce(client: Database): Promise<number> {
  const { replicas } = await client.status();
  return Math.max(0, ...replicas.map((replica) => (replica.reachable ? replica.versionInForce : 0)));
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

async function write(client: Database, checked: Checked, reporter: Reporter): Promise<RowWriter> {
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
  const onSettled = (now: Stored, isStored: boolean): void => {
    if (isStored) stored = now;
    if (stored.records - noted.records >= noteEveryRows) note();
    reporter.progress(() => `${now.records} of ${plan.rows} rows, ${Math.floor((now.records / plan.rows) * 100)}%`);
  };
  const stopIfAborted = (): void => {
    if (abort.signal.aborted) throw fail('Aborted', 'Interrupted.');
  };
  const source = observed(checked.source, stopIfAborted);
  const release = onInterrupt(() => abort.abort());
  try {
    note();
    await loadRows({ source, plan, flags, firstKey: from.firstKey, seed: from.seed ?? '', from, onSettled }, writer);
    await writer.writeOrphans((left) => {
      stopIfAborted();
      reporter.progress(() => `${left} rows that came before their parents are left`);
    });
  } catch (error) {
    const isNoted = note();
    throw stopped(error, stored, plan.rows, isNoted || (flags.append !== true && plan.uuidKeys.length === 0));
  } finally {
    release();
    writer.close();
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
  return new CliFailure(report, `${state} ${remedyFor(report)} ${resume}.`);
}

/** The start of a sentence that ends with how to resume. */
function remedyFor({ code, retryable, outcome, parent, child }: ErrorReport): string {
  if (code === 'DuplicateKey') return 'Correct the line, or pass --on-duplicate skip or --on-duplicate replace, and';
  if (code === 'ReferenceViolation' && parent !== undefined) {
    const load =
      parent === child ? 'Add the missing row to the end of the file' : `Import table "${String(parent)}" first`;
    return `${load}, or correct the line, and`;
  }
  if (isAccessCode(code)) return 'With a token that allows it,';
  return retryable === true || outcome === 'unknown' ? 'Once the cluster accepts writes,' : 'Correct it, and';
}

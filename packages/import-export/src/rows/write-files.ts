import type { Database } from '@kimberlite/client';
import {
  CliFailure,
  type ErrorReport,
  fail,
  graceAfter,
  isAccessCode,
  onInterrupt,
  type Reporter,
  reportOf,
} from '@kimberlite/tooling';
import { observed, type RecordSource } from '../files/field.ts';
import { noteProgress, removeProgress } from '../progress-file.ts';
import type { TableLinks } from '../references/table-links.ts';
import { WaitingRows } from '../references/waiting-rows.ts';
import type { CycleAdvice } from './check-parents.ts';
import { createMissing } from './create-missing.ts';
import type { RowFlags } from './flags.ts';
import { loadRows, type Stored } from './load-rows.ts';
import type { ImportPlan } from './plan-import.ts';
import type { ResumePoint } from './resume-point.ts';
import { rejection, RowWriter } from './row-writer.ts';
import type { Target } from './target.ts';

/** Rows between two updates of the progress file. After a crash, a resume compares up to that many with the table. */
const noteEveryRows = 8_192;

/** A file that has been checked. */
export interface Checked {
  /** As the user typed it. */
  readonly name: string;
  /** The file's absolute path, or null for a pipe. */
  readonly path: string | null;
  readonly source: RecordSource;
  readonly target: Target;
  readonly plan: ImportPlan;
  readonly from: ResumePoint;
  readonly flags: RowFlags;
  readonly advice: CycleAdvice;
}

export interface Written {
  readonly imported: number;
  readonly alreadyThere: number;
}

/** How far the rows of one file are stored. */
class Progress {
  stored: Stored;
  private noted: Stored;
  private readonly file: Checked;
  private readonly created: number;

  constructor(file: Checked, created: number) {
    this.file = file;
    this.created = created;
    this.stored = this.noted = file.from;
  }

  advance(now: Stored): void {
    this.stored = now;
    if (now.records - this.noted.records >= noteEveryRows) this.note();
  }

  /** Writes the progress file if possible. Returns whether the import of this file can be resumed. */
  note(): boolean {
    const { path, from, flags, plan } = this.file;
    const { records, checksum } = (this.noted = this.stored);
    const isNoted = path !== null && noteProgress(path, { ...from, created: this.created, records, checksum });
    return isNoted || (flags.append !== true && plan.uuidKeys.length === 0);
  }
}

/** Writes the files in order, and then the rows that came before their parents. */
export async function writeFiles(
  client: Database,
  files: readonly Checked[],
  reporter: Reporter,
): Promise<readonly Written[]> {
  const abort = new AbortController();
  const signal = graceAfter(abort.signal);
  const byTable = new Map(files.map((file) => [file.target.table, file]));
  const filled = new Set(byTable.keys());
  const nameOf = (table: string): string | undefined => (files.length > 1 ? byTable.get(table)?.name : undefined);
  const linksOf = (_tenantId: number, table: string): TableLinks =>
    byTable.get(table)?.target.links ?? { primaryKey: [], links: [], defaults: new Map() };
  const orphans = new WaitingRows({ client, linksOf, signal });
  const stopIfAborted = (): void => {
    if (abort.signal.aborted) throw fail('Aborted', 'Interrupted.');
  };
  const started: (readonly [Checked, Progress])[] = [];
  for (const file of files)
    started.push([file, new Progress(file, await createMissing(client, file.target, file.plan, signal))]);
  const written: Written[] = [];
  const release = onInterrupt(() => abort.abort());
  try {
    for (const [, progress] of started) progress.note();
    for (const [{ source, target, plan, from, flags }, progress] of started) {
      const to = { file: nameOf(target.table), primaryKey: plan.primaryKey, filled, orphans, ...target };
      const writer = new RowWriter(client, to, flags, signal);
      const onSettled = (now: Stored, isStored: boolean): void => {
        if (isStored) progress.advance(now);
        reporter.progress(() => `${now.records} of ${plan.rows} rows, ${Math.floor((now.records / plan.rows) * 100)}%`);
      };
      const load = { plan, flags, firstKey: from.firstKey, seed: from.seed ?? '', from, onSettled };
      await loadRows({ source: observed(source, stopIfAborted), ...load }, writer);
      written.push({ imported: writer.imported, alreadyThere: writer.alreadyThere + from.records });
    }
    await orphans.write(
      (line, error, table) => {
        throw rejection(line, error, nameOf(table));
      },
      (left) => {
        stopIfAborted();
        reporter.progress(() => `${left} rows that came before their parents are left`);
      },
    );
  } catch (error) {
    const canResume = started.map(([, progress]) => progress.note()).every(Boolean);
    const records = started.reduce((sum, [, { stored }]) => sum + stored.records, 0);
    throw stopped(error, files, records, canResume);
  } finally {
    release();
    orphans.close();
  }
  for (const { path } of files) if (path !== null) removeProgress(path);
  return written;
}

/** Adds to an error how far the import came, and how to finish it. */
function stopped(error: unknown, files: readonly Checked[], records: number, canResume: boolean): unknown {
  const report = reportOf(error);
  if (report.code === 'FileChanged' || report.code === 'Unexpected') return error;
  const total = files.reduce((sum, { plan }) => sum + plan.rows, 0);
  const state =
    records === 0
      ? 'Other rows may have been imported.'
      : `At least ${records} of ${total} rows are in the ${files.length > 1 ? 'tables' : 'table'}.`;
  const resume = canResume ? 'repeat the command with --resume' : 'delete the appended rows and start again';
  if (report.code === 'Aborted') return fail('Interrupted', `Stopped. ${state}`, `To finish, ${resume}.`);
  return new CliFailure(report, `${state} ${remedyFor(report, files)} ${resume}.`);
}

/**
 * What the user must do before resuming, as the start of a sentence, such as "Correct the line, and". The caller
 * appends how to resume.
 */
function remedyFor({ code, retryable, outcome, parent, child }: ErrorReport, files: readonly Checked[]): string {
  if (code === 'DuplicateKey') return 'Correct the line, or pass --on-duplicate skip or --on-duplicate replace, and';
  if (code === 'ReferenceViolation' && parent !== undefined) {
    const fileOf = (table: unknown): Checked | undefined => files.find(({ target }) => target.table === table);
    const parents = fileOf(parent);
    const load =
      parents === undefined
        ? (fileOf(child)?.advice.get(parent) ?? `Import table "${String(parent)}" first`)
        : `Add the missing row to the end of ${files.length > 1 ? parents.name : 'the file'}`;
    return `${load}, or correct the line, and`;
  }
  if (isAccessCode(code)) return 'With a token that allows it,';
  return retryable === true || outcome === 'unknown' ? 'Once the cluster accepts writes,' : 'Correct it, and';
}

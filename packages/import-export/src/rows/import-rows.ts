import type { Database } from '@kimberlite/client';
import { columnRules } from '@kimberlite/kernel';
import {
  connectTimeoutMs,
  type Endpoints,
  grantOf,
  type Reader,
  type Reporter,
  scopedReader,
  UsageFailure,
  withClient,
} from '@kimberlite/tooling';
import { observed } from '../files/field.ts';
import { type ImportFile, type Input, openInput } from '../files/input.ts';
import { openRecords } from '../files/open-records.ts';
import { refuseUnfinishedExport } from '../progress-file.ts';
import { checkParents } from './check-parents.ts';
import type { Inference } from './column-survey.ts';
import type { JsonRow } from './convert-row.ts';
import type { RowFlags } from './flags.ts';
import { planImport } from './plan-import.ts';
import { resumePoint } from './resume-point.ts';
import { type ImportSummary, preview, summaryOf } from './summary.ts';
import { findTarget } from './target.ts';
import { type Checked, writeFiles, type Written } from './write-files.ts';

export interface ImportRowsOptions {
  readonly endpoints: Endpoints;
  readonly flags: RowFlags;
  readonly reporter: Reporter;
  /** Called for each file, after it is checked and before the first write. */
  readonly onChecked: (summary: ImportSummary) => void;
}

export type RowsResult = { readonly summary: ImportSummary } & (
  | { readonly dryRun: true; readonly preview: readonly JsonRow[] }
  | ({ readonly dryRun: false } & Written)
);

interface Opened {
  readonly name: string;
  readonly table: string;
  readonly input: Input;
}

interface Checking {
  readonly client: Database;
  readonly catalogue: Reader;
  readonly reporter: Reporter;
  /** The tables that the import fills. */
  readonly filled: ReadonlySet<string>;
}

/**
 * Imports a CSV or JSON file of plain rows, and the files of --with. It checks them all before it writes anything.
 * Returns a result for each file.
 */
export async function importRows(file: ImportFile, options: ImportRowsOptions): Promise<readonly RowsResult[]> {
  const named = [[options.flags.table, file.name] as const, ...(options.flags.with ?? [])];
  const opened: Opened[] = [];
  try {
    for (const [table, name] of named) {
      const input = await openInput({ ...file, name });
      const isRepeated = opened.some(
        (each) => each.table === table || (each.input.path ?? each.name) === (input.path ?? name),
      );
      opened.push({ name, table, input });
      if (isRepeated) throw new UsageFailure(`--with ${table}=${name} repeats a table or a file. Name each once.`);
      if (input.path !== null) refuseUnfinishedExport(input.path, name);
    }
    return await withClient(options.endpoints, (client) => importOpened(client, opened, options));
  } finally {
    options.reporter.endProgress();
    for (const { input } of opened) await input.close();
  }
}

async function importOpened(
  client: Database,
  opened: readonly Opened[],
  options: ImportRowsOptions,
): Promise<readonly RowsResult[]> {
  const { endpoints, flags, reporter, onChecked } = options;
  const catalogue = scopedReader(client, grantOf(endpoints));
  const checking = { client, catalogue, reporter, filled: new Set(opened.map(({ table }) => table)) };
  const files: Checked[] = [];
  for (const each of opened) {
    const [first] = files;
    const file = await check(each, first === undefined ? flags : flagsOfOther(first, each.table), checking);
    onChecked(summaryOf(file.plan, file.target));
    files.push(file);
  }
  const written = flags.dryRun === true ? [] : await writeFiles(client, files, reporter);
  const results = files.map(async ({ source, plan, target, from, flags: own }, i): Promise<RowsResult> => {
    const [summary, counts] = [summaryOf(plan, target), written[i]];
    if (counts !== undefined) return { summary, dryRun: false, ...counts };
    return { summary, dryRun: true, preview: await preview(source, plan, own, from.firstKey) };
  });
  return Promise.all(results);
}

/** The flags for a file of --with. Those that name columns or lines belong to the first file. */
function flagsOfOther({ flags, target }: Checked, table: string): RowFlags {
  const { primaryKey, types, rename, ignoreColumns, headerLine, firstLine, lastLine, ...shared } = flags;
  return { ...shared, table, tenant: target.tenantId };
}

async function check(
  { name, input }: Opened,
  flags: RowFlags,
  { client, catalogue, reporter, filled }: Checking,
): Promise<Checked> {
  const { path } = input;
  const target = await findTarget(catalogue, flags);
  const { source, description } = await openRecords(input, flags, target.schema?.columns.map((c) => c.name) ?? []);
  reporter.note(`Reading ${filled.size > 1 ? `${name}: ` : ''}${description}.`);
  const showCheck = (): void => reporter.progress(() => `checking the file: ${Math.floor(input.share() * 100)}%`);
  const plan = await planImport(observed(source, showCheck), target, flags, () => inferenceOf(client));
  const advice = await checkParents(catalogue, { source, target, plan, flags }, filled);
  const from = await resumePoint(client, { path, target, plan, flags });
  reporter.endProgress();
  return { name, path, source, target, plan, from, flags, advice };
}

async function inferenceOf(client: Database): Promise<Inference> {
  const quick = await client.status();
  // Ask again with more time if no node has answered, so that a slow link does not change a column's type.
  const { replicas } = quick.cluster === null ? await client.status({ timeoutMs: connectTimeoutMs }) : quick;
  const nodes = replicas.filter((replica) => replica.reachable);
  return {
    // The protocol version never falls, so the highest that any replica reports is in force.
    hasNewTypes: nodes.some(({ versionInForce }) => versionInForce >= columnRules.decimal.since),
    hasExactAmounts: nodes.some(({ edition }) => edition !== undefined),
  };
}

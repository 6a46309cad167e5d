import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Database, ExecResult } from '@kimberlite/client';
import type { CommandInput } from '@kimberlite/kernel';
import { ask, CliFailure, type ErrorReport, reportOf } from '@kimberlite/tooling';
import type { TableLinks } from '../references/table-links.ts';
import type { RowCommand, WaitingRows } from '../references/waiting-rows.ts';
import type { JsonRow } from './convert-row.ts';
import type { RowFlags } from './flags.ts';

/** Batches awaiting their results. Enough to keep the primary busy without delaying other clients for long. */
const batchesInFlightMax = 4;

/** Rows that are sent together. */
export interface Batch {
  readonly rows: readonly JsonRow[];
  readonly lines: readonly number[];
  /** Called once this batch and all before it have results. `isStored` is false while rows wait for their parents. */
  readonly onSettled: (isStored: boolean) => void;
}

export interface Destination {
  readonly tenantId: number;
  readonly table: string;
  /** The file's name for errors, if the import has several files. */
  readonly file: string | undefined;
  readonly primaryKey: readonly string[];
  readonly links?: TableLinks;
  /** The tables that this import fills, including this one. A row may wait for a parent in any of them. */
  readonly filled: ReadonlySet<unknown>;
  /** The rows that are put off until their parent rows are imported, for all tables in `filled`. */
  readonly orphans: WaitingRows;
}

/** The wait that a rate quota asks for, or null if the result is something else. */
function retryAfterMs(result: ExecResult): number | null {
  const wait = result.ok ? null : reportOf(result.error)['retryAfterMs'];
  return typeof wait === 'number' ? wait : null;
}

/** The error for a row that the cluster has rejected. `file` is given only if the import has several files. */
export function rejection(line: number | undefined, report: ErrorReport, file?: string): CliFailure {
  // Remove the advice at the end of the cluster's message, such as "use Update". It does not apply to importing a file.
  const problem = report.message.replace(
    report.code === 'DuplicateKey' ? /; use Update.*$/s : /; insert that row first[^;]*$/,
    '',
  );
  return new CliFailure({
    ...report,
    message: `Line ${line}${file === undefined ? '' : ` of ${file}`}: ${problem}`,
    line,
  });
}

/**
 * How to treat an Insert whose key already exists. `there`: skip the row. `unlinked`: an interrupted import stored the
 * row without its nullable references, which must still be written. `conflict`: report an error.
 */
type Duplicate = 'there' | 'unlinked' | 'conflict';

/**
 * Writes batches of rows in order, with several in flight. A row that comes before its parent is written at the end.
 */
export class RowWriter {
  imported = 0;
  /** Rows that were not written because their key exists. */
  alreadyThere = 0;
  private readonly inFlight: { readonly batch: Batch; readonly results: Promise<readonly ExecResult[]> }[] = [];
  /** Set when a rate quota rejected a row, until the batches in flight are settled. */
  private isThrottled = false;
  private readonly orphans: WaitingRows;
  private readonly client: Database;
  private readonly to: Destination;
  private readonly flags: RowFlags;
  private readonly signal: AbortSignal;

  constructor(client: Database, to: Destination, flags: RowFlags, signal: AbortSignal) {
    this.client = client;
    this.to = to;
    this.flags = flags;
    this.signal = signal;
    this.orphans = to.orphans;
  }

  async write(batch: Batch): Promise<void> {
    this.inFlight.push({ batch, results: this.send(batch.rows) });
    if (this.inFlight.length >= batchesInFlightMax) await this.settleOldest();
    if (this.isThrottled) await this.flush();
  }

  async flush(): Promise<void> {
    while (this.inFlight.length > 0) await this.settleOldest();
    this.isThrottled = false;
  }

  private commandOf(row: JsonRow): RowCommand {
    const { tenantId, table } = this.to;
    return { type: this.flags.onDuplicate === 'replace' ? 'Upsert' : 'Insert', tenantId, table, row };
  }

  private send(rows: readonly JsonRow[]): Promise<readonly ExecResult[]> {
    const commands = rows.map((row) => this.commandOf(row) as CommandInput);
    return this.client.exec(commands, { signal: this.signal });
  }

  private async settleOldest(): Promise<void> {
    const next = this.inFlight.shift();
    if (next === undefined) return;
    const { rows, lines, onSettled } = next.batch;
    const results = await this.withinRate(rows, await next.results);
    const failed = results.flatMap((result, i) => (result.ok || result.error.code !== 'DuplicateKey' ? [] : [i]));
    const duplicates = new Map(
      await Promise.all(failed.map(async (i) => [i, await this.duplicateOf(rows[i] ?? {})] as const)),
    );
    for (const [i, result] of results.entries()) {
      if (result.ok && this.orphans.size === 0) this.imported += 1;
      else this.settleRow(this.commandOf(rows[i] ?? {}), lines[i] ?? 0, result, duplicates.get(i));
    }
    onSettled(this.orphans.size === 0);
  }

  /** Counts a row, lets it wait for its parent, or throws its rejection. */
  private settleRow(command: RowCommand, line: number, result: ExecResult, duplicate: Duplicate | undefined): void {
    const { orphans, flags } = this;
    const report = result.ok ? null : reportOf(result.error);
    const isOrphan = report?.code === 'ReferenceViolation' && this.to.filled.has(report['parent']);
    if (report !== null && !isOrphan && (duplicate ?? 'conflict') === 'conflict')
      throw rejection(line, report, this.to.file);
    // With `--on-duplicate skip`, the file's first row with a key wins, even if that row is still waiting for its
    // parent.
    const isSkipped = duplicate === 'there' || (flags.onDuplicate === 'skip' && orphans.has(command));
    if (isSkipped) {
      if (result.ok) orphans.overrule(command);
      this.alreadyThere += 1;
      return;
    }
    this.imported += 1;
    if (result.ok) orphans.drop(command);
    else orphans.add(line, isOrphan ? command : { ...command, type: 'Upsert' });
  }

  /** Resends, one at a time, the rows that a rate quota rejected. */
  private async withinRate(rows: readonly JsonRow[], first: readonly ExecResult[]): Promise<readonly ExecResult[]> {
    const results = [...first];
    for (const [i, row] of rows.entries()) {
      let result = results[i];
      // A resent Upsert may overwrite a later row with the same key, so the later rows are resent too.
      if (this.isThrottled && this.flags.onDuplicate === 'replace') [result] = await this.send([row]);
      for (let isFirst = true; result !== undefined && retryAfterMs(result) !== null; isFirst = false) {
        this.isThrottled = true;
        if (!isFirst) await sleep(retryAfterMs(result) ?? 0);
        [result] = await this.send([row]);
      }
      if (result !== undefined) results[i] = result;
    }
    return results;
  }

  /**
   * Classifies a row whose key already exists. When resuming, a stored row with equal values is taken to be from the
   * interrupted run, and is no conflict.
   */
  private async duplicateOf(row: JsonRow): Promise<Duplicate> {
    const { tenantId, table, primaryKey, links, filled } = this.to;
    const optional = links?.links.flatMap((link) => (filled.has(link.table) ? (link.nullable ?? []) : [])) ?? [];
    const otherwise = this.flags.onDuplicate === 'skip' ? 'there' : 'conflict';
    if (this.flags.resume !== true || (otherwise === 'there' && optional.length === 0)) return otherwise;
    const where = Object.fromEntries(
      primaryKey.flatMap((name) => (Object.hasOwn(row, name) ? [[name, row[name]]] : [])),
    );
    const reader = {
      query: (query: Parameters<Database['query']>[0]) => this.client.query(query, { signal: this.signal }),
    };
    const { rows } = await ask(reader, { tenantId, table, where, select: Object.keys(row), limit: 1 });
    const [stored] = rows;
    if (isDeepStrictEqual(stored, row)) return 'there';
    // The stored row may still lack its optional references, because the rows of a long cycle are first written without
    // them.
    const nulls = optional.filter((name) => stored?.[name] === null).map((name) => [name, null]);
    return isDeepStrictEqual(stored, { ...row, ...Object.fromEntries(nulls) }) ? 'unlinked' : otherwise;
  }
}

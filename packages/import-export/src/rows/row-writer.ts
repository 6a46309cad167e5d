import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Database, ExecResult } from '@kimberlite/client';
import type { CommandInput } from '@kimberlite/kernel';
import { ask, CliFailure, reportOf } from '@kimberlite/tooling';
import type { JsonRow } from './convert-row.ts';
import type { RowFlags } from './flags.ts';

/** Batches awaiting their results. Enough to keep the primary busy without delaying other clients for long. */
const batchesInFlightMax = 4;

/** Rows that are sent together. */
export interface Batch {
  readonly rows: readonly JsonRow[];
  readonly lines: readonly number[];
  /** Called once this batch and all before it are stored. */
  readonly onStored: () => void;
}

export interface Destination {
  readonly tenantId: number;
  readonly table: string;
  readonly primaryKey: readonly string[];
}

/** The wait that a rate quota asks for, or null if the result is something else. */
function retryAfterMs(result: ExecResult): number | null {
  const wait = result.ok ? null : reportOf(result.error)['retryAfterMs'];
  return typeof wait === 'number' ? wait : null;
}

/** Writes batches of rows in order, with several in flight. */
export class RowWriter {
  imported = 0;
  /** Rows that were not written because their key exists. */
  alreadyThere = 0;
  private readonly inFlight: { readonly batch: Batch; readonly results: Promise<readonly ExecResult[]> }[] = [];
  /** Set when a rate quota rejected a row, until the batches in flight are settled. */
  private isThrottled = false;
  private readonly client: Database;
  private readonly to: Destination;
  private readonly flags: RowFlags;
  private readonly signal: AbortSignal;

  constructor(client: Database, to: Destination, flags: RowFlags, signal: AbortSignal) {
    this.client = client;
    this.to = to;
    this.flags = flags;
    this.signal = signal;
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

  private send(rows: readonly JsonRow[]): Promise<readonly ExecResult[]> {
    const { tenantId, table } = this.to;
    const type = this.flags.onDuplicate === 'replace' ? 'Upsert' : 'Insert';
    const commands = rows.map((row): CommandInput => ({ type, tenantId, table, row }));
    return this.client.exec(commands, { signal: this.signal });
  }

  private async settleOldest(): Promise<void> {
    const next = this.inFlight.shift();
    if (next === undefined) return;
    const { rows, lines, onStored } = next.batch;
    const results = await this.withinRate(rows, await next.results);
    const failed = results.flatMap((result, i) => (result.ok ? [] : [{ error: result.error, i }]));
    const accepted = await Promise.all(
      failed.map(({ error, i }) => error.code === 'DuplicateKey' && this.acceptsDuplicate(rows[i] ?? {})),
    );
    const rejected = failed[accepted.indexOf(false)];
    if (rejected !== undefined) {
      const report = reportOf(rejected.error);
      const line = lines[rejected.i];
      // The cluster's advice to use Upsert is meant for programs.
      const problem = report.code === 'DuplicateKey' ? report.message.replace(/; use Update.*$/s, '') : report.message;
      throw new CliFailure({ ...report, message: `Line ${line}: ${problem}`, line });
    }
    this.imported += rows.length - failed.length;
    this.alreadyThere += failed.length;
    onStored();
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

  /** After an interruption, a stored row with the same values is one that the earlier run wrote. */
  private async acceptsDuplicate(row: JsonRow): Promise<boolean> {
    if (this.flags.onDuplicate === 'skip') return true;
    if (this.flags.resume !== true) return false;
    const { tenantId, table, primaryKey } = this.to;
    const where = Object.fromEntries(
      primaryKey.flatMap((name) => (Object.hasOwn(row, name) ? [[name, row[name]]] : [])),
    );
    const reader = {
      query: (query: Parameters<Database['query']>[0]) => this.client.query(query, { signal: this.signal }),
    };
    const { rows } = await ask(reader, { tenantId, table, where, select: Object.keys(row), limit: 1 });
    return isDeepStrictEqual(rows[0], row);
  }
}

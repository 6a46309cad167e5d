import type { Database } from '@kimberlite/client';
import { callFunction } from '@kimberlite/client/embedded';
import { isRecord } from '@kimberlite/kernel';
import { ask, type ExecRow, executeOne, counted, fail, type Reporter, reportOf } from '@kimberlite/tooling';
import { Spool } from '../spool.ts';
import { impliedOrigin, mapVersions, mayStartActions, noVersion, type TimerBatch } from '../timer-batch.ts';

/**
 * A batch with a timer that is due within this time is set after the others, because that timer may cancel or replace
 * them.
 */
const dueSoonMs = 600_000;
/**
 * The most idempotency keys to try for one batch. The cluster remembers a rejection under its key, so each rejected
 * import uses up one key.
 */
const keysMax = 100;

const nothingSent: ExecRow = { ok: true, position: 0, op: 0, timestamp: 0, isReplay: true };

/** A batch of timers whose conditions on row versions have been translated to the versions in the target cluster. */
interface Prepared extends TimerBatch {
  readonly fingerprint?: string;
}

type Part = TimerBatch['commands'][number];

/** Whether a Schedule has members that need protocol version 6. */
const hasPast = (part: Part): boolean => 'origin' in part || 'scheduledAt' in part || 'failed' in part;
/** Whether the timer has failed, and has no further due time. */
const hasEnded = ({ at, failed }: Part): boolean => isRecord(failed) && failed['dueAt'] === at;

export interface TimerImportOptions {
  readonly signal: AbortSignal;
  readonly reporter: Reporter;
  /** Whether to pause the timers and actions of each tenant that receives any, until an operator releases them. */
  readonly hold: boolean;
}

/** Sets the timers of an export. */
export class TimerImport {
  /** Timers that this import has set, and those that an earlier one had. */
  set = 0;
  setBefore = 0;
  /** Started actions that this import has stored. */
  actions = 0;
  private readonly client: Database;
  private readonly options: { readonly signal: AbortSignal };
  private readonly spool = new Spool();
  /** The batches that are due soon, with their places in the spool. */
  private readonly due: { readonly line: number; readonly from: number; readonly to: number }[] = [];
  /** For each tenant, the number of batches in `due` that contain timers instead of actions. */
  private readonly dueBatches = new Map<number, number>();
  private hasFunctions = false;
  private readonly reporter: Reporter;
  private readonly holds: boolean;

  constructor(client: Database, { signal, reporter, hold }: TimerImportOptions) {
    this.client = client;
    this.options = { signal };
    this.reporter = reporter;
    this.holds = hold;
  }

  /** The number of batches that `setWaiting` has yet to set. */
  get waiting(): number {
    return this.due.length;
  }

  get firstWaitingLine(): number | undefined {
    return this.due[0]?.line;
  }

  /** The tenants whose waiting timers do not fit one batch. */
  get tenantsWithBacklog(): readonly number[] {
    return [...this.dueBatches].flatMap(([tenantId, batches]) => (batches > 1 ? tenantId : []));
  }

  /** Sets a batch, or keeps it for `setWaiting` and returns null. */
  async add(line: number, batch: TimerBatch): Promise<ExecRow | null> {
    if (batch.commands.some((part) => 'call' in part && !hasEnded(part)))
      await this.requireFunctions(line, batch.tenantId);
    let prepared: Prepared;
    try {
      prepared = await this.withVersions(batch);
    } catch (error) {
      return { ok: false, error: reportOf(error) };
    }
    const soonUs = (Date.now() + dueSoonMs) * 1000;
    if (batch.commands.every(({ at }) => Number(at) > soonUs)) return this.send(prepared);
    if (batch.commands[0]?.['type'] === 'Schedule')
      this.dueBatches.set(batch.tenantId, (this.dueBatches.get(batch.tenantId) ?? 0) + 1);
    const from = this.due.at(-1)?.to ?? 0;
    this.due.push({ line, from, to: this.spool.write(JSON.stringify(prepared), from) });
    return null;
  }

  /** Sets the waiting batches in order. One that is rejected keeps waiting, so the caller must stop there. */
  async *setWaiting(): AsyncGenerator<{ readonly line: number; readonly row: ExecRow }> {
    for (let next = this.due[0]; next !== undefined; next = this.due[0]) {
      const row = await this.send(JSON.parse(this.spool.read(next.from, next.to).toString()) as Prepared);
      if (row.ok) this.due.shift();
      yield { line: next.line, row };
    }
    this.dueBatches.clear();
  }

  close(): void {
    this.spool.close();
  }

  /**
   * Throws unless the cluster has functions. Without a module, a timer that calls a mutation would fail, and not be
   * retried.
   */
  private async requireFunctions(line: number, tenantId: number): Promise<void> {
    if (this.hasFunctions) return;
    // Probe with a query that cannot exist: the refusal says whether the node has a module. The list of functions would
    // not do, because it omits the mutations that only timers may call.
    const probe = { tenantId, name: '_schedule', input: null };
    const report = await callFunction(this.client, probe, { consistency: 'local', ...this.options });
    this.hasFunctions = report.ok || !report.error.message.includes('has no functions');
    if (this.hasFunctions) return;
    throw fail(
      'FunctionNotFound',
      `Line ${line}: a timer calls a mutation, but the cluster runs no functions.`,
      "The rows were imported. Start the nodes with the application's --functions, and continue with --resume.",
    );
  }

  private async withVersions(batch: TimerBatch): Promise<Prepared> {
    const { tenantId, idempotencyId } = batch;
    const reader: Pick<Database, 'query'> = { query: (query) => this.client.query(query, this.options) };
    let isChanged = false;
    const parts = batch.commands.map((schedule) =>
      mapVersions(schedule, async (version, { table }) => {
        if (!isRecord(version) || !isRecord(version['ofRow'])) return version;
        isChanged = true;
        const { rows } = await ask(reader, { tenantId, table, where: version['ofRow'], select: ['$version'] });
        return rows[0]?.['$version'] ?? noVersion;
      }),
    );
    const commands = await Promise.all(parts);
    // Add a fingerprint if the commands can differ between imports, through other row versions or an upgraded cluster.
    // The cluster then still recognises a repeated batch.
    return isChanged || commands.some(hasPast) ? { ...batch, commands, fingerprint: idempotencyId } : batch;
  }

  /**
   * Sends a batch. The cluster remembers a rejection under its idempotency key, and would repeat it after the cause is
   * gone. So every import tries the same series of keys, until it finds a key that has succeeded or is unused.
   */
  private async send(batch: Prepared): Promise<ExecRow> {
    const row = await this.sendHeld(batch).catch((error: unknown): ExecRow => ({ ok: false, error: reportOf(error) }));
    if (batch.commands[0]?.['type'] === 'StartAction')
      this.actions += row.ok && !row.isReplay ? batch.commands.length : 0;
    else if (row.ok && row.isReplay) this.setBefore += batch.commands.length;
    else if (row.ok) this.set += batch.commands.length;
    return row;
  }

  /**
   * Sends a batch of timers. With --hold, it sends a HoldWork command before and after. The first keeps the timers from
   * running. The second makes them count as older than the hold, so that `kimberlite work cancel` covers them.
   */
  private async sendHeld(batch: Prepared): Promise<ExecRow> {
    if (!this.holds) return this.sendWithKeys(batch);
    const hold = (): Promise<ExecRow> =>
      executeOne(this.client, { type: 'HoldWork', tenantId: batch.tenantId, held: true }, this.options);
    const before = await hold();
    if (!before.ok) return before;
    const row = await this.sendWithKeys(batch);
    const after = await hold();
    return after.ok ? row : after;
  }

  /**
   * Sends a batch in the form that a cluster before protocol version 6 accepts: without timers that have failed for
   * good, and without the fields `origin`, `scheduledAt` and `failed`.
   */
  private async sendWithoutPast(batch: Prepared): Promise<ExecRow> {
    const commands = batch.commands
      .filter((part) => !hasEnded(part))
      .map(({ origin: _origin, scheduledAt: _scheduledAt, failed: _failed, ...part }) => part);
    const row = commands.length === 0 ? nothingSent : await this.sendWithKeys({ ...batch, commands });
    const leftOut = batch.commands.length - commands.length;
    if (!row.ok || leftOut === 0) return row;
    this[row.isReplay ? 'setBefore' : 'set'] -= leftOut;
    this.reporter.note(
      `Warning: the import leaves out ${counted(leftOut, 'failed timer')}; storing one needs release 0.6.0 on all nodes.`,
    );
    return row;
  }

  /**
   * Sends a batch, giving a default `origin` to each timer that may start actions and has none. The ids of those
   * actions derive from the origin. It sends the batch unchanged if the cluster is too old for origins, or an earlier
   * release has already used the batch's key.
   */
  private async sendWithOrigins(batch: Prepared): Promise<ExecRow> {
    const lacksOrigin = (part: Part): boolean => !('origin' in part || 'scheduledAt' in part) && mayStartActions(part);
    if (batch.commands.some(lacksOrigin)) {
      const commands = batch.commands.map((part) =>
        lacksOrigin(part) ? { origin: impliedOrigin(part['timer']), ...part } : part,
      );
      const row = await executeOne(this.client, { ...batch, commands }, this.options);
      if (row.ok || !('neededRelease' in row.error || row.error.code === 'DuplicateIdempotencyId')) return row;
    }
    return executeOne(this.client, batch, this.options);
  }

  private async sendWithKeys(batch: Prepared, mayDiffer = false): Promise<ExecRow> {
    const { client, options } = this;
    const before = await client.query({ tenantId: batch.tenantId, table: '$tables', where: { table: '' } }, options);
    for (let used = 0; ; used++) {
      const idempotencyId = used === 0 ? batch.idempotencyId : `${batch.idempotencyId}.${used}`;
      const row = await this.sendWithOrigins({ ...batch, idempotencyId });
      if (row.ok || used === keysMax) return row;
      if ('neededRelease' in row.error && batch.commands.some(hasPast)) return this.sendWithoutPast(batch);
      const { fingerprint, ...plain } = batch;
      // Protocol version 2 has no fingerprints. There, a key that was used with other row versions counts as a success.
      if (fingerprint !== undefined && 'neededRelease' in row.error) return this.sendWithKeys(plain, true);
      const isTaken = row.error.code === 'DuplicateIdempotencyId';
      if (isTaken && mayDiffer) return nothingSent;
      const isOld = row.position !== undefined && row.position <= before.position;
      // Try the next key if this one holds an earlier import's rejection, or was used for the line before it was
      // corrected.
      if (!isOld && !isTaken) return row;
    }
  }
}

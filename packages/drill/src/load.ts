import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Database, KimberliteError, type Tenant } from '@kimberlite/client';
import type { ClusterAccess } from './cluster-access.ts';

/** One call as a client saw it. Times are milliseconds of this process's monotonic clock. */
export interface Recorded {
  readonly client: number;
  readonly kind: 'insert' | 'write' | 'read';
  /** Register name, or the id of an inserted row. */
  readonly key: string;
  /** The value written or read. Null if a read found no row or failed. */
  readonly value: number | null;
  readonly invokedAt: number;
  /** When the call returned, or Infinity if its outcome is unknown. */
  readonly returnedAt: number;
  readonly outcome: 'ok' | 'not-applied' | 'unknown';
  /** When a call failed. Unlike `returnedAt`, it is finite whatever the outcome. */
  readonly failedAt?: number;
  /** Position of an acknowledged write. */
  readonly position?: number;
  /** Code of a typed error. */
  readonly code?: string;
  readonly error?: string;
}

const errorOf = (error: unknown): { code?: string; error: string } =>
  error instanceof KimberliteError ? { code: error.code, error: error.message } : { error: String(error) };

export interface LoadOptions {
  readonly endpoints: readonly string[];
  readonly access?: ClusterAccess;
  /** Number of SDK clients, each with its own session. */
  readonly clients: number;
  /** Calls each client keeps in flight. */
  readonly concurrency: number;
  readonly registers: number;
  /** The drill's tenant. No other client may write to it. */
  readonly tenantId: number;
  /** Aborts connection attempts. */
  readonly signal?: AbortSignal;
}

/** An interval in milliseconds. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

/** Pause after a failed call. A client that rejects without I/O would otherwise starve the event loop. */
const afterFailureMs = 5;

export const registerName = (index: number): string => `r${index}`;

/**
 * Runs SDK clients that insert rows, write and read registers, and record every result. Each value is written once,
 * so a read identifies the write that it observed.
 */
export class Load {
  readonly history: Recorded[] = [];
  private readonly options: LoadOptions;
  private readonly clients: Database[] = [];
  private nextValue = 1;
  private running = false;
  private loops: Promise<void>[] = [];
  private readonly runs: { from: number; to: number }[] = [];
  private callEveryMs = 0;
  private nextCallAt = 0;
  /** Totals of the first `calls` entries of the history. Drills poll them, so they must not rescan it. */
  private readonly tally = { calls: 0, reads: 0, writtenAt: [] as number[] };

  constructor(options: LoadOptions) {
    this.options = options;
  }

  get acknowledged(): number {
    const { writes, reads } = this.counts;
    return writes + reads;
  }

  /** The number of acknowledged writes and reads. */
  get counts(): { readonly writes: number; readonly reads: number } {
    const { writtenAt, reads } = this.updatedTally();
    return { writes: writtenAt.length, reads };
  }

  /**
   * Times at which writes were acknowledged, in ascending milliseconds. Excludes reads, which may succeed while
   * writes stall.
   */
  get writtenAt(): readonly number[] {
    return this.updatedTally().writtenAt;
  }

  /** The intervals from each `start` to the next `stop`, or to now. */
  get spans(): readonly Span[] {
    const now = performance.now();
    return this.runs.map(({ from, to }) => ({ from, to: Math.min(to, now) }));
  }

  /** Starts at most this many calls a second, over all clients. Time lost to a stall is not made up. */
  limitRate(callsPerSecond: number): void {
    this.callEveryMs = 1000 / callsPerSecond;
  }

  /** Connects the clients; the first creates the tenant and its tables where they are missing. */
  async prepare(): Promise<void> {
    const { endpoints, clients, signal } = this.options;
    for (let i = 0; i < clients; i++) {
      this.clients.push(
        await connect({
          ...this.options.access,
          endpoints: [...endpoints],
          ...(signal === undefined ? {} : { signal }),
        }),
      );
    }
    const db = this.first();
    const { tenantId } = this.options;
    const create = async (work: Promise<unknown>): Promise<void> => {
      await work.catch((error: unknown) => {
        if (!(error instanceof KimberliteError && error.code.endsWith('AlreadyExists'))) throw error;
      });
    };
    await create(db.createTenant({ tenantId, name: `drill ${tenantId}` }));
    const tenant = db.tenant(tenantId);
    await create(tenant.createTable('rows', { columns: { id: 'int', value: 'int' }, primaryKey: ['id'] }));
    await create(tenant.createTable('registers', { columns: { name: 'text', value: 'int' }, primaryKey: ['name'] }));
  }

  start(): void {
    this.running = true;
    this.runs.push({ from: performance.now(), to: Number.POSITIVE_INFINITY });
    this.loops = this.clients.flatMap((client, index) =>
      Array.from({ length: this.options.concurrency }, (_, lane) => this.run(client, index, lane)),
    );
  }

  /** Stops the load and waits for calls in flight, recording their outcomes. */
  async stop(): Promise<void> {
    this.halt();
    await Promise.all(this.loops);
  }

  async close(): Promise<void> {
    this.halt();
    await Promise.all(this.clients.map((client) => client.close()));
  }

  /** Counts the registers with an acknowledged write that began after `at`, in milliseconds. */
  writtenSince(at: number): number {
    const names = new Set<string>();
    // The history is in order of return, so stop at a call that returned before `at`: all earlier ones began before it
    // too.
    for (let i = this.history.length - 1; i >= 0; i--) {
      const call = this.history[i];
      if (call === undefined || (call.outcome === 'ok' && call.returnedAt < at)) break;
      if (call.kind === 'write' && call.outcome === 'ok' && call.invokedAt > at) names.add(call.key);
    }
    return names.size;
  }

  /** Every row of a table with its version, read with the default consistency. */
  readAll(table: 'rows' | 'registers'): ReturnType<typeof readVersions> {
    return readVersions(this.first().tenant(this.options.tenantId), table);
  }

  private halt(): void {
    const run = this.runs.at(-1);
    if (this.running && run !== undefined) run.to = performance.now();
    this.running = false;
  }

  private updatedTally(): Load['tally'] {
    const { tally, history } = this;
    for (let call = history[tally.calls]; call !== undefined; call = history[++tally.calls]) {
      if (call.outcome !== 'ok') continue;
      if (call.kind === 'read') tally.reads++;
      else tally.writtenAt.push(call.returnedAt);
    }
    return tally;
  }

  /** Reserves the next slot under the rate limit, and waits for it. */
  private async awaitSlot(): Promise<void> {
    const now = performance.now();
    const slotAt = Math.max(now, this.nextCallAt);
    this.nextCallAt = slotAt + this.callEveryMs;
    if (slotAt > now) await sleep(slotAt - now);
  }

  private first(): Database {
    const [db] = this.clients;
    if (db === undefined) throw new Error('call prepare() first');
    return db;
  }

  private async run(client: Database, index: number, lane: number): Promise<void> {
    const tenant = client.tenant(this.options.tenantId);
    const rows = tenant.table('rows');
    const registers = tenant.table('registers');
    for (let turn = lane; this.running; turn++) {
      if (this.callEveryMs > 0) await this.awaitSlot();
      if (!this.running) return;
      const value = this.nextValue++;
      // Three consecutive calls use the same register, whatever the number of lanes.
      const name = registerName(Math.floor(value / 3) % this.options.registers);
      if (turn % 3 === 0) {
        await this.record(index, 'insert', String(value), value, () => rows.insert({ id: value, value }));
      } else if (turn % 3 === 1) {
        await this.record(index, 'write', name, value, () => registers.upsert({ name, value }));
      } else {
        await this.recordRead(index, name, async () => {
          const row = await registers.get({ name });
          return row === undefined || row === null ? null : Number(row['value']);
        });
      }
    }
  }

  private async record(
    client: number,
    kind: 'insert' | 'write',
    key: string,
    value: number,
    call: () => Promise<{ position: number }>,
  ): Promise<void> {
    const invokedAt = performance.now();
    try {
      const { position } = await call();
      const returnedAt = performance.now();
      this.history.push({ client, kind, key, value, invokedAt, returnedAt, outcome: 'ok', position });
    } catch (error) {
      const outcome = error instanceof KimberliteError ? error.outcome : 'unknown';
      const failedAt = performance.now();
      const returnedAt = outcome === 'not-applied' ? failedAt : Number.POSITIVE_INFINITY;
      this.history.push({ client, kind, key, value, invokedAt, returnedAt, failedAt, outcome, ...errorOf(error) });
      await sleep(afterFailureMs);
    }
  }

  private async recordRead(client: number, key: string, call: () => Promise<number | null>): Promise<void> {
    const invokedAt = performance.now();
    try {
      const value = await call();
      const returnedAt = performance.now();
      this.history.push({ client, kind: 'read', key, value, invokedAt, returnedAt, outcome: 'ok' });
    } catch (error) {
      // A failed read observed nothing. It is kept only for the count.
      this.history.push({
        client,
        kind: 'read',
        key,
        value: null,
        invokedAt,
        returnedAt: Number.POSITIVE_INFINITY,
        failedAt: performance.now(),
        outcome: 'unknown',
        ...errorOf(error),
      });
      await sleep(afterFailureMs);
    }
  }
}

type ShownRow = Readonly<Record<string, unknown>>;

/**
 * Reads `columns` and `$version` from every row of a table, with the default consistency. The first of `columns` must
 * be the key.
 */
export async function readTable(
  tenant: Tenant,
  name: string,
  columns: readonly string[],
): Promise<readonly ShownRow[]> {
  const found = new Map<string, ShownRow>();
  const [key = ''] = columns;
  let cursor: string | undefined;
  do {
    const page = await tenant
      .table(name)
      .query({ select: [...columns, '$version'], ...(cursor === undefined ? {} : { cursor }) });
    for (const row of page.rows) {
      const at = String(row[key]);
      if (found.has(at)) throw new Error(`the row ${at} of ${name} was returned twice`);
      found.set(at, row);
    }
    cursor = page.cursor;
  } while (cursor !== undefined);
  return [...found.values()];
}

/** The value and version of every row in one of the load's tables, by key. */
export async function readVersions(
  tenant: Tenant,
  table: 'rows' | 'registers',
): Promise<Map<string, { value: number; version: number }>> {
  const key = table === 'rows' ? 'id' : 'name';
  const rows = await readTable(tenant, table, [key, 'value']);
  const found = (row: ShownRow) => ({ value: Number(row['value']), version: Number(row['$version']) });
  return new Map(rows.map((row) => [String(row[key]), found(row)]));
}

/** Index of the first time that is not before `from`. */
function firstFrom(ascending: readonly number[], from: number): number {
  let low = 0;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ascending[middle] ?? from) < from) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The intervals without an acknowledgement that last longer than `longerThanMs`, cut off at the span's ends. */
export function gapsWithin(acknowledgedAt: readonly number[], { from, to }: Span, longerThanMs: number): Span[] {
  const gaps: Span[] = [];
  for (let next = firstFrom(acknowledgedAt, from), previous = from; previous < to; next++) {
    const at = Math.min(acknowledgedAt[next] ?? to, to);
    if (at - previous > longerThanMs) gaps.push({ from: previous, to: at });
    previous = at;
  }
  return gaps;
}

/** Longest interval, in milliseconds, without any acknowledgement, among those that touch [from, to]. */
export function longestGap(acknowledgedAt: readonly number[], from: number, to: number): number {
  let next = firstFrom(acknowledgedAt, from);
  let longest = 0;
  let previous = acknowledgedAt[next - 1] ?? from;
  for (let at = acknowledgedAt[next]; at !== undefined; at = acknowledgedAt[++next]) {
    longest = Math.max(longest, at - previous);
    previous = at;
    if (at > to) return longest;
  }
  return Math.max(longest, to - previous);
}

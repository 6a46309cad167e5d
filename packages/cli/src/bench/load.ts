import { randomBytes, randomInt } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { Database, Table } from '@kimberlite/client';
import { connectTo, type Endpoints, graceAfter, isAccessCode, reportOf } from '@kimberlite/tooling';
import { type BenchDocument, type BenchMode, Measure } from './measure.ts';

export interface BenchOptions {
  readonly endpoints: Endpoints;
  /** Calls in flight at a time, over all connections. */
  readonly clients: number;
  readonly connections: number;
  /** Unmeasured load before the clock starts, because processes are slower at startup. */
  readonly warmUpSeconds: number;
  readonly seconds: number;
  readonly valueBytes: number;
  readonly mode: BenchMode;
  /** Called every `progressMs`. */
  readonly onProgress: (measure: Measure, elapsedMs: number) => void;
  /** Reports a failed call that the result does not count. */
  readonly onTrouble: (text: string) => void;
  /** Ends the measurement early. The result covers the time until then. */
  readonly signal: AbortSignal;
}

/** Rows in the table: enough to spread the writes, and few enough to fill quickly. */
const keys = 10_000;
/** Keeps a benchmark's tenant id away from ids that users choose. */
const tenantIdMin = 1_000_000_000;
const tableName = 'load';
const progressMs = 250;
const deleteMsMax = 5_000;
/** A lane waits this long after an error, so that it does not spin while the cluster is unreachable. */
const pauseAfterErrorMs = 20;

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export async function runBench(options: BenchOptions): Promise<BenchDocument> {
  const clients: Database[] = [];
  const deadline = graceAfter(options.signal);
  try {
    for (let i = 0; i < options.connections; i++) clients.push(await connectTo(options.endpoints));
    const [first] = clients;
    if (first === undefined) throw new Error('a benchmark needs at least one connection');
    const tenantId = tenantIdMin + randomInt(1_000_000_000);
    let isDenied = false;
    try {
      await first
        .createTenant({ tenantId, name: `bench ${tenantId}` }, { signal: deadline })
        .catch((error: unknown) => {
          isDenied = reportOf(error).code === 'PermissionDenied';
          throw error;
        });
      return await loadTenant(options, clients, { tenantId, deadline });
    } finally {
      if (!isDenied) await deleteTenant(first, tenantId, options.onTrouble);
    }
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}

/** Has a timeout, because a cluster without a quorum cannot delete the tenant. */
async function deleteTenant(client: Database, tenantId: number, onTrouble: (text: string) => void): Promise<void> {
  try {
    await client.deleteTenant(tenantId, { signal: AbortSignal.timeout(deleteMsMax) });
  } catch (error) {
    const { code, message } = reportOf(error);
    if (code === 'TenantNotFound') return;
    onTrouble(
      `The benchmark's tenant may not have been deleted: ${message}\n` +
        `When the cluster is available, run: kimberlite exec '{"type":"DeleteTenant","tenantId":${tenantId}}'`,
    );
  }
}

async function loadTenant(
  options: BenchOptions,
  clients: readonly Database[],
  { tenantId, deadline }: { readonly tenantId: number; readonly deadline: AbortSignal },
): Promise<BenchDocument> {
  const values = Array.from({ length: 64 }, () => new Uint8Array(randomBytes(options.valueBytes)));
  const valueAt = (i: number): Uint8Array => values[i % values.length] ?? new Uint8Array(0);
  const [first] = clients;
  const schema = { columns: { id: 'int', value: 'bytes' }, primaryKey: ['id'] } as const;
  await first?.tenant(tenantId).createTable(tableName, schema, { signal: deadline });
  const tables = clients.map((client) => client.tenant(tenantId).table(tableName));
  if (options.mode !== 'write') await fill(tables, valueAt, { over: options.signal, deadline });
  const measure = new Measure();
  const warmUp = new Measure();
  const startMs = performance.now() + options.warmUpSeconds * 1000;
  const endMs = startMs + options.seconds * 1000;
  const running = (atMs: number): boolean => atMs < endMs && !options.signal.aborted;
  const measureAt = (atMs: number): Measure => (atMs < startMs ? warmUp : measure);
  const progress = setInterval(() => {
    const nowMs = performance.now();
    options.onProgress(measureAt(nowMs), nowMs - startMs);
  }, progressMs);
  try {
    const lanes = Array.from({ length: options.clients }, (_, lane) => {
      const table = tables[lane % tables.length];
      return table && runLane({ table, lane, signal: deadline, mode: options.mode, measureAt, running, valueAt });
    });
    await Promise.all(lanes);
  } finally {
    clearInterval(progress);
  }
  const elapsedMs = Math.max(0, performance.now() - startMs);
  if (warmUp.errors > 0) {
    options.onTrouble(`Calls failed during the warm-up: ${JSON.stringify(Object.fromEntries(warmUp.errorCodes))}`);
  }
  const { mode, connections, valueBytes } = options;
  return measure.document({ mode, clients: options.clients, connections, valueBytes, elapsedMs });
}

/** Writes every key once, so that each read finds a row. */
async function fill(
  tables: readonly Table[],
  valueAt: (i: number) => Uint8Array,
  { over, deadline }: { readonly over: AbortSignal; readonly deadline: AbortSignal },
): Promise<void> {
  let next = 0;
  const lane = async (table: Table): Promise<void> => {
    while (next < keys && !over.aborted) {
      const id = next++;
      await table.upsert({ id, value: valueAt(id) }, { signal: deadline });
    }
  };
  await Promise.all(tables.flatMap((table) => Array.from({ length: 256 }, () => lane(table))));
}

interface Lane {
  readonly table: Table;
  readonly lane: number;
  readonly mode: BenchMode;
  /** The measure that counts a call made at this time. */
  readonly measureAt: (atMs: number) => Measure;
  readonly running: (atMs: number) => boolean;
  /** Aborts calls in flight. */
  readonly signal: AbortSignal;
  readonly valueAt: (i: number) => Uint8Array;
}

/** Makes one call at a time. A multiplier that is coprime to the number of keys scatters them. */
async function runLane({ table, lane, mode, measureAt, running, signal, valueAt }: Lane): Promise<void> {
  // One clock reading ends a call and starts the next.
  let sinceMs = performance.now();
  for (let turn = 0; running(sinceMs); turn++) {
    const id = (lane * 7919 + turn * 104_729) % keys;
    const kind = mode === 'mixed' ? ((turn + lane) % 2 === 0 ? 'read' : 'write') : mode;
    const measure = measureAt(sinceMs);
    try {
      if (kind === 'read') await table.get({ id }, { signal });
      else await table.upsert({ id, value: valueAt(turn + lane) }, { signal });
      const nowMs = performance.now();
      measure.acknowledged(kind, nowMs - sinceMs);
      sinceMs = nowMs;
    } catch (error) {
      const { code } = reportOf(error);
      measure.failed(code);
      if (isAccessCode(code)) return;
      await pause(pauseAfterErrorMs);
      sinceMs = performance.now();
    }
  }
}

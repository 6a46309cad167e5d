import { randomInt } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { Database } from '@kimberlite/client';
import { connectTo, type Endpoints, graceAfter, isAccessCode, reportOf } from '@kimberlite/tooling';
import { type BenchDocument, type BenchMode, Measure } from './measure.ts';
import { prepareWorkload, type Workload } from './workloads.ts';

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
  /** Reports a failed check, or a failed call that the result does not count. */
  readonly onTrouble: (text: string) => void;
  /** Ends the measurement early. The result covers the time until then. */
  readonly signal: AbortSignal;
}

/** The lowest id of a benchmark's temporary tenant. It is far above the ids that users normally choose. */
const tenantIdMin = 1_000_000_000;
const progressMs = 250;
const deleteMsMax = 5_000;
const checkMsMax = 10_000;
/**
 * Each of the benchmark's call loops waits this long after an error, so that it does not spin while the cluster is
 * unreachable.
 */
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

/**
 * Deletes the benchmark's tenant. The call has a timeout, because it cannot finish while the cluster lacks a quorum.
 */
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
  const { mode, connections, valueBytes, signal: interrupt } = options;
  const tenants = clients.map((client) => client.tenant(tenantId));
  const workload = await prepareWorkload({ mode, valueBytes, tenants, interrupt, signal: deadline });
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
    await Promise.all(
      Array.from({ length: options.clients }, (_, lane) => runLane({ workload, lane, measureAt, running })),
    );
  } finally {
    clearInterval(progress);
  }
  const elapsedMs = Math.max(0, performance.now() - startMs);
  if (warmUp.errors > 0) {
    options.onTrouble(`Calls failed during the warm-up: ${JSON.stringify(Object.fromEntries(warmUp.errorCodes))}`);
  }
  await checkData(workload, options.onTrouble);
  return measure.document({ mode, clients: options.clients, connections, valueBytes: workload.valueBytes, elapsedMs });
}

/**
 * Checks the benchmark's data. It uses a timeout instead of the run's signal, because it also runs after an interrupt.
 */
async function checkData(workload: Workload, onTrouble: (text: string) => void): Promise<void> {
  const problem = await workload
    .check?.(AbortSignal.timeout(checkMsMax))
    .catch((error: unknown) => `The benchmark's data could not be checked: ${reportOf(error).message}`);
  if (typeof problem === 'string') onTrouble(problem);
}

interface Lane {
  readonly workload: Workload;
  readonly lane: number;
  /**
   * Returns the statistics in which to count a call that starts at this time. Calls during the warm-up are counted
   * separately.
   */
  readonly measureAt: (atMs: number) => Measure;
  readonly running: (atMs: number) => boolean;
}

/** Runs one lane: a loop that starts the next call as soon as the previous one has ended. */
async function runLane({ workload, lane, measureAt, running }: Lane): Promise<void> {
  // One clock reading ends a call and starts the next.
  let sinceMs = performance.now();
  for (let step = 0; running(sinceMs); step++) {
    const measure = measureAt(sinceMs);
    try {
      await workload.call(lane, step);
      const nowMs = performance.now();
      measure.acknowledged(workload.kindOf(lane, step), nowMs - sinceMs);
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

import { type CallFailure, KimberliteError } from '../session/failure.ts';
import { sleep } from '../transport/timers.ts';
import type { WriteOptions } from './call-types.ts';
import type { Executor } from './executor.ts';

/** Identifies an index or projection. On a large table it is built in the background while writes continue. */
export interface Derived {
  readonly tenantId: number;
  readonly kind: 'index' | 'projection';
  readonly name: string;
}

const pollMs = 100;
/** The timeout of one poll. A poll that times out is repeated. */
const pollTimeoutMs = 10_000;

/** Returns whether the `result` of a `CreateIndex` or `CreateProjection` command reports an unfinished build. */
export const isBuilding = (result: unknown): boolean =>
  typeof result === 'object' && result !== null && 'state' in result && result.state === 'building';

/**
 * Waits until an index or projection is ready, or no longer exists. A rejection does not undo its creation.
 * @param untilMs The deadline, as a `performance.now()` value. There is none by default.
 * @throws `StateTransitionFailed` if the build failed, as when a unique index finds duplicates. A failed index serves
 * no queries and enforces nothing.
 */
export async function untilBuilt(
  database: Pick<Executor, 'query'>,
  { tenantId, kind, name }: Derived,
  { signal, idempotencyKey }: Pick<WriteOptions, 'signal' | 'idempotencyKey'> = {},
  untilMs: number = Number.POSITIVE_INFINITY,
): Promise<void> {
  const query = { tenantId, table: kind === 'index' ? '$indexes' : '$projections', where: { [kind]: name } };
  const end = (failure: Pick<CallFailure, 'code' | 'message'> & Partial<CallFailure>): KimberliteError =>
    new KimberliteError({ outcome: 'unknown', retryable: false, ...failure });
  const unfinished = `the ${kind} "${name}" was created and is still being built`;
  for (;;) {
    const leftMs = untilMs - performance.now();
    if (leftMs <= 0) throw end({ code: 'Timeout', message: unfinished, retryable: idempotencyKey !== undefined });
    try {
      const [row] = (await database.query(query, { signal, timeoutMs: Math.min(leftMs, pollTimeoutMs) })).rows;
      if (row === undefined || row['state'] === 'ready') return;
      if (row['state'] === 'failed') {
        const { problem } = row;
        const message = `the ${kind} "${name}" failed to build: ${String(problem)}; drop it, fix the cause and create it again`;
        throw end({ code: 'StateTransitionFailed', message, details: { [kind]: name, problem } });
      }
    } catch (error) {
      if (!(error instanceof KimberliteError)) throw error;
      // It was deleted with its tenant.
      if (error.code === 'TenantNotFound') return;
      if (error.code === 'Aborted' || error.code === 'Closed') throw end({ code: error.code, message: unfinished });
      if (error.code === 'Unauthenticated' || error.code === 'PermissionDenied') {
        throw end({ code: error.code, message: `${unfinished}, but its progress cannot be read: ${error.message}` });
      }
      if (!error.retryable) throw error;
    }
    await sleep(pollMs);
  }
}

import type { QueryInput, Row } from '@kimberlite/language';
import type { CallOptions } from '../driver/call-options.ts';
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

/** Returns whether the `result` of a schema command reports work that continues in the background. */
export const isBuilding = (result: unknown): boolean =>
  typeof result === 'object' && result !== null && 'state' in result && result.state === 'building';

type WaitOptions = Pick<WriteOptions, 'signal' | 'idempotencyKey'>;

const ended = (failure: Pick<CallFailure, 'code' | 'message'> & Partial<CallFailure>): KimberliteError =>
  new KimberliteError({ outcome: 'unknown', retryable: false, ...failure });

/**
 * Reads one row of a system table until its background work has ended, also across failovers.
 * @param work `unfinished` is the message of an error that ends the wait early.
 * @returns The row, or undefined if it no longer exists.
 */
export async function untilEnded(
  database: Pick<Executor, 'query'>,
  work: { readonly query: QueryInput; readonly hasEnded: (row: Row) => boolean; readonly unfinished: string },
  { signal, idempotencyKey }: WaitOptions,
  untilMs: number,
): Promise<Row | undefined> {
  const { query, hasEnded, unfinished } = work;
  for (;;) {
    const leftMs = untilMs - performance.now();
    if (leftMs <= 0) throw ended({ code: 'Timeout', message: unfinished, retryable: idempotencyKey !== undefined });
    try {
      const [row] = (await database.query(query, { signal, timeoutMs: Math.min(leftMs, pollTimeoutMs) })).rows;
      if (row === undefined || hasEnded(row)) return row;
    } catch (error) {
      if (!(error instanceof KimberliteError)) throw error;
      // What was being built has been deleted with its tenant.
      if (error.code === 'TenantNotFound') return undefined;
      if (error.code === 'Aborted' || error.code === 'Closed') throw ended({ code: error.code, message: unfinished });
      if (error.code === 'Unauthenticated' || error.code === 'PermissionDenied') {
        throw ended({ code: error.code, message: `${unfinished}, but its progress cannot be read: ${error.message}` });
      }
      if (!error.retryable) throw error;
    }
    await sleep(pollMs);
  }
}

/** The deadline of a wait that starts now, as a `performance.now()` value. Only the call's own `timeoutMs` sets one. */
export const deadlineOf = (options: CallOptions | undefined): number =>
  performance.now() + (options?.timeoutMs ?? Number.POSITIVE_INFINITY);

/**
 * Waits until an index or projection is ready, or no longer exists. A rejection does not undo its creation.
 * @param untilMs The deadline, as a `performance.now()` value. There is none by default.
 * @throws `StateTransitionFailed` if the build failed, as when a unique index finds duplicates. A failed index serves
 * no queries and enforces nothing.
 */
export async function untilBuilt(
  database: Pick<Executor, 'query'>,
  { tenantId, kind, name }: Derived,
  options: Pick<WriteOptions, 'signal' | 'idempotencyKey'> = {},
  untilMs: number = Number.POSITIVE_INFINITY,
): Promise<void> {
  const work = {
    query: { tenantId, table: kind === 'index' ? '$indexes' : '$projections', where: { [kind]: name } },
    hasEnded: ({ state }: Row) => state === 'ready' || state === 'failed',
    unfinished: `the ${kind} "${name}" was created and is still being built`,
  };
  const { state, problem } = (await untilEnded(database, work, options, untilMs)) ?? {};
  if (state !== 'failed') return;
  const message = `the ${kind} "${name}" failed to build: ${String(problem)}; drop it, fix the cause and create it again`;
  throw ended({ code: 'StateTransitionFailed', message, details: { [kind]: name, problem } });
}

import { callFailure } from '@kimberlite/kernel';
import { z } from 'zod';
import { query } from '../../define-functions.ts';
import type { Call, Ending } from './call.ts';

/** Queries in one batch. They share the time, the reads and the result size of one handler. */
const batchQueriesMax = 64;

/**
 * The built-in query behind `preload`. Its input has the name and the encoded input of each query, and the runner calls
 * `runBatch`.
 */
export const batchCall = query(
  z.array(z.tuple([z.string(), z.string()])).max(batchQueriesMax, `preload takes at most ${batchQueriesMax} queries`),
  () => undefined,
  { public: true },
);

/**
 * Runs the queries of a batch. The results go to the caller's browser, so each query is authorized as a client's, also
 * when a route asks.
 */
export function runBatch(
  batch: Call,
  parts: readonly (readonly [string, string])[],
  run: (part: Call) => Ending,
): unknown {
  const results = parts.map(([name, input]) => {
    const { result, failure }: Ending =
      batch.listed?.includes(name) === false
        ? { result: 'this token does not list the function', failure: 'PermissionDenied' }
        : run({ ...batch, name, input, isInternal: false, answersAt: undefined });
    if (failure === undefined) return result;
    const error = callFailure(batch.tenantId, failure, result);
    return failure === 'PermissionDenied' && batch.caller.role === 'visitor'
      ? { ...error, code: 'Unauthenticated' }
      : error;
  });
  return { caller: batch.caller.id, results };
}

import type { CallResult } from '../session/session-types.ts';

/** An idempotency key makes a write with an unknown outcome retryable, unless a retry would fail in the same way. */
export function retryableWithKey(result: CallResult): CallResult {
  if (result.type !== 'failure' || result.failure.outcome !== 'unknown') return result;
  const { code } = result.failure;
  if (code === 'Closed' || code === 'Aborted' || code === 'ProtocolError') return result;
  if (code === 'Unauthenticated' || code === 'PermissionDenied') return result;
  return { type: 'failure', failure: { ...result.failure, retryable: true } };
}

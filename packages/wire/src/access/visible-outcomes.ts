import type { Grant } from '@kimberlite/base';
import type { KernelError } from '@kimberlite/kernel';
import { decodeOutcomes, encodeOutcomes, rewriteReply } from '../client/outcomes.ts';

/** Only the rejection of one of a transaction's reads or writes has `at`. A client needs a quota's `scope` to decide on a retry. */
function withoutData(error: KernelError): KernelError {
  if (error.at === undefined) return error;
  const { code, retryable } = error;
  const message = `a read or write of the function was rejected with ${code}, and nothing was changed`;
  const { scope, retryAfterMs } = error as { readonly scope?: unknown; readonly retryAfterMs?: unknown };
  const details = Object.entries({ scope, retryAfterMs }).filter(([, value]) => value !== undefined);
  return { code, message, retryable, ...Object.fromEntries(details) } as KernelError;
}

/** A token that may only call functions learns the code of a rejected write. The rest of the error can quote other users' rows. */
export function visibleOutcomes({ role }: Grant, body: Uint8Array): Uint8Array {
  return role === 'call' ? rewriteReply(body, withoutRows) : body;
}

function withoutRows(body: Uint8Array): Uint8Array {
  const outcomes = decodeOutcomes(body);
  if (!outcomes.ok || outcomes.value.every(({ ok }) => ok)) return body;
  return encodeOutcomes(
    outcomes.value.map((outcome) => (outcome.ok ? outcome : { ...outcome, error: withoutData(outcome.error) })),
  );
}

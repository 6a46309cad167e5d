import type { Request } from './call-records.ts';
import type { PendingCalls } from './pending-calls.ts';
import type { Refusal } from './refusals.ts';
import { certainlyNotAdmitted } from './request.ts';

/**
 * Fails the calls for which the cluster has no space. The other calls of the request, such as deletes, are sent again without
 * them. If an earlier transmission may have been admitted the body must not change, and every outcome is unknown.
 */
export function failRefusedGrowth(calls: PendingCalls, request: Request, refusal: Refusal): void {
  const { heap, message = 'the heap of a replica is full' } = refusal;
  const { commands, ...use } = heap ?? { commands: [...request.calls.keys()] };
  const isDisk = refusal.reason === 'disk-full';
  const isCertain = certainlyNotAdmitted(request);
  const refused = isCertain ? commands.flatMap((index) => request.calls[index] ?? []) : request.calls;
  for (const call of refused) {
    calls.fail(call, {
      code: isDisk ? 'DiskFull' : 'QuotaExceeded',
      message: isCertain ? message : `${message}. The command was sent before and may still take effect.`,
      retryable: isCertain,
      outcome: isCertain ? 'not-applied' : 'unknown',
      details: { scope: isDisk ? 'disk' : 'heap', ...use },
    });
  }
}

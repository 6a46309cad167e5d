import type { Call, Request } from './call-records.ts';
import { type CallFailure, failure } from './failure.ts';
import type { PendingCalls } from './pending-calls.ts';
import type { Refusal } from './refusals.ts';
import { certainlyNotAdmitted } from './request.ts';

export const permissionDenied = ({ code, message }: Pick<Refusal, 'code' | 'message'>): CallFailure =>
  failure(code ?? 'PermissionDenied', 'not-applied', message ?? 'the token does not allow this call');

/** Fails the denied calls of a request, and returns them. */
export function failDenied(calls: PendingCalls, request: Request, refusal: Refusal): readonly Call[] {
  const named = refusal.denied?.flatMap((index) => request.calls[index] ?? []) ?? [];
  const denied = named.length > 0 ? named : request.calls;
  const certain = permissionDenied(refusal);
  // An earlier transmission may have had another token, or reached a node that checks none.
  const problem = certainlyNotAdmitted(request)
    ? certain
    : failure(
        refusal.code ?? 'PermissionDenied',
        'unknown',
        `${certain.message}. The command was sent before and may still take effect.`,
      );
  for (const call of denied) calls.fail(call, problem);
  return denied;
}

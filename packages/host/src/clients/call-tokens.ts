import type { FunctionCall } from '@kimberlite/adapter';
import { type Caller, err, ok, type Result } from '@kimberlite/base';
import type { Refusal } from '@kimberlite/vsr';
import { type ClientMessage, hasCallToken, readQueryCall } from '@kimberlite/wire';

// A call may carry a token of its own. Checking a signature is asynchronous, and the host is not. So the generator that
// handles a frame yields the tokens to the node, which checks them and resumes it.

/** Why one call is not admitted. */
export interface CallDenial extends Pick<Refusal, 'code'> {
  readonly message: string;
}

export type TokenVerdict = Result<Caller, CallDenial>;

/**
 * The tokens that the node must verify before it resumes handling a frame. It stores the results in `verdicts`. A token
 * without a result is refused.
 */
export interface TokenCheck {
  readonly tokens: ReadonlySet<string>;
  readonly verdicts: Map<string, TokenVerdict>;
}

/**
 * When a message's tokens are checked, so are the tokens of up to this many queries after it. Otherwise the queries
 * would wait for their checks one by one.
 */
export const queriesAheadMax = 64;

export function tokenCheckOf(calls: readonly (FunctionCall | null)[], ahead: readonly ClientMessage[]): TokenCheck {
  const queries = ahead.map((next) =>
    next.type === 'query' && hasCallToken(next.query.body) ? readQueryCall(next.query.body) : null,
  );
  return { tokens: new Set([...calls, ...queries].flatMap((call) => call?.token ?? [])), verdicts: new Map() };
}

export const covers = ({ tokens }: TokenCheck, calls: readonly (FunctionCall | null)[]): boolean =>
  calls.every((call) => call?.token === undefined || tokens.has(call.token));

/**
 * General messages for a request that holds the calls of several users. A refusal has only one message, and details
 * about one user must not reach another.
 */
const commonMessages = {
  Unauthenticated: "the call's token is missing, invalid, expired or revoked; get a new one",
  PermissionDenied: "the call's token does not allow this function or tenant",
  Overloaded: 'the caller has passed a limit, or its token cannot be checked now; try again shortly',
} as const;

/**
 * Returns the callers by the index of their calls. If any call is denied, it returns the first denial instead, with the
 * indexes of all calls denied with the same code. The client resends the remaining calls, so a request is refused at
 * most once for each code.
 */
export function gatherVerdicts(
  verdicts: readonly (TokenVerdict | null)[],
): Result<ReadonlyMap<number, Caller>, CallDenial & { readonly denied: readonly number[] }> {
  const callers = new Map<number, Caller>();
  const denied: number[] = [];
  let denial: CallDenial | undefined;
  for (const [index, verdict] of verdicts.entries()) {
    if (verdict?.ok === true) callers.set(index, verdict.value);
    if (verdict?.ok !== false) continue;
    denial ??= verdict.error;
    if (verdict.error.code !== denial.code) continue;
    denied.push(index);
    if (verdict.error.message !== denial.message)
      denial = { ...denial, message: commonMessages[denial.code ?? 'PermissionDenied'] };
  }
  return denial === undefined ? ok(callers) : err({ denied, ...denial });
}

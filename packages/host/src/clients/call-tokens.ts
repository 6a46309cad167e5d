import { type Caller, err, ok, type Result } from '@kimberlite/base';
import type { Refusal } from '@kimberlite/vsr';
import { type ClientMessage, type FunctionCall, hasCallToken, readQueryCall } from '@kimberlite/wire';

// A call may carry a token of its own. Checking a signature is asynchronous, so the host hands the tokens to the node
// between two steps of a frame.

/** Why one call is not admitted. */
export interface CallDenial extends Pick<Refusal, 'code'> {
  readonly message: string;
}

export type TokenVerdict = Result<Caller, CallDenial>;

/** Asks for a verdict on each token before the next step. One that gets none is refused. */
export interface TokenCheck {
  readonly tokens: ReadonlySet<string>;
  readonly verdicts: Map<string, TokenVerdict>;
}

/** The following queries whose tokens are checked along with a message's, so that they do not wait one by one. */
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
 * The callers by the index of their calls, or else the calls that are denied with the first denial's code. The client
 * sends the others again, so a request takes at most one round for each code.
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

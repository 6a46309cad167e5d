import { answerText } from '../calls/named-calls.ts';
import { invalidOption } from '../driver/call-options.ts';
import { type CallFailure, KimberliteError } from '../session/failure.ts';
import type { CallResult } from '../session/session-types.ts';
import { decodeValue, encodeValue } from './values.ts';

// Converts functions' inputs and results to and from the text that is sent over the network.

export function encodeInput(input: unknown): string {
  try {
    return encodeValue(input);
  } catch (error) {
    throw new KimberliteError(invalidOption(`input: cannot be sent, because ${(error as Error).message}`));
  }
}

const erased: CallFailure = {
  code: 'TenantNotFound',
  message: 'the call has ended, but its outcome was erased with the tenant',
  retryable: false,
  outcome: 'unknown',
};

/** Gives a function's rejection its code and details. Any other failure is returned as it is. */
export function decodeFailure(problem: CallFailure): CallFailure {
  if (problem.code !== 'FunctionRejected') return problem;
  const json = problem.details?.['json'];
  if (typeof json !== 'string' || !json.startsWith('{')) return { ...erased, outcome: 'not-applied' };
  const { code, details } = decodeValue(json) as { readonly code: string; readonly details?: unknown };
  return { ...problem, message: `the function rejected the call with ${code}`, details: { code, details } };
}

/** What the handler returned. Throws for a failure or a rejection. */
export function returnedValue(result: CallResult): unknown {
  if (result.type === 'failure') throw new KimberliteError(decodeFailure(result.failure));
  if (result.type === 'answer') return decodeValue(String(answerText(result.answer)));
  const returned = result.outcome.result as { readonly row?: { readonly json: string } } | undefined;
  if (returned === undefined) return undefined;
  if (returned.row === undefined) throw new KimberliteError(erased);
  return decodeValue(returned.row.json);
}

/** What a call resolves with: a query's value, or a mutation's outcome. */
export function finishCall(result: CallResult, isQuery: boolean): unknown {
  if (result.type === 'outcome') {
    const { position, timestamp } = result.outcome;
    return { ok: true, result: returnedValue(result), position, timestamp };
  }
  if (isQuery || result.type === 'answer') return returnedValue(result);
  const problem = decodeFailure(result.failure);
  if (problem.code !== 'FunctionRejected') throw new KimberliteError(problem);
  return {
    ok: false,
    error: problem.details?.['code'],
    details: problem.details?.['details'],
    position: problem.position,
  };
}

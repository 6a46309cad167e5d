// Tells an application's refusals from failures, and both from mistakes of the workload.
import { KimberliteError } from '@kimberlite/client';
import type { UserCall } from '../record.ts';
import { type Answer, RequestError } from './browser.ts';
import { shorten, show } from './context.ts';

export type Ending = Pick<UserCall, 'outcome' | 'result' | 'code' | 'position'>;

/**
 * The errors that count as the application refusing a call. Violated constraints are among them, because an application
 * may leave its rules to its tables.
 */
const refusals = [
  'FunctionRejected',
  'DuplicateKey',
  'UniqueViolation',
  'ReferenceViolation',
  'CheckViolation',
  'PreconditionFailed',
  'RowNotFound',
];
/** The errors that count as mistakes of the workload. A step that provokes them on purpose must catch them. */
const mistakes = ['InvalidCommand', 'PermissionDenied', 'Unauthenticated'];

const isMistake = ({ code, details }: KimberliteError): boolean =>
  mistakes.includes(code) && details['temporary'] !== true;

/** Whether an error that a step has not caught ends only that step. */
export function endsOnlyStep(error: unknown): boolean {
  if (error instanceof RequestError) return error.outcome !== 'refused';
  if (error instanceof KimberliteError) return !isMistake(error);
  return error instanceof AggregateError && error.errors.length > 0 && error.errors.every(endsOnlyStep);
}

export function endingOfValue(value: unknown): Ending {
  const { ok, position, result, error, details } = Object(value);
  if (typeof ok !== 'boolean' || typeof position !== 'number') return { outcome: 'ok', result: show(value) };
  return ok
    ? { outcome: 'ok', result: show(result), position }
    : { outcome: 'refused', code: shorten(String(error)), result: show(details), position };
}

export function endingOfError(error: KimberliteError | RequestError): Ending {
  const { code, outcome } = error;
  const result = shorten(error.message);
  if (error instanceof RequestError) return { outcome, code, result };
  const { details, position } = error;
  return {
    outcome: refusals.includes(code) || isMistake(error) ? 'refused' : outcome,
    code: code === 'FunctionRejected' ? shorten(String(details['code'])) : code,
    result,
    ...(position !== null && { position }),
  };
}

export function parseJson(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString());
  } catch {
    return undefined;
  }
}

export function showBody({ headers, body }: Pick<Answer, 'headers' | 'body'>): string {
  const type = headers.get('content-type') ?? '';
  if (body.length === 0) return '';
  if (type.includes('urlencoded')) return show(Object.fromEntries(new URLSearchParams(body.toString())));
  if (!/json|^text\/plain/.test(type)) return `[${body.length} bytes]`;
  return show(parseJson(body)) || shorten(body.toString());
}

/**
 * Returns the answer, but throws for status 429 or 5xx. These count as failures, and not as deliberate refusals by the
 * application.
 */
export function checkAnswer(name: string, answer: Answer): Answer {
  const { status, headers, body } = answer;
  if (status < 500 && status !== 429) return answer;
  const isNotApplied = status === 429 || Object(parseJson(body)).error?.outcome === 'not-applied';
  const retryAfterMs = 1000 * Number(headers.get('retry-after') ?? headers.get('x-retry-after')) || 0;
  throw new RequestError(
    `${name} answered ${showBody(answer) || status}`,
    String(status),
    isNotApplied ? 'not-applied' : 'unknown',
    retryAfterMs,
  );
}

/**
 * Names a route with `:id` in place of each id, so that its requests are counted together. A path part is an id if it
 * has a digit (except `v1` or `oauth2`, for example) or is a word of 24 or more characters.
 */
export const routeName = (method: string, pathname: string): string =>
  shorten(
    `${method} ${pathname.replace(/[^/.]+/g, (part) => (/^(?!v\d$|oauth2$).*\d|^\w{24,}$/.test(part) ? ':id' : part))}`,
  );

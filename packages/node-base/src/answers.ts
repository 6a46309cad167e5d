import type { CallFailure, ErrorCode } from '@kimberlite/client';
import { toJson } from '@kimberlite/wire';

// The statuses and JSON documents of the HTTP API. The documents are those of the CLI's `--json`.

export interface ErrorReport {
  readonly code: string;
  readonly message: string;
  readonly outcome: 'not-applied' | 'unknown';
  readonly retryable: boolean;
  readonly [field: string]: unknown;
}

export interface Answer {
  readonly status: number;
  /** The JSON text of the body. */
  readonly chunks: readonly Buffer[];
  readonly headers?: Readonly<Record<string, string>>;
  /** What the body reports, if it is only an error. */
  readonly error?: ErrorReport;
}

/** The HTTP status for each error code. Any other code rejects a well-formed command or query, and gets 422. */
const statuses: Readonly<Partial<Record<string, number>>> = {
  InvalidCommand: 400,
  InvalidTenantId: 400,
  Unauthenticated: 401,
  PermissionDenied: 403,
  TenantNotFound: 404,
  TableNotFound: 404,
  IndexNotFound: 404,
  ProjectionNotFound: 404,
  RowNotFound: 404,
  FunctionNotFound: 404,
  ConstraintNotFound: 404,
  TenantAlreadyExists: 409,
  TableAlreadyExists: 409,
  IndexAlreadyExists: 409,
  ColumnAlreadyExists: 409,
  DuplicateKey: 409,
  UniqueViolation: 409,
  ReferenceViolation: 409,
  ConstraintAlreadyExists: 409,
  TableBusy: 409,
  PreconditionFailed: 409,
  DuplicateIdempotencyId: 409,
  Conflict: 409,
  MoveConflict: 409,
  TenantMoved: 410,
  RequestTooLarge: 413,
  TenantFrozen: 423,
  FunctionFailed: 500,
  ProtocolError: 502,
  Timeout: 503,
  Overloaded: 503,
  SessionEvicted: 503,
  DiskFull: 507,
} satisfies Partial<Record<ErrorCode, number>>;

/**
 * The HTTP status of an error. An unknown outcome gets 504 and not 503, after which HTTP clients and proxies would
 * repeat the request. A handler's failure or rejection keeps its usual status, because the call has ended.
 */
export function statusOf({ code, outcome, retryable, scope }: ErrorReport): number {
  if (outcome === 'unknown' && code !== 'FunctionFailed' && code !== 'FunctionRejected') return 504;
  if (code === 'QuotaExceeded' && scope === 'rate') return 429;
  // Do not treat an exceeded storage quota as transient. It is marked retryable, but waiting does not free any space.
  const isTransient =
    code === 'QuotaExceeded'
      ? scope === 'batch' || scope === 'heap'
      : (code === 'StateTransitionFailed' || code === 'TenantMoved') && retryable;
  return isTransient || code === 'Unavailable' ? 503 : (statuses[code] ?? 422);
}

/** The `Retry-After` header for an error that passes with time. */
export function retryHeaders(error: ErrorReport): Answer['headers'] {
  if (![429, 503].includes(statusOf(error))) return undefined;
  const { retryAfterMs } = error;
  return { 'retry-after': String(typeof retryAfterMs === 'number' ? Math.max(1, Math.ceil(retryAfterMs / 1000)) : 1) };
}

export function reportOf({
  code,
  message,
  outcome,
  retryable,
  details,
}: Omit<CallFailure, 'position' | 'code'> & { readonly code: string }): ErrorReport {
  // Report `Closed` as `Unavailable`. The node closes its internal client during a call only when it is stopping, and
  // another node can then serve the request.
  if (code === 'Closed')
    return { code: 'Unavailable', message: stoppingMessage, outcome, retryable: outcome !== 'unknown' };
  return { ...details, code, message, outcome, retryable };
}

export const stoppingMessage = 'this node is stopping; use another one';

export const notApplied = (code: string, message: string, retryable = false): ErrorReport => ({
  code,
  message,
  outcome: 'not-applied',
  retryable,
});

export const jsonAnswer = (status: number, document: unknown): Answer => ({
  status,
  chunks: [Buffer.from(`${JSON.stringify(toJson(document))}\n`)],
});

export const lengthOf = ({ chunks }: Answer): number => chunks.reduce((bytes, chunk) => bytes + chunk.length, 0);

export function errorAnswer(error: ErrorReport, status = statusOf(error)): Answer {
  const headers = retryHeaders(error);
  return { ...jsonAnswer(status, { ok: false, error }), error, ...(headers && { headers }) };
}

/** The answer to a request that was not run. */
export const refusal = (status: number, code: ErrorCode | 'WrongUsage' | 'Unavailable', message: string): Answer =>
  errorAnswer(notApplied(code, message, status === 503), status);

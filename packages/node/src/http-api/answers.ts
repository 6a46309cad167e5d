import type { ErrorCode, KimberliteError } from '@kimberlite/client';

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
  readonly document: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export type ExecRow =
  | { readonly ok: true }
  | { readonly ok: false; readonly error: ErrorReport; readonly position?: number };

/** Any other code is a rejection of a well-formed command or query: 422. */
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
  TenantAlreadyExists: 409,
  TableAlreadyExists: 409,
  IndexAlreadyExists: 409,
  ColumnAlreadyExists: 409,
  DuplicateKey: 409,
  UniqueViolation: 409,
  PreconditionFailed: 409,
  DuplicateIdempotencyId: 409,
  RequestTooLarge: 413,
  ProtocolError: 502,
  Timeout: 503,
  Overloaded: 503,
  SessionEvicted: 503,
  DiskFull: 507,
} satisfies Partial<Record<ErrorCode, number>>;

/** An unknown outcome has a status of its own, because HTTP clients and proxies repeat a request after 503. */
function statusOf(error: ErrorReport): number {
  if (error.outcome === 'unknown') return 504;
  if (error.code === 'QuotaExceeded' && error['scope'] === 'rate') return 429;
  return error.code === 'Unavailable' ? 503 : (statuses[error.code] ?? 422);
}

export function reportOf({ code, message, outcome, retryable, details }: KimberliteError): ErrorReport {
  // Only a stopping node closes a client that has calls, and another node can serve them.
  if (code === 'Closed')
    return { code: 'Unavailable', message: stoppingMessage, outcome, retryable: outcome !== 'unknown' };
  return { ...details, code, message, outcome, retryable };
}

export const stoppingMessage = 'this node is stopping; use another one';

export const errorAnswer = (error: ErrorReport, status = statusOf(error)): Answer => ({
  status,
  document: { ok: false, error },
});

/** The answer to a request that was not run. */
export const refusal = (status: number, code: ErrorCode | 'WrongUsage' | 'Unavailable', message: string): Answer =>
  errorAnswer({ code, message, outcome: 'not-applied', retryable: status === 503 }, status);

/** Apart from 504, an error status means that no command took effect. */
export function execAnswer(rows: readonly ExecRow[]): Answer {
  const errors = rows.flatMap((row) => (row.ok ? [] : [row.error]));
  const decisive = errors.find(({ outcome }) => outcome === 'unknown');
  if (decisive !== undefined) return { status: statusOf(decisive), document: rows };
  const [first] = errors;
  if (first === undefined) return { status: 200, document: rows };
  return { status: errors.length < rows.length ? 207 : statusOf(first), document: rows };
}

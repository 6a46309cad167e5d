import type { Certificate, CertificateRecord } from './certificate-record.ts';

// Decides when to ask the CA for a certificate. A CA blocks a client that asks too often, so the pauses grow with each
// failure, and keep within https://letsencrypt.org/docs/rate-limits/.
//
// For example, a certificate for 90 days is renewed after 60. If that fails, the next attempts follow after 5, 10 and
// 30 seconds, and then at least 15 minutes apart.

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;
export const weekMs = 7 * dayMs;

/**
 * Let's Encrypt's limit for one name. The last allowed attempt is kept for an operator who has just corrected the
 * cause.
 */
export const failedValidationsPerHour = 5;
/**
 * Let's Encrypt's limit for one set of names. The last allowed certificate is kept for a renewal that is due, or a
 * restore.
 */
export const certificatesPerWeek = 5;

/**
 * The pause before the next attempt, by the number of consecutive failures. A CA dials only one of a name's addresses,
 * so with a host down a validation fails by chance, and is worth repeating soon. Let's Encrypt blocks a name after
 * 1,152 failures in a row, and forgives one a day.
 */
const pauses: readonly (readonly [attemptsMax: number, pauseMs: number])[] = [
  [1, 5000],
  [2, 10_000],
  [3, 30_000],
  [24, 15 * minuteMs],
  [96, hourMs],
  [300, 6 * hourMs],
];

/** Renewal begins with a third of the lifetime left, and the warning with a sixth. A lifetime may be days or months. */
export const renewalAtMs = ({ fromMs, toMs }: Certificate): number => Math.round(toMs - (toMs - fromMs) / 3);
export const warningAtMs = ({ fromMs, toMs }: Certificate): number => Math.round(toMs - (toMs - fromMs) / 6);

/**
 * Whether a recorded time is less than a day ahead. A time that a wrong clock has recorded must not postpone renewals
 * for years.
 */
const isPlausible = (atMs: number, nowMs: number): boolean => atMs < nowMs + dayMs;

/**
 * The earliest time at which fewer than `count` of `times` lie within the preceding `windowMs`, so that a rate limit
 * allows one more.
 */
function freeAtMs(times: readonly number[], count: number, windowMs: number, nowMs: number): number {
  const oldest = times.filter((atMs) => isPlausible(atMs, nowMs)).sort((a, b) => b - a)[count - 1];
  return oldest === undefined ? 0 : oldest + windowMs;
}

/** When the next attempt for `record` may start. The failures of all `records` that share a name with it count. */
export function nextAttemptAtMs(
  record: CertificateRecord,
  records: readonly CertificateRecord[],
  nowMs: number,
): number {
  const { certificate, attempts, attemptAtMs, request } = record;
  const requestedAtMs =
    request === null ? Number.POSITIVE_INFINITY : freeAtMs(record.issuedAtMs, certificatesPerWeek - 1, weekMs, nowMs);
  const dueAtMs = certificate === null ? 0 : Math.min(renewalAtMs(certificate), requestedAtMs);
  const backoffMs = attempts === 0 || request === 'new' ? 0 : (pauses.find(([max]) => attempts <= max)?.[1] ?? dayMs);
  const pausedUntilMs = isPlausible(attemptAtMs, nowMs) ? attemptAtMs + Math.max(backoffMs, record.retryAfterMs) : 0;
  const failures = records
    .filter(
      ({ directory, names }) => directory === record.directory && names.some((name) => record.names.includes(name)),
    )
    .flatMap(({ validationsAtMs }) => validationsAtMs);
  const failuresMax = failedValidationsPerHour - (request === 'new' ? 0 : 1);
  return Math.max(dueAtMs, pausedUntilMs, freeAtMs(failures, failuresMax, hourMs, nowMs));
}

/** The wait that a `Retry-After` header asks for. No limit of a CA takes more than a week to recover. */
export function retryAfterMsOf(header: unknown, nowMs: number): number {
  if (typeof header !== 'string') return 0;
  const waitMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - nowMs;
  return waitMs > 0 ? Math.min(waitMs, weekMs) : 0;
}

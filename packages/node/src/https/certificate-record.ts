import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { z } from 'zod';

// Certificate records contain private keys. They are therefore kept outside the replicated state, which clients can
// query and which goes into backups.

/** The most records that are kept, which is enough to return to an earlier domain or CA without a new order. */
export const recordsMax = 8;

const pairSchema = z.object({ cert: z.string(), key: z.string() });
export type Pair = z.output<typeof pairSchema>;

export interface Certificate extends Pair {
  readonly fromMs: number;
  readonly toMs: number;
  readonly fingerprint: string;
}

/** Null unless the pair could serve TLS. */
export function readCertificate({ cert, key }: Pair): Certificate | null {
  try {
    const leaf = new X509Certificate(cert);
    if (!leaf.checkPrivateKey(createPrivateKey(key))) return null;
    createSecureContext({ cert, key });
    const [fromMs, toMs] = [Date.parse(leaf.validFrom), Date.parse(leaf.validTo)];
    return { cert, key, fromMs, toMs, fingerprint: leaf.fingerprint256 };
  } catch {
    return null;
  }
}

/** A time or duration in milliseconds. The limit keeps the sum of two within the range of `Date`. */
const milliseconds = z.int().min(0).max(1e15);

const orderSchema = z.object({
  url: z.string(),
  /** The private key of the certificate that is being ordered. */
  key: z.string(),
  challenges: z.array(z.object({ token: z.string(), answer: z.string() })),
});
export type OpenOrder = z.output<typeof orderSchema>;

const recordSchema = z.object({
  directory: z.string(),
  /** The domain names, sorted. */
  names: z.array(z.string()).readonly(),
  /** The view of the primary that wrote the record. With `revision`, it decides which of two copies is newer. */
  view: z.int(),
  revision: z.int(),
  accountKey: z.string(),
  certificate: pairSchema.transform(readCertificate).nullable(),
  /**
   * The unfinished ACME order, if any. The next attempt resumes it, so that an interruption does not waste one of the
   * CA's rate-limited certificates.
   */
  order: orderSchema.nullable(),
  /** Attempts since the last success. Each is counted before it starts, so that a crash loop backs off too. */
  attempts: z.int().min(0),
  /** When the latest attempt last saved a step, in milliseconds since 1970. */
  attemptAtMs: milliseconds,
  /** How long after `attemptAtMs` the CA wants no request. */
  retryAfterMs: milliseconds,
  problem: z.string().nullable(),
  /**
   * The times of recent domain validations that are not known to have succeeded. They count towards the CA's limit on
   * failures.
   */
  validationsAtMs: z.array(milliseconds),
  issuedAtMs: z.array(milliseconds),
  /** An operator's request for a renewal. Only a `new` one skips the backoff. */
  request: z.enum(['new', 'tried']).nullable(),
});

/** What the members know about the certificate of one set of names from one CA. */
export type CertificateRecord = Readonly<z.output<typeof recordSchema>>;
export type Subject = Pick<CertificateRecord, 'directory' | 'names'>;

export const isSameSubject = (a: Subject, b: Subject): boolean =>
  a.directory === b.directory && a.names.join() === b.names.join();

export const newRecord = ({ directory, names }: Subject, accountKey: string): CertificateRecord => ({
  directory,
  names,
  view: 0,
  revision: 0,
  accountKey,
  certificate: null,
  order: null,
  attempts: 0,
  attemptAtMs: 0,
  retryAfterMs: 0,
  problem: null,
  validationsAtMs: [],
  issuedAtMs: [],
  request: null,
});

/**
 * Parses a list of records and skips malformed ones. That is safe, because another member has a copy, or the CA can
 * issue a new certificate.
 */
export const parseRecords = (value: unknown): readonly CertificateRecord[] =>
  Array.isArray(value) ? value.slice(0, recordsMax).flatMap((each) => recordSchema.safeParse(each).data ?? []) : [];

export const compareVersions = (a: CertificateRecord, b: CertificateRecord): number =>
  a.view - b.view || a.revision - b.revision;

/** Keeps the newer copy of each record. The record of `wanted` comes first, and is never dropped. */
export function mergeRecords(records: readonly CertificateRecord[], wanted: Subject): readonly CertificateRecord[] {
  const merged: CertificateRecord[] = [];
  for (const record of records.toSorted((a, b) => compareVersions(b, a))) {
    const index = merged.findIndex((other) => isSameSubject(other, record));
    const newer = merged[index];
    if (newer === undefined) merged.push(record);
    else merged[index] = { ...newer, certificate: newer.certificate ?? record.certificate };
  }
  const rank = (record: CertificateRecord): number => Number(isSameSubject(record, wanted));
  return merged.sort((a, b) => rank(b) - rank(a)).slice(0, recordsMax);
}

/**
 * Chooses the certificate to present. After a change of `domains` or of the CA, an earlier certificate keeps serving
 * the names that it covers until the new one is issued.
 */
export function certificateToServe(
  records: readonly CertificateRecord[],
  wanted: Subject,
  nowMs: number,
): Certificate | null {
  const covered = ({ names }: Subject): number => names.filter((name) => wanted.names.includes(name)).length;
  const isCurrent = ({ certificate }: CertificateRecord): number => Number(nowMs < (certificate?.toMs ?? 0));
  const usable = records.filter((record) => record.certificate !== null && covered(record) > 0);
  return usable.sort((a, b) => isCurrent(b) - isCurrent(a) || covered(b) - covered(a))[0]?.certificate ?? null;
}

import { type Caller, encodeUtf8, isNatural, sha256Hasher } from '@kimberlite/base';
import { type Lanes, revocationGraceUs, type StoredRow } from '@kimberlite/language';
import { Digest, intKey, keyPart, type Plain } from '@kimberlite/language/packed';
import { isRevocable, scopedSubjectForm } from '@kimberlite/language/validation';
import { digestEntity, part } from '../rows/entry-hash.ts';
import type { Edit, OrderedMap } from '../storage/collections/ordered-map.ts';
import type { Cursor } from '../storage/collections/sorted-map.ts';

/**
 * What an entry revokes. A `subjectHash` entry holds a hash of the subject with a tenant (see `scopedSubject`). It
 * reveals no user's name, so a move may copy it to another cluster.
 */
type Kind = 'tokenId' | 'subject' | 'subjectHash';

/** The tenant whose tokens an entry revokes. */
type Scope = Caller['tenantId'];

export const hashOfSubject = (subject: string): string => sha256Hasher(encodeUtf8(subject));

export const scopedSubject = (hash: string, scope: Scope): string => `${hash}/${scope}`;

/**
 * The hash of the subject that an entry revokes for this tenant. Undefined for a token id, or an entry of another
 * tenant.
 */
export function subjectHashFor([kind, value]: Revocation['cells'], tenantId: number): string | undefined {
  if (kind !== 'subjectHash') return kind === 'subject' ? hashOfSubject(value) : undefined;
  const [hash, scope] = value.split('/');
  return scope === 'all' || scope === String(tenantId) ? hash : undefined;
}

/**
 * A revoked token or subject. It has the form of a row, so that a query of `$revocations` can read the entries without
 * copying them.
 */
export interface Revocation extends StoredRow, Lanes {
  readonly cells: readonly [kind: Kind, value: string, revokedAt: number, expiresAt: number | null];
}

/** Revoked tokens and subjects. They have their own limit and do not count against the budget. */
export interface Revocations {
  /** By `revocationKey`. */
  readonly entries: OrderedMap<Revocation>;
  /** Derived: keys of the entries that expire, in the order in which they may be pruned. */
  readonly expiring: OrderedMap<string>;
  /** Derived: position of the latest revocation, or 0. */
  readonly position: number;
  readonly signOuts: RecentSignOuts;
}

/**
 * The subjects and sessions that were most recently written to any tenant's `$signOuts`. After a sign-out, a node
 * checks only the connections with these names. This is not part of checkpoints or the state hash.
 */
export interface RecentSignOuts {
  /**
   * A new object for each state that is created or decoded. Two values of `count` are comparable only if they have the
   * same origin.
   */
  readonly origin: object;
  readonly count: number;
  /** Subjects and sessions, oldest first. */
  readonly names: readonly string[];
}

export const noSignOuts = (): RecentSignOuts => ({ origin: {}, count: 0, names: [] });

/** A draft, or a state that is being decoded. */
interface Holder {
  readonly edit: Edit;
  readonly digest: Digest;
  revocations: Revocations;
}

export const revocationKey = (kind: Kind, value: string): string =>
  keyPart('text', false, kind) + keyPart('text', false, value);

export const revocationPlain = ({ version, cells }: Pick<Revocation, 'version' | 'cells'>): Plain => [
  version,
  ...cells,
];

/**
 * When the grace period begins after which an entry may be pruned, or null if the entry never expires. An entry that
 * had already expired when it was added still gets the full period.
 */
const graceStart = ({ cells: [, , revokedAt, expiresAt] }: Revocation): number | null =>
  expiresAt === null ? null : Math.max(revokedAt, expiresAt);

const hash = new Digest();

/** Adds an entry, or replaces the one for the same token or subject. */
export function putRevocation(into: Holder, version: number, cells: Revocation['cells']): void {
  const key = revocationKey(cells[0], cells[1]);
  removeRevocation(into, key);
  digestEntity(hash, part.revocation, key, revocationPlain({ version, cells }));
  const entry = { version, cells, a: hash.a, b: hash.b, c: hash.c, d: hash.d };
  const { entries, expiring, position, signOuts } = into.revocations;
  const start = graceStart(entry);
  into.digest.add(entry);
  into.revocations = {
    entries: entries.set(key, entry, into.edit),
    expiring: start === null ? expiring : expiring.set(intKey(start) + key, key, into.edit),
    position: Math.max(position, version),
    signOuts,
  };
}

export function removeRevocation(from: Holder, key: string): void {
  const { entries, expiring, position, signOuts } = from.revocations;
  const entry = entries.get(key);
  if (entry === undefined) return;
  const start = graceStart(entry);
  from.digest.subtract(entry);
  from.revocations = {
    entries: entries.delete(key, from.edit),
    expiring: start === null ? expiring : expiring.delete(intKey(start) + key, from.edit),
    position,
    signOuts,
  };
}

/** The key of the entry whose grace period ended first, if any has ended. */
export function firstPrunable({ expiring }: Revocations, timestamp: number): string | undefined {
  const first = expiring.ascend();
  return first.key !== undefined && first.key < intKey(timestamp - revocationGraceUs) ? first.value : undefined;
}

/** The inverse of `revocationPlain`. Undefined if the value is malformed. */
export function parseRevocation(plain: Plain): Pick<Revocation, 'version' | 'cells'> | undefined {
  if (!Array.isArray(plain) || plain.length !== 5) return undefined;
  const [version, kind, value, revokedAt, expiresAt] = plain as readonly Plain[];
  if (!isRevocable(value) || !isNatural(version)) return undefined;
  if (kind !== 'tokenId' && kind !== 'subject' && (kind !== 'subjectHash' || !scopedSubjectForm.test(value)))
    return undefined;
  if (!isNatural(revokedAt) || !(expiresAt === null || isNatural(expiresAt))) return undefined;
  return { version, cells: [kind, value, revokedAt, expiresAt] };
}

/** Adds a record of an encoded state. Returns false if it is malformed. */
export function readRevocation(into: Holder & { readonly position: number }, key: string, plain: Plain): boolean {
  const read = parseRevocation(plain);
  if (read === undefined || read.version > into.position || key !== revocationKey(read.cells[0], read.cells[1]))
    return false;
  putRevocation(into, read.version, read.cells);
  return true;
}

/**
 * Whether a RevokeTokens command covers this token. An entry applies until it is pruned, even after its `expiresAt`.
 */
export function isRevoked(
  { revocations: { entries } }: { readonly revocations: Revocations },
  { tokenId, subject, issuedAtMs, tenantId }: Pick<Caller, 'tokenId' | 'subject' | 'issuedAtMs' | 'tenantId'>,
): boolean {
  if (entries.size === 0) return false;
  if (tokenId !== null && entries.has(revocationKey('tokenId', tokenId))) return true;
  if (subject === null) return false;
  const covers = (entry: Revocation | undefined): boolean => entry !== undefined && issuedAtMs * 1000 <= entry.cells[2];
  return (
    covers(entries.get(revocationKey('subject', subject))) || hashedEntries(entries, subject, tenantId).some(covers)
  );
}

/**
 * How many hashes of subjects are cached, which is enough for all of a node's connections. Hashing takes ten times as
 * long as the rest of a check.
 */
const subjectHashesMax = 65_536;
const subjectHashes = new Map<string, string>();

function cachedHashOf(subject: string): string {
  const hashed = subjectHashes.get(subject) ?? hashOfSubject(subject);
  if (subjectHashes.size === subjectHashesMax) subjectHashes.clear();
  subjectHashes.set(subject, hashed);
  return hashed;
}

/** Removes a subject's revocations for single tenants where its revocation for all tenants makes them redundant. */
export function removeCoveredScopes(from: Holder, subjectHash: string): void {
  const { entries } = from.revocations;
  const all = entries.get(revocationKey('subjectHash', scopedSubject(subjectHash, 'all')));
  if (all === undefined) return;
  const [, , allAt, allExpiry] = all.cells;
  for (const entry of entriesOfHash(entries, subjectHash)) {
    const [kind, value, revokedAt, expiresAt] = entry.cells;
    if (entry !== all && revokedAt <= allAt && (expiresAt ?? Infinity) <= (allExpiry ?? Infinity))
      removeRevocation(from, revocationKey(kind, value));
  }
}

const isHashed = (at: Cursor<Revocation>): boolean => at.key !== undefined && at.value.cells[0] === 'subjectHash';

function entriesOfHash(entries: Revocations['entries'], subjectHash: string): Revocation[] {
  const found: Revocation[] = [];
  const at = entries.ascend(revocationKey('subjectHash', subjectHash));
  for (; isHashed(at) && at.value.cells[1].startsWith(subjectHash); at.next()) found.push(at.value);
  return found;
}

const firstHashedKey = revocationKey('subjectHash', '');

/**
 * The `subjectHash` entries that apply to a token. A token for all tenants is subject to its subject's entries for
 * every tenant.
 */
function hashedEntries(entries: Revocations['entries'], subject: string, scope: Scope): (Revocation | undefined)[] {
  // Most clusters have no `subjectHash` entries, and need not hash the subject of each call.
  if (!isHashed(entries.ascend(firstHashedKey))) return [];
  const hashed = cachedHashOf(subject);
  if (scope === 'all') return entriesOfHash(entries, hashed);
  return [scope, 'all' as const].map((each) => entries.get(revocationKey('subjectHash', scopedSubject(hashed, each))));
}

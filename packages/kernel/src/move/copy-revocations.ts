import { revocationsMax } from '@kimberlite/language';
import { Digest, type Plain } from '@kimberlite/language/packed';
import { pruneRevocations } from '../commands/tenants/revoke-tokens.ts';
import type { Draft } from '../draft/draft.ts';
import {
  parseRevocation,
  putRevocation,
  removeCoveredScopes,
  type Revocation,
  revocationKey,
  revocationPlain,
  type Revocations,
  scopedSubject,
  subjectHashFor,
} from '../state/revocations.ts';
import { type PartWriter, partWork } from './part-writer.ts';

// A move copies the source's cluster-wide revocations, because they may cover tokens of the moving tenant. But a
// revoked subject may be another tenant's user, and the same name may mean a different user at the target. So the
// subject is sent as a hash, and is revoked at the target only for the moved tenant.

type Cells = Revocation['cells'];

/**
 * Each arriving tenant brings its own entry for every subject that its source has revoked. Once the list has this many
 * entries, tenants share one entry per subject, so that the list does not fill.
 */
const scopedEntriesMax = revocationsMax / 2;

/**
 * Marks a place among the revocations by a hash, because the target logs the cursor and it must not reveal a subject.
 * No real key starts with `#`.
 */
const bookmarkOf = ({ a, b, c, d }: Revocation): string => `#${new Digest(a, b, c, d).hex()}`;

/**
 * The key at which a scan of the revocations resumes, given a key or a bookmark from `bookmarkOf`. If the bookmarked
 * entry has been pruned or renewed, the scan starts again.
 */
function keyAt(entries: Revocations['entries'], place: string): string {
  if (!place.startsWith('#')) return place;
  const { a } = Digest.fromHex(place.slice(1));
  for (const at = entries.ascend(); at.key !== undefined; at.next())
    if ((at.value.a | 0) === a && bookmarkOf(at.value) === place) return at.key;
  return '';
}

/** What the tenant's copy gets of an entry. Undefined if the entry is another tenant's. */
export function revocationForTenant(cells: Cells, tenantId: number, hidesSubjects: boolean): Cells | undefined {
  const [kind, , revokedAt, expiresAt] = cells;
  if (kind === 'tokenId' || (kind === 'subject' && !hidesSubjects)) return cells;
  const hash = subjectHashFor(cells, tenantId);
  return hash === undefined ? undefined : ['subjectHash', scopedSubject(hash, tenantId), revokedAt, expiresAt];
}

/**
 * Adds the revocations that the copy lacks, and returns whether all fitted. They are not ordered by position, so each
 * pass looks through all for those that are newer than the pass before.
 */
export function readRevocations(
  out: PartWriter,
  { entries, position }: Revocations,
  tenantId: number,
  hidesSubjects: boolean,
): boolean {
  const { cursor } = out;
  while (cursor.revokedThrough < position) {
    if (cursor.revocationKey === '') cursor.revokingThrough = position;
    for (const at = entries.ascend(keyAt(entries, cursor.revocationKey)); at.key !== undefined; at.next()) {
      const { version } = at.value;
      const cells =
        version > cursor.revokedThrough ? revocationForTenant(at.value.cells, tenantId, hidesSubjects) : undefined;
      if (cells === undefined) continue;
      if (out.isFull) {
        cursor.revocationKey = hidesSubjects ? bookmarkOf(at.value) : at.key;
        return false;
      }
      out.begin('revocation').plain(revocationPlain({ version, cells }));
      out.end(partWork.revocation);
    }
    cursor.revocationKey = '';
    cursor.revokedThrough = cursor.revokingThrough;
  }
  return true;
}

/**
 * The kind and value under which this cluster stores a revocation that a move has copied. Undefined if the revocation
 * is invalid for this tenant or protocol version.
 */
function entryName(draft: Draft, tenantId: number, cells: Cells): readonly [Cells[0], string] | undefined {
  const [kind, value] = cells;
  if (kind === 'tokenId' || !draft.rules.revokesPerTenant) return kind === 'subjectHash' ? undefined : [kind, value];
  const hash = subjectHashFor(cells, tenantId);
  if (hash === undefined) return undefined;
  const { entries } = draft.revocations;
  const own = scopedSubject(hash, tenantId);
  const fits = entries.size < scopedEntriesMax || entries.has(revocationKey('subjectHash', own));
  return ['subjectHash', fits ? own : scopedSubject(hash, 'all')];
}

/** Returns false if the item is invalid. */
export function storeRevocation(draft: Draft, tenantId: number, plain: Plain): boolean {
  const cells = parseRevocation(plain)?.cells;
  const name = cells && entryName(draft, tenantId, cells);
  if (cells === undefined || name === undefined) return false;
  mergeRevocation(draft, [...name, cells[2], cells[3]]);
  return true;
}

/**
 * Merges a copied revocation into the list, keeping the later time and the later expiry. An unchanged entry is not
 * rewritten, or two moves in opposite directions would copy it back and forth forever.
 */
export function mergeRevocation(draft: Draft, [kind, value, givenAt, givenExpiry]: Cells): void {
  const name = [kind, value] as const;
  const [, , ownAt = -1, ownExpiry = 0] = draft.revocations.entries.get(revocationKey(...name))?.cells ?? [];
  const expiresAt = givenExpiry === null || ownExpiry === null ? null : Math.max(givenExpiry, ownExpiry);
  if (givenAt > ownAt || expiresAt !== ownExpiry)
    putRevocation(draft, draft.position, [...name, Math.max(givenAt, ownAt), expiresAt]);
  const [hash = '', scope] = name[1].split('/');
  if (name[0] === 'subjectHash' && scope === 'all') removeCoveredScopes(draft, hash);
  pruneRevocations(draft);
}

import type { ArchiveEnd, Loss } from '@kimberlite/backup';

/**
 * The age from which an archive counts as stale. It covers the default time between uploads, and a standby's takeover
 * from a dead archiver.
 */
export const staleMs = 60_000;
/** A standby takes over from a stopped archiver within this time. */
const handoverMs = 5000;

export interface Freshness {
  readonly loss: Loss;
  /** `end` is the archive's current end, and `sinceMs` is the time since `loss` was measured. */
  readonly end: Pick<ArchiveEnd, 'op' | 'archiver'>;
  readonly sinceMs: number;
  readonly maxLossMs: number | undefined;
}

/**
 * Judges whether the archive keeps up with the cluster. It may be slightly behind because the cluster is busy, or
 * because the archiver has just died. The first missing write tells these apart, since it is archived only in the
 * former case. `undecided` means that it may still arrive.
 */
export function judgeFreshness({ loss, end, sinceMs, maxLossMs }: Freshness): 'fresh' | 'stale' | 'undecided' {
  if (loss.firstOp === null) return 'fresh';
  if (end.archiver === 'none') return maxLossMs !== undefined && loss.ms <= maxLossMs ? 'fresh' : 'stale';
  // A recovery objective (`maxLossMs`) can raise the limit, for an operator whose archiver uploads less often.
  const allowedMs = Math.max(staleMs, maxLossMs ?? 0);
  if (loss.ms > allowedMs) return 'stale';
  if (end.op >= loss.firstOp) return 'fresh';
  if (end.archiver === 'stopped') return sinceMs < handoverMs ? 'undecided' : 'stale';
  const ageMs = loss.ms + sinceMs;
  if (ageMs <= staleMs) return 'undecided';
  return ageMs > allowedMs ? 'stale' : 'fresh';
}

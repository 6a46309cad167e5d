import type { FoundArchive, RestoreOptions, RestoreRecords } from '@kimberlite/backup';
import { CliFailure } from '@kimberlite/tooling';

// Chooses the archive to restore. Each restore starts a cluster with a new id and a new archive, so a bucket can hold
// several that the directory's backup key decrypts. See "Which archive" in docs/internals/hosts.md.

export type Until = RestoreOptions['until'];

/** An archive below the cluster's `backup.to`, with what restores have recorded about its cluster. */
export interface KnownArchive extends FoundArchive {
  readonly origin: RestoreRecords['origin'] | null;
  readonly replaced: RestoreRecords['replaced'] | null;
}

type Ranged = Pick<FoundArchive, 'ranges'> & Partial<Pick<KnownArchive, 'replaced'>>;

export const endOf = ({ ranges }: Ranged): string => ranges.at(-1)?.to ?? '';

export const lastOpOf = ({ ranges }: Ranged): number => ranges.at(-1)?.lastOp ?? 0;

const lastPositionOf = ({ ranges }: Ranged): number => ranges.at(-1)?.lastPosition ?? 0;

/**
 * Whether the cluster of `a` began after that of `b`. A restored cluster takes its positions from the clock, so they
 * stay ahead even if the old cluster runs again. Comparing timestamps would then pick the old cluster.
 */
export const isLater = (a: Ranged, b: Ranged): boolean => lastPositionOf(a) > lastPositionOf(b);

/** A restore skips at least to this position, and no other cluster reaches it. */
const restoredPositionMin = 2 ** 40;

/**
 * About when a restored cluster began, and near 0 for any other. Without a record, its positions tell, because they
 * continue from the time of its start in microseconds.
 */
const startMsOf = (archive: KnownArchive): number => archive.origin?.atMs ?? lastPositionOf(archive) / 1000;

/**
 * Picks the archive that covers `until`, the time or position to restore, or the newest archive if `until` is not
 * given. If none covers it, returns the nearest archive, so that the error can say what is available. A replaced
 * cluster covers no time after its replacement, even if its hosts returned.
 */
export function chooseArchive<Archive extends Ranged>(archives: readonly Archive[], until: Until): Archive {
  const oldestFirst = archives.toSorted((a, b) => lastPositionOf(a) - lastPositionOf(b));
  if (until === undefined) return oldestFirst.at(-1) as Archive;
  const target = until.type === 'position' ? until.position : Math.floor(until.timestamp / 1000);
  const spanOf = (archive: Archive): readonly [number, number] => {
    const { firstPosition = 0, from = null } = archive.ranges[0] ?? {};
    if (until.type === 'position') return [firstPosition, lastPositionOf(archive)];
    const endMs = Math.min(Date.parse(endOf(archive)), archive.replaced?.atMs ?? Infinity);
    return [from === null ? 0 : Date.parse(from), endMs];
  };
  const begun = oldestFirst.filter((archive) => spanOf(archive)[0] <= target);
  // Prefer the oldest archive that covers the target. A restored cluster's archive can begin at the point that it was
  // restored to, although the original cluster ran on after that point.
  return begun.find((archive) => target <= spanOf(archive)[1]) ?? begun.at(-1) ?? (oldestFirst[0] as Archive);
}

/** Whether the cluster has committed anything since a restore replaced it. */
const ranOn = (archive: KnownArchive): boolean =>
  archive.replaced !== null && lastOpOf(archive) > archive.replaced.lastOp;

/**
 * The archive of the directory's cluster, and those of the clusters that are recorded to have replaced it in turn. The
 * line ends at a cluster that ran on, because its successor lacks those writes. If the directory's cluster has no
 * archive yet, the line is the cluster that it replaced, or else the only one.
 */
export function lineOf(archives: readonly KnownArchive[], clusterId: string): readonly KnownArchive[] {
  const line: KnownArchive[] = [];
  const of = (id: string | undefined) => archives.find(({ cluster }) => cluster === id);
  const predecessors = archives.filter(({ replaced }) => replaced?.by === clusterId);
  const fallback =
    predecessors.length > 0 ? chooseArchive(predecessors, undefined) : archives.length === 1 && archives[0];
  for (let next = of(clusterId) ?? fallback; next && !line.includes(next);) {
    line.push(next);
    next = ranOn(next) ? undefined : of(next.replaced?.by);
  }
  return line;
}

export function originText(archive: KnownArchive): string {
  const { origin } = archive;
  const start = new Date(startMsOf(archive)).toISOString();
  if (origin !== null) return `restored at ${start} from cluster ${origin.from}, position ${origin.position}`;
  return lastPositionOf(archive) < restoredPositionMin
    ? 'created empty'
    : `restored at about ${start}, from an unrecorded source`;
}

function ambiguous(archives: readonly KnownArchive[], clusterId: string): Error {
  const oldestFirst = archives.toSorted((a, b) => lastPositionOf(a) - lastPositionOf(b));
  const lines = oldestFirst.flatMap((archive) => {
    const { location, cluster, replaced, lastWrite } = archive;
    const end = replaced && `replaced by cluster ${replaced.by} at ${new Date(replaced.atMs).toISOString()}`;
    return [
      `${location}${cluster === clusterId ? " (this directory's cluster)" : ''}`,
      `  origin: ${originText(archive)}`,
      `  last write: ${lastWrite}`,
      ...(end === null ? [] : [`  ${end}${ranOn(archive) ? ', and ran on after that' : ''}`]),
    ];
  });
  return new CliFailure(
    {
      code: 'AmbiguousArchive',
      message: ['More than one archive may be the one to restore:', ...lines].join('\n'),
      archives: oldestFirst.map(({ location, cluster, origin, replaced, lastWrite }) => {
        return { location, cluster, origin, replaced, lastWrite };
      }),
    },
    'Name one with --from. `kimberlite fork LOCATION --cluster DIR` shows its data.',
  );
}

/** Whether the cluster may have reached the target only after a restore had replaced it. */
function mayFollowReplacement(
  archive: KnownArchive,
  archives: readonly KnownArchive[],
  until: NonNullable<Until>,
): boolean {
  const { cluster, replaced } = archive;
  if (replaced === null || !ranOn(archive)) return false;
  if (until.type === 'timestamp') return until.timestamp / 1000 > replaced.atMs;
  // The mark has no position, but the one from which the successor began certainly precedes the mark.
  const origin = archives.find((each) => each.cluster === replaced.by)?.origin;
  return origin?.from !== cluster || until.position > origin.position;
}

/**
 * The archive that a restore reads without `--from`. Throws if another may be meant: that of a later cluster which is
 * not recorded as the successor, or that of an earlier one which was written to last. With a target, it throws if
 * another cluster may have been the one in use at that point.
 */
export function defaultArchive(archives: readonly KnownArchive[], clusterId: string, until: Until): KnownArchive {
  const line = lineOf(archives, clusterId);
  const head = line.at(-1);
  if (head === undefined) throw ambiguous(archives, clusterId);
  const isRival = (other: KnownArchive): boolean =>
    !line.includes(other) && (isLater(other, head) || other.lastWrite > head.lastWrite);
  if (until === undefined) {
    if (archives.some(isRival)) throw ambiguous(archives, clusterId);
    return head;
  }
  const atMs = until.type === 'timestamp' ? Math.floor(until.timestamp / 1000) : undefined;
  const hadBegun = (archive: KnownArchive): boolean => atMs !== undefined && startMsOf(archive) <= atMs;
  const isInHead = atMs !== undefined && hadBegun(head) && atMs <= Date.parse(endOf(head));
  const chosen = isInHead ? head : chooseArchive(archives, until);
  const precedesHead = atMs !== undefined && !hadBegun(head) && !isLater(chosen, head);
  if (
    (isRival(chosen) && !precedesHead) ||
    archives.some((other) => isLater(other, chosen) && hadBegun(other)) ||
    (chosen !== head && mayFollowReplacement(chosen, archives, until))
  )
    throw ambiguous(archives, clusterId);
  return chosen;
}

import type { StatusRow } from '@kimberlite/wire';
import { type BackupRecords, isPresent, type KnownArchive } from '../storage/backup-records.ts';
import { archiveName, locationLengthMax, problemLengthMax, type Report, replacement } from './protocol.ts';

/** How far an archive may lag before a warning. It equals the threshold of the alert KimberliteArchiveBehind. */
const lagMsMax = 300_000;

export const reportNumbers = [
  'backupAgeMs',
  'archiveAgeMs',
  'gaps',
  'op',
  'stopped',
  'standby',
  'generation',
  'uploadEveryMs',
  'verifyWithinMs',
  'verifiedAgeMs',
  'recoveryMs',
  'lossMs',
  'replacedAtMs',
] as const;
type Numbers = Pick<Report, (typeof reportNumbers)[number]>;

/**
 * Whether the reporting archiver has been superseded by one with a higher generation on the same store. The newer one
 * counts only while it still reports, because generation numbers go back if the bucket is rolled back.
 */
const isDisplaced = (term: KnownArchive['term'], known: KnownArchive | undefined, nowMs: number): boolean =>
  term !== undefined &&
  known?.term?.store === term.store &&
  known.term.generation > term.generation &&
  isPresent(known, nowMs);

function currentOf({ archiveAgeMs, uploadEveryMs }: Numbers, known: KnownArchive | undefined, nowMs: number) {
  if (uploadEveryMs === undefined) return undefined;
  const atMs = archiveAgeMs === undefined ? (known?.current?.atMs ?? nowMs) : Math.max(0, nowMs - archiveAgeMs);
  return { atMs, lagMsMax: lagMsMax + uploadEveryMs };
}

function verificationOf({ verifyWithinMs, verifiedAgeMs }: Numbers, damage: string | null, nowMs: number) {
  if (verifyWithinMs === undefined) return undefined;
  const atMs = verifiedAgeMs === undefined ? null : Math.max(0, nowMs - verifiedAgeMs);
  return { overdueAtMs: nowMs + verifyWithinMs, atMs, damage };
}

function noteReplacement(records: BackupRecords, location: string, by: string | null, atMs: number | undefined): void {
  const found = by === '' ? null : replacement.safeParse({ by, atMs }).data;
  if (found !== undefined) records.replacement.note(location, found);
}

/** Records what a report says of an archiver and its archive. */
export function noteArchiver(
  records: BackupRecords,
  numbers: Numbers,
  query: URLSearchParams,
  tokenExpiresAtMs: number | undefined,
  nowMs: number,
): 'noted' | 'displaced' | 'invalid' {
  const { op, stopped, standby, generation } = numbers;
  const [location, archiver, store] = ['location', 'archiver', 'store'].map((name) =>
    query.get(name)?.slice(0, locationLengthMax),
  );
  const [problem, damage, unsent] = ['problem', 'damage', 'unsent'].map((name) =>
    query.get(name)?.slice(0, problemLengthMax).replaceAll('\n', ' '),
  );
  const shared = { isStopped: stopped === 1, tokenExpiresAtMs };
  const known = records.archives.find(({ id }) => id === query.get('id'));
  const term = store === undefined || generation === undefined ? undefined : { store, generation };
  if (location !== undefined) noteReplacement(records, location, query.get('replacedBy'), numbers.replacedAtMs);
  if (isDisplaced(term, known, nowMs)) return 'displaced';
  if (op !== undefined) {
    const { data: name } = archiveName.safeParse({ id: query.get('id'), location });
    if (name === undefined) return 'invalid';
    const [current, verification] = [currentOf(numbers, known, nowMs), verificationOf(numbers, damage ?? null, nowMs)];
    records.noteArchive({ op, archiver, term, current, verification, ...shared, ...name }, nowMs);
  }
  if (archiver !== undefined && location !== undefined)
    records.noteArchiver({ name: archiver, location, isStandby: standby === 1, problem, unsent, ...shared }, nowMs);
  return 'noted';
}

export function describeBackups(
  records: BackupRecords,
  nowMs: number,
): Pick<StatusRow, 'hasBackup' | 'archives' | 'restoreDrill'> {
  const archives = records.archives.map((archive) => {
    const { location, archiver = null, verification } = archive;
    const { atMs = null, damage = null } = verification ?? {};
    const standbys = records.standbysOf(archive, nowMs);
    // The last writer is no longer writing if it now reports as a standby, as it does after a crash.
    const isWriting = isPresent(archive, nowMs) && !standbys.some((name) => name === archiver);
    return {
      location,
      archiver: isWriting ? archiver : null,
      standbys,
      verification: atMs === null ? null : { atMs, ok: damage === null },
    };
  });
  const { backupAtMs, restoreDrill } = records;
  return {
    hasBackup: backupAtMs !== null,
    ...(archives.length > 0 && { archives }),
    ...(restoreDrill && { restoreDrill }),
  };
}

import type { StatusDocument } from '@kimberlite/tooling';
import { secondsText } from './restore-drill/seconds-text.ts';

const timeText = (atMs: number): string => new Date(atMs).toISOString().replace(/\.\d+/, '');

/**
 * A line for each archive. It uses the status of the node that knows the most archivers, because a node that was down
 * has missed reports.
 */
export function describeArchives({ replicas }: StatusDocument): readonly string[] {
  const bestLast = replicas
    .flatMap((row) => (row.reachable ? (row.archives ?? []) : []))
    .toSorted(
      (a, b) => Number(a.archiver !== null) - Number(b.archiver !== null) || a.standbys.length - b.standbys.length,
    );
  const archives = new Map(bestLast.map((archive) => [archive.location, archive]));
  return [...archives.values()].map(({ location, archiver, standbys, verification }) => {
    const others = standbys.length === 0 ? '' : `, with ${standbys.join(', ')} standing by`;
    const who = `${archiver ?? 'No host'} archives to ${location}${others}.`;
    if (verification === null) return who;
    return `${who} Verified at ${timeText(verification.atMs)}: ${verification.ok ? 'intact' : 'DAMAGED'}.`;
  });
}

/**
 * A line about the last restore drill that passed, or a reminder to run one. A cluster without a backup gets no
 * reminder, because `status` already warns of the missing backup.
 */
export function describeRestoreDrill({ restoreDrill, replicas }: StatusDocument): readonly string[] {
  if (restoreDrill === undefined) {
    const hasBackup = replicas.some((row) => row.reachable && row.hasBackup === true);
    return hasBackup ? ['No restore drill has passed yet. Run `kimberlite drill restore`.'] : [];
  }
  const { passedAtMs, recoveryMs, lossMs } = restoreDrill;
  const figures = `recovery took ${secondsText(recoveryMs)}, and would have lost ${secondsText(lossMs)} of writes`;
  return [`A restore drill last passed at ${timeText(passedAtMs)}: ${figures}.`];
}

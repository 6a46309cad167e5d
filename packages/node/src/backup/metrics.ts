import { Counter } from 'prom-client';
import { explain } from '../metrics/metric-help.ts';
import type { NodeParts } from '../monitoring/node-parts.ts';
import type { Report } from './protocol.ts';

const seconds = (atMs: number | null): number | null => (atMs === null ? null : atMs / 1000);

/** Registers the backup metrics, and returns the function that records a report of `kimberlite backup`. */
export function backupMetrics({ metrics, backups, host }: NodeParts): (report: Report) => void {
  let archivedAtMs: number | null = null;
  metrics.watchGauge('backup_taken', () => Number(backups.backupAtMs !== null));
  metrics.watchGauge('backup_last_success_timestamp_seconds', () => seconds(backups.backupAtMs));
  metrics.watchGauge('archive_last_success_timestamp_seconds', () => seconds(archivedAtMs));
  metrics.watchGauge('archive_last_verification_timestamp_seconds', () => {
    const times = backups.archives.flatMap(({ verification }) => verification?.atMs ?? []);
    return times.length === 0 ? null : seconds(Math.min(...times));
  });
  metrics.watchGauge('restore_drill_last_success_timestamp_seconds', () =>
    seconds(backups.restoreDrill?.passedAtMs ?? null),
  );
  metrics.watchGauge('archive_retired', () => Number(backups.isRetired));
  metrics.watchGauge('archive_held_bytes', () => host.archiveHold.sizeBytes);
  metrics.watchGauge('archive_hold_limit_bytes', () => host.archiveHold.bytesMax);
  const gaps = new Counter({
    name: 'kimberlite_archive_gaps_total',
    help: explain('archive_gaps_total'),
    registers: [metrics.registry],
  });
  return ({ backupAgeMs, archiveAgeMs, gaps: newGaps = 0, recoveryMs, lossMs }) => {
    if (backupAgeMs !== undefined) backups.noteBackup(Date.now() - backupAgeMs);
    if (archiveAgeMs !== undefined) archivedAtMs = Math.max(archivedAtMs ?? 0, Date.now() - archiveAgeMs);
    if (recoveryMs !== undefined && lossMs !== undefined)
      backups.noteRestoreDrill({ passedAtMs: Date.now(), recoveryMs, lossMs });
    gaps.inc(newGaps);
  };
}

import { Counter, Gauge, type Registry } from 'prom-client';
import type { Report } from './protocol.ts';

/** Registers a gauge of the latest time that was reported by its age. It has no sample until then. */
function lastSuccess(registry: Registry, name: string, help: string): (ageMs: number | undefined) => void {
  const gauge = new Gauge({ name, help, registers: [registry] });
  gauge.remove();
  let latestMs = 0;
  return (ageMs) => {
    if (ageMs === undefined) return;
    latestMs = Math.max(latestMs, Date.now() - ageMs);
    gauge.set(latestMs / 1000);
  };
}

/** Registers the backup metrics, and returns the function that records a report of `kimberlite backup`. */
export function backupMetrics(registry: Registry): (report: Report) => void {
  const backedUp = lastSuccess(
    registry,
    'kimberlite_backup_last_success_timestamp_seconds',
    'When `kimberlite backup` last verified a backup taken over the network',
  );
  const archived = lastSuccess(
    registry,
    'kimberlite_archive_last_success_timestamp_seconds',
    'When `kimberlite backup --follow` last had the committed log on its disk or in its store',
  );
  const gaps = new Counter({
    name: 'kimberlite_archive_gaps_total',
    help: 'Times that the cluster trimmed ops before `kimberlite backup --follow` had fetched them',
    registers: [registry],
  });
  return (report) => {
    backedUp(report.backupAgeMs);
    archived(report.archiveAgeMs);
    gaps.inc(report.gaps ?? 0);
  };
}

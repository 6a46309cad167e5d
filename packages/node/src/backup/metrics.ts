import { Counter, Gauge, type Registry } from 'prom-client';
import { explain } from '../metrics/metric-help.ts';
import type { Report } from './protocol.ts';

/** Registers a gauge of the latest time that was reported by its age. It has no sample until then. */
function lastSuccess(registry: Registry, name: string): (ageMs: number | undefined) => void {
  const gauge = new Gauge({ name: `kimberlite_${name}`, help: explain(name), registers: [registry] });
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
  const backedUp = lastSuccess(registry, 'backup_last_success_timestamp_seconds');
  const archived = lastSuccess(registry, 'archive_last_success_timestamp_seconds');
  const gaps = new Counter({
    name: 'kimberlite_archive_gaps_total',
    help: explain('archive_gaps_total'),
    registers: [registry],
  });
  return (report) => {
    backedUp(report.backupAgeMs);
    archived(report.archiveAgeMs);
    gaps.inc(report.gaps ?? 0);
  };
}

import { workKinds } from '@kimberlite/adapter';
import type { KernelState } from '@kimberlite/kernel';
import type { NodeParts } from './node-parts.ts';
import { presentTenants } from '../usage/tenant-reports.ts';
import { type TenantSample, TenantSeries } from '../usage/tenant-series.ts';

const unfinishedPhases = ['leaving', 'released', 'arriving'] as const;

/**
 * Returns a function that gives, for each unfinished phase of a tenant move, the longest time in seconds that a current
 * move has been seen in it. Each move is timed separately.
 */
function moveAges(): (state: KernelState | null) => ReadonlyMap<string, number> {
  let seenMs = new Map<string, number>();
  return (state) => {
    const ages = new Map<string, number>(unfinishedPhases.map((phase) => [phase, 0]));
    const [earlierMs, nowMs] = [seenMs, performance.now()];
    seenMs = new Map();
    for (const at = state?.moves.ascend(); at?.key !== undefined; at.next()) {
      const { move, phase } = at.value;
      const oldest = ages.get(phase);
      if (oldest === undefined) continue;
      const sinceMs = earlierMs.get(move + phase) ?? nowMs;
      seenMs.set(move + phase, sinceMs);
      ages.set(phase, Math.max(oldest, (nowMs - sinceMs) / 1000));
    }
    return ages;
  };
}

/** Registers the metrics of tenants. `/metrics` needs no token, so they have ids but no names. */
export function watchTenants({ usage, metrics, settings }: NodeParts): void {
  if (usage === undefined) return;
  const series = new TenantSeries();
  let current: readonly TenantSample[] | null = null;
  // Cache the samples until the next microtask. A scrape collects its metrics synchronously, so they all report the
  // same tenants.
  const samples = (): readonly TenantSample[] => {
    if (current !== null) return current;
    queueMicrotask(() => (current = null));
    const { state, ledger } = usage;
    const reports = state === null ? [] : presentTenants(state, ledger, performance.now());
    return (current = series.next(reports, ledger, settings.current.metricsTenants));
  };
  const watchCount = (name: string, counter: 'calls' | 'errors' | 'misses'): void =>
    metrics.watchLabelledCounter(name, ['tenant'], () =>
      samples().map((each) => ({ labels: { tenant: each.tenant }, value: each.usage[counter] })),
    );
  watchCount('tenant_calls_total', 'calls');
  watchCount('tenant_errors_total', 'errors');
  watchCount('tenant_cache_misses_total', 'misses');
  metrics.watchLabelledCounter('tenant_busy_seconds_total', ['tenant', 'kind'], () =>
    samples().flatMap((each) =>
      workKinds.map((kind) => ({ labels: { tenant: each.tenant, kind }, value: each.usage[kind] / 1000 })),
    ),
  );
  metrics.watchLabelled('tenant_bytes', 'tenant', () => samples().map(({ tenant, usedBytes }) => [tenant, usedBytes]));
  metrics.watchLabelled('tenant_rows', 'tenant', () => samples().map(({ tenant, rows }) => [tenant, rows]));
  metrics.watchGauge('tenants', () => usage.state?.tenants.size ?? null);
  metrics.watchCounter('slow_calls_total', () => usage.slowCount);
  const agesIn = moveAges();
  metrics.watchLabelled('tenant_move_seconds', 'phase', () => agesIn(usage.state));
}

import { noUsage, type Usage } from '@kimberlite/adapter';
import type { TenantReport } from '@kimberlite/wire';
import { addUsage, type UsageLedger } from './usage-ledger.ts';

/** The measures by which tenants are ranked. The top tenants by each get their own Prometheus series. */
const measures: readonly ((report: TenantReport) => number)[] = [
  ({ time }) => time,
  ({ calls }) => calls,
  ({ errors }) => errors,
  ({ misses }) => misses,
  ({ usedBytes }) => usedBytes,
];

export interface TenantSample {
  /** The value of the `tenant` label: a tenant's id, or `other` for the sum of those without their own series. */
  readonly tenant: string;
  readonly usage: Usage;
  readonly rows: number;
  readonly usedBytes: number;
}

function heaviest(reports: readonly TenantReport[], measure: (typeof measures)[number], count: number): TenantReport[] {
  let kept: TenantReport[] = [];
  let floor = 0;
  const first = (): TenantReport[] => kept.sort((a, b) => measure(b) - measure(a)).slice(0, count);
  for (const report of count === 0 ? [] : reports) {
    if (measure(report) <= floor || kept.push(report) < 2 * count) continue;
    kept = first();
    floor = measure(kept.at(-1) as TenantReport);
  }
  return first();
}

/**
 * Chooses which tenants get their own series in each Prometheus scrape. A series shows the tenant's total, so it never
 * decreases, even if it was left out for a while. The series `other` grows by all usage since the previous scrape that
 * no tenant's series accounts for, so the rates add up to the node's total.
 */
export class TenantSeries {
  private readonly other = noUsage();
  private total = noUsage();
  /** The counters that the previous scrape has shown, with their values then. */
  private shown = new Map<Usage, Usage>();

  next(reports: readonly TenantReport[], ledger: UsageLedger, count: number): readonly TenantSample[] {
    const total = ledger.total();
    const gained = { ...total };
    addUsage(gained, this.total, -1);
    const named = new Set(measures.flatMap((measure) => heaviest(reports, measure, count)));
    const shown = new Map<Usage, Usage>();
    const samples = [...named].map(({ tenantId, rows, usedBytes }) => {
      const counters = ledger.usageOf(tenantId);
      const usage = { ...counters };
      addUsage(gained, this.shown.get(counters) ?? usage);
      addUsage(gained, usage, -1);
      shown.set(counters, usage);
      return { tenant: String(tenantId), usage, rows, usedBytes };
    });
    // Never add a negative amount. Rounding can produce one, and Prometheus would take the decrease for a restart.
    for (const [counter, value] of Object.entries(gained)) this.other[counter as keyof Usage] += Math.max(0, value);
    this.total = total;
    this.shown = shown;
    const other = { tenant: 'other', usage: { ...this.other }, rows: 0, usedBytes: 0 };
    for (const report of reports) {
      if (named.has(report)) continue;
      other.rows += report.rows;
      other.usedBytes += report.usedBytes;
    }
    return [...samples, other];
  }
}

import { noUsage, type Usage } from '@kimberlite/adapter';
import type { TenantLoad } from '@kimberlite/wire';

/** Recent load covers the last one to two periods. */
export const periodMs = 30_000;

const unused: Readonly<Usage> = noUsage();

/** Adds up the counters. They are spelled out for speed, because a scrape calls this for every tenant. */
export function addUsage(to: Usage, added: Readonly<Usage>, factor = 1): void {
  to.calls += factor * added.calls;
  to.errors += factor * added.errors;
  to.misses += factor * added.misses;
  to.write += factor * added.write;
  to.query += factor * added.query;
  to.function += factor * added.function;
  to.live += factor * added.live;
  to.timer += factor * added.timer;
}

/** A tenant's counters, and their values at the start of this period and of the one before. */
interface Account {
  readonly usage: Usage;
  newer: Readonly<Usage>;
  older: Readonly<Usage>;
}

/** What each tenant has used on this node since it started. */
export class UsageLedger {
  private readonly accounts = new Map<number, Account>();
  /** The cluster's own work, and that for tenants which do not exist or no longer do. */
  private readonly unowned = noUsage();
  private readonly onOpened: (tenantId: number) => void;
  private newerMs: number;
  private olderMs: number;

  /** `onOpened` receives the id of each new account, which must be closed if there is no such tenant. */
  constructor(nowMs: number, onOpened: (tenantId: number) => void) {
    this.newerMs = nowMs;
    this.olderMs = nowMs;
    this.onOpened = onOpened;
  }

  usageOf(tenantId: number): Usage {
    const known = this.find(tenantId);
    if (known !== undefined || tenantId === 0) return known ?? this.unowned;
    const usage = noUsage();
    this.onOpened(tenantId);
    this.accounts.set(tenantId, { usage, newer: unused, older: unused });
    return usage;
  }

  find(tenantId: number): Usage | undefined {
    return this.accounts.get(tenantId)?.usage;
  }

  tenantIds(): Iterable<number> {
    return this.accounts.keys();
  }

  close(tenantId: number): void {
    addUsage(this.unowned, this.find(tenantId) ?? unused);
    this.accounts.delete(tenantId);
  }

  startPeriod(nowMs: number): void {
    this.olderMs = this.newerMs;
    this.newerMs = nowMs;
    for (const account of this.accounts.values()) {
      account.older = account.newer;
      account.newer = { ...account.usage };
    }
  }

  /** The usage of all tenants. It includes closed accounts, and so never decreases. */
  total(): Usage {
    const total = { ...this.unowned };
    for (const { usage } of this.accounts.values()) addUsage(total, usage);
    return total;
  }

  loadOf(tenantId: number, nowMs: number): TenantLoad {
    const { usage = unused, older = unused } = this.accounts.get(tenantId) ?? {};
    const ms = Math.max(1, nowMs - this.olderMs);
    const load = {
      calls: (1000 * (usage.calls - older.calls)) / ms,
      errors: (1000 * (usage.errors - older.errors)) / ms,
      misses: (1000 * (usage.misses - older.misses)) / ms,
      time: 0,
      write: (usage.write - older.write) / ms,
      query: (usage.query - older.query) / ms,
      function: (usage.function - older.function) / ms,
      live: (usage.live - older.live) / ms,
      timer: (usage.timer - older.timer) / ms,
    };
    load.time = load.write + load.query + load.function + load.live + load.timer;
    return load;
  }
}

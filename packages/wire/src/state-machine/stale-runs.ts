import { type Caution, type KeptForks, type KernelError, type Parsed, runOf, tenantsMax } from '@kimberlite/kernel';

/**
 * How long a tenant's mutations go without a guard after one has failed: several round trips of the calls that run
 * again.
 */
const unguardedUs = 500_000;

/**
 * The tenants whose guards have failed lately. Any change to a tenant fails a guard, so whatever the primary cannot
 * foresee could starve its mutations. Their reads are therefore checked one by one for a while. This is not replicated.
 */
export class StaleRuns {
  /**
   * Records recent rejections of plain transactions, which then run with a savepoint for a while (see
   * `OptimisticBatch`).
   */
  readonly caution: Caution = { transactions: 0 };
  private readonly failedAt = new Map<number, number>();
  private readonly forks: KeptForks | undefined;

  constructor(forks?: KeptForks) {
    this.forks = forks;
  }

  note(command: Parsed, error: KernelError, timestamp: number): void {
    if (error.code !== 'Conflict' || command.type !== 'Transaction' || runOf(command) === undefined) return;
    this.forks?.discard();
    // Bound the map. Backups never call `take`, so they would keep the ids of deleted tenants forever.
    if (this.failedAt.size >= tenantsMax) this.failedAt.clear();
    this.failedAt.set(command.tenantId, timestamp);
  }

  /** Whether the tenant's next op should do without guards. That holds for at least one op, however late it comes. */
  take(tenantId: number, timestamp: number): boolean {
    const failedAt = this.failedAt.get(tenantId);
    if (failedAt !== undefined && timestamp - failedAt > unguardedUs) this.failedAt.delete(tenantId);
    return failedAt !== undefined;
  }
}

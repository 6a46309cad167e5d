import { type Caution, type KeptForks, type KernelError, type Parsed, runOf, tenantsMax } from '@kimberlite/kernel';

/**
 * After a check of a tenant's state hash has failed, its mutations have their reads checked one by one for this long.
 * It covers several round trips of the calls that must run again.
 */
const unguardedUs = 500_000;

/**
 * The tenants whose guards have failed lately. A guard is the hash of the tenant's state that a mutation ran on, which
 * replicas check before they apply its writes. Any change to the tenant that the primary did not foresee fails the
 * guard, so repeated changes could starve its mutations. After a failure, their reads are therefore checked one by one
 * for a while. This is not replicated.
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

  /**
   * Whether the tenant's next op should check its mutations' reads one by one. After a failed guard this returns true
   * at least once, however much time has passed.
   */
  take(tenantId: number, timestamp: number): boolean {
    const failedAt = this.failedAt.get(tenantId);
    if (failedAt !== undefined && timestamp - failedAt > unguardedUs) this.failedAt.delete(tenantId);
    return failedAt !== undefined;
  }
}

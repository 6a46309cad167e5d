import type { RowChange, Tenant } from '@kimberlite/client';
import { ChangeChecker } from './change-checker.ts';
import { Findings } from './findings.ts';

/** The number of batches after which the last follower closes its watch and resumes with a new one. */
const batchesPerWatch = 40;

/** Clients that follow every change of the tenant, from the first on and through every failover. */
export class Followers {
  readonly findings: Findings = new Findings('watches');
  readonly checkers: readonly ChangeChecker[];
  private readonly tenants: readonly Tenant[];
  private readonly told: (change: RowChange) => void;
  private ended = false;
  private watches = 0;

  /** `tenants` are handles of one tenant, each on its own client. `told` receives each change once. */
  constructor(tenants: readonly Tenant[], told: (change: RowChange) => void) {
    this.tenants = tenants;
    this.told = told;
    this.checkers = tenants.map((_, index) => new ChangeChecker(`watcher ${index}`, this.findings));
  }

  start(): void {
    this.tenants.forEach((tenant, index) => void this.follow(tenant, index));
  }

  /** The position of the slowest follower. */
  get through(): number {
    return Math.min(...this.checkers.map(({ through }) => through));
  }

  get seen(): { readonly watchers: number; readonly watches: number; readonly changes: number } {
    const changes = Math.min(...this.checkers.map((checker) => checker.changes));
    return { watchers: this.checkers.length, watches: this.watches, changes };
  }

  /** Ignores anything that arrives from now on, because the clients are about to be closed. */
  end(): void {
    this.ended = true;
  }

  private async follow(tenant: Tenant, index: number): Promise<void> {
    const checker = this.checkers[index];
    if (checker === undefined) throw new Error('every client has a checker');
    const stopsOften = index === this.tenants.length - 1;
    try {
      while (!this.ended) {
        this.watches++;
        let batches = 0;
        for await (const batch of tenant.watch({ from: checker.through }).batches()) {
          const fresh = checker.take(batch);
          if (index === 0) fresh.forEach(this.told);
          if (stopsOften && ++batches >= batchesPerWatch) break;
        }
      }
    } catch (error) {
      if (!this.ended) this.findings.say(`watcher ${index} failed at position ${checker.through}: ${String(error)}`);
    }
  }
}

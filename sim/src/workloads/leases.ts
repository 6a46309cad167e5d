import { type RandomState, randomChance, randomInt } from '@kimberlite/base';
import type { CommandInput } from '@kimberlite/kernel';
import type { ClusterClient, CommandEnd } from '../clients/cluster-client.ts';
import type { Scheduler } from '../environment/scheduler.ts';

/** A table of expiring rows. The client that inserts a row holds that lease. */
export const leaseTable = 'leases';

const ttlMsMin = 30;
const ttlMsMax = 400;
const pauseUsMax = 200_000;

/**
 * Clients compete for leases alongside their other calls. Each acquires a lease, renews it, releases it or lets it
 * expire, and starts over. The checkers read the outcomes from the log.
 */
export class Leases {
  private readonly scheduler: Scheduler;
  private readonly random: RandomState;
  private readonly tenantId: number;
  private readonly count: number;

  constructor(options: { readonly scheduler: Scheduler; readonly tenantId: number; readonly count: number }) {
    this.scheduler = options.scheduler;
    this.tenantId = options.tenantId;
    this.count = options.count;
    this.random = options.scheduler.random('leases');
  }

  /** Keeps competing while `isActive` returns true. After that the client is not used again. */
  compete(client: ClusterClient, holder: string, isActive: () => boolean): void {
    this.scheduler.after(randomInt(this.random, 1, pauseUsMax), () => {
      if (!isActive()) return;
      const id = randomInt(this.random, 1, this.count);
      const take: CommandInput = { type: 'Insert', ...this.table, row: { id, holder }, ttlMs: this.ttlMs };
      client.submit(take, (end) => this.hold(client, { id, holder, end }, isActive));
    });
  }

  private get table() {
    return { tenantId: this.tenantId, table: leaseTable };
  }

  private get ttlMs(): number {
    return randomInt(this.random, ttlMsMin, ttlMsMax);
  }

  /** Handles an answer. A holder renews, releases or abandons its lease. Any other client starts over. */
  private hold(
    client: ClusterClient,
    { id, holder, end }: { readonly id: number; readonly holder: string; readonly end: CommandEnd },
    isActive: () => boolean,
  ): void {
    const isHeld = end.type === 'outcome' && end.outcome.ok;
    if (!isHeld || randomChance(this.random, 0.3)) return this.compete(client, holder, isActive);
    const ifVersion = end.outcome.position;
    this.scheduler.after(randomInt(this.random, 1, pauseUsMax), () => {
      if (!isActive()) return;
      const row = { ...this.table, key: { id }, ifVersion };
      if (randomChance(this.random, 0.4)) {
        client.submit({ type: 'Delete', ...row }, () => this.compete(client, holder, isActive));
        return;
      }
      const keep: CommandInput = { type: 'Update', ...row, set: { holder }, ttlMs: this.ttlMs };
      client.submit(keep, (next) => this.hold(client, { id, holder, end: next }, isActive));
    });
  }
}

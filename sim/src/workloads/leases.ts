import { type RandomState, randomChance, randomInt } from '@kimberlite/base';
import type { CommandInput } from '@kimberlite/kernel';
import type { ClusterClient, CommandEnd } from '../clients/cluster-client.ts';
import type { Scheduler } from '../environment/scheduler.ts';

/** Rows that expire: whoever inserts one holds it. */
export const leaseTable = 'leases';

const ttlMsMin = 30;
const ttlMsMax = 400;
const pauseUsMax = 200_000;

/**
 * Clients that fight over leases beside all else they do: each takes one, gives it more time, gives it back or lets it run
 * out, and tries again. What came of it is read from the log.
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

  /** Until `goesOn` says no, after which the client is not called any more. */
  compete(client: ClusterClient, holder: string, goesOn: () => boolean): void {
    this.scheduler.after(randomInt(this.random, 1, pauseUsMax), () => {
      if (!goesOn()) return;
      const id = randomInt(this.random, 1, this.count);
      const take: CommandInput = { type: 'Insert', ...this.table, row: { id, holder }, ttlMs: this.ttlMs };
      client.submit(take, (end) => this.hold(client, { id, holder, end }, goesOn));
    });
  }

  private get table() {
    return { tenantId: this.tenantId, table: leaseTable };
  }

  private get ttlMs(): number {
    return randomInt(this.random, ttlMsMin, ttlMsMax);
  }

  /** After each answer: once more, if the lease is this client's and it wants to; else from the beginning. */
  private hold(
    client: ClusterClient,
    { id, holder, end }: { readonly id: number; readonly holder: string; readonly end: CommandEnd },
    goesOn: () => boolean,
  ): void {
    const isHeld = end.type === 'outcome' && end.outcome.ok;
    if (!isHeld || randomChance(this.random, 0.3)) return this.compete(client, holder, goesOn);
    const ifVersion = end.outcome.position;
    this.scheduler.after(randomInt(this.random, 1, pauseUsMax), () => {
      if (!goesOn()) return;
      const row = { ...this.table, key: { id }, ifVersion };
      if (randomChance(this.random, 0.4)) {
        client.submit({ type: 'Delete', ...row }, () => this.compete(client, holder, goesOn));
        return;
      }
      const keep: CommandInput = { type: 'Update', ...row, set: { holder }, ttlMs: this.ttlMs };
      client.submit(keep, (next) => this.hold(client, { id, holder, end: next }, goesOn));
    });
  }
}

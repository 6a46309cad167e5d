import type { Database, Tenant } from '@kimberlite/client';
import { expect } from 'vitest';
import { until } from '../../support/wait.ts';
import { bankTables, ticksOf } from '../release/bank.ts';
import { timeoutMs } from './steps.ts';

const total = '201';
const transfersPerRound = 5;

/**
 * Uses the functions of `release/bank.ts`: mutations, queries, timers, actions, a live function and a live query of a
 * table.
 */
export class BankUser {
  private readonly db: Database;
  private readonly tenant: Tenant;
  private readonly version: number;
  private readonly stop = new AbortController();
  /** The number of entries that each of the two live queries shows. */
  private readonly shown = { call: 0, table: 0 };
  private failure: { readonly error: unknown } | undefined;
  private rounds = 0;

  static async start(db: Database, tenantId: number, version: number): Promise<BankUser> {
    for (const command of bankTables(tenantId)) await db.exec(command);
    const tenant = db.tenant(tenantId);
    for (const id of [1, 2]) await tenant.functions().open({ id, email: `${id}@example.com` });
    // `tenant.schedule` would run a handler, and on a busy machine the first use of cron exceeds the time limit of
    // 0.3.0.
    const call = { name: 'tick', input: '{"timer":"seconds"}', cron: '* * * * * *' };
    await db.exec({ type: 'Schedule', tenantId, timer: 'seconds', at: Date.now() * 1000, call });
    return new BankUser(db, tenant, version);
  }

  private constructor(db: Database, tenant: Tenant, version: number) {
    this.db = db;
    this.version = version;
    this.tenant = tenant;
    for (const following of [this.followCall(), this.followTable()]) {
      following.catch((error: unknown) => {
        if (!this.stop.signal.aborted) this.failure = { error };
      });
    }
  }

  /** Every transfer and every timer must take effect exactly once, and both live queries must arrive at the result. */
  async round(): Promise<void> {
    const api = this.tenant.functions();
    const before = this.rounds++ * transfersPerRound;
    const entries = before + transfersPerRound;
    const [from, to] = this.rounds % 2 === 0 ? [1, 2] : [2, 1];
    const ids = Array.from({ length: transfersPerRound }, (_, i) => before + i + 1);
    const done = await Promise.all(ids.map(() => api.transfer({ from, to, amount: '0.1' })));
    expect(new Set(done.map(({ result }) => result))).toEqual(new Set(ids));
    expect(await api.open({ id: 1, email: '' })).toMatchObject({ ok: false, error: 'Taken' });
    await expect(api.transfer({ from, to, amount: '1000' })).rejects.toMatchObject({ code: 'CheckViolation' });
    expect(await api.summary({})).toEqual({ total, entries });
    await api.later({ timer: 'round', timing: { afterMs: 20 } });
    await this.waitUntil('the timer runs', async () => (await this.ticks('round')) >= this.rounds);
    expect(await this.ticks('round')).toBe(this.rounds);
    await this.waitUntil('the live queries are current', () => Math.min(this.shown.call, this.shown.table) === entries);
    if (this.version < 4) return;
    // The action is attempted at least twice, and its call must take effect once.
    const { result: runId } = await api.notify({ timer: 'notified' });
    const pending = () => this.db.query({ tenantId: this.tenant.tenantId, table: '$actions', where: { runId } });
    await this.waitUntil('the started action ends', async () => (await pending()).rows.length === 0);
    expect(await this.ticks('notified')).toBe(this.rounds);
  }

  /** The cron timer must still be running, and must have run once for each run that `$timers` counts. */
  async check(): Promise<void> {
    const before = await this.ticks('seconds');
    await this.waitUntil('the cron timer runs again', async () => (await this.ticks('seconds')) > before);
    const { tenantId } = this.tenant;
    const where = { timer: 'seconds' };
    const { rows, position } = await this.db.query({ tenantId, table: '$timers', where });
    const ticked = await this.db.query({ tenantId, table: 'ticks', where, at: position });
    expect(ticked.rows).toEqual([{ ...where, count: Number(rows[0]?.['runs']) - Number(rows[0]?.['failures']) }]);
    await this.tenant.cancel('seconds');
    if (this.version >= 4) expect(await this.tenant.functions().total({})).toMatchObject({ result: total });
  }

  close(): void {
    this.stop.abort();
  }

  private ticks(timer: string): Promise<number> {
    return ticksOf(this.db, this.tenant.tenantId, timer);
  }

  private show(live: 'call' | 'table', entries: number): void {
    expect(entries, `the live ${live} never goes back`).toBeGreaterThanOrEqual(this.shown[live]);
    this.shown[live] = entries;
  }

  private async followCall(): Promise<void> {
    for await (const summary of this.tenant.functions().summary.live({}, { signal: this.stop.signal })) {
      expect(summary).toMatchObject({ total });
      this.show('call', summary.entries);
    }
  }

  private async followTable(): Promise<void> {
    const query = { orderBy: [{ column: 'id', direction: 'desc' }], limit: 1 } as const;
    for await (const { rows } of this.tenant.table('entries').live(query, { signal: this.stop.signal }))
      this.show('table', Number(rows[0]?.['id'] ?? 0));
  }

  private async waitUntil(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await until(what, () => this.failure !== undefined || condition(), timeoutMs);
    if (this.failure !== undefined) throw this.failure.error;
  }
}

import type { RowChange, Table, Tenant } from '@kimberlite/client';
import { Findings, type KindVerdict } from './findings.ts';
import { Lanes } from './lanes.ts';

/** Each row of this table stores how long it should live after its last write. */
export const timersTable = 'timers';

/** Checks from the changes that each row was due, in cluster time, when it expired. */
export class ExpiryRecord {
  private readonly findings = new Findings('timers');
  /** When a row is due, in microseconds since 1970, by id. */
  private readonly due = new Map<number, number>();
  private readonly expired = new Set<number>();
  private readonly acknowledged = new Set<number>();
  private latestUs = 0;

  inserted(id: number): void {
    this.acknowledged.add(id);
  }

  told({ table, change, timestamp, before, after }: RowChange): void {
    if (table !== timersTable) return;
    const id = Number((after ?? before)?.['id']);
    if (after !== null) {
      this.due.set(id, timestamp + Number(after['ttlMs']) * 1000);
      return;
    }
    const due = this.due.get(id);
    this.due.delete(id);
    if (change !== 'expire') return this.findings.say(`row ${id} was removed by a ${change} instead of expiring`);
    if (due === undefined) return this.findings.say(`row ${id} expired but did not exist`);
    if (timestamp < due) this.findings.say(`row ${id} expired ${(due - timestamp) / 1000} ms early`);
    this.latestUs = Math.max(this.latestUs, timestamp - due);
    this.expired.add(id);
  }

  /** `isOver` is true once all rows should have expired and all changes were received. */
  judge(isOver: boolean): KindVerdict {
    if (isOver) {
      for (const id of this.due.keys()) this.findings.say(`row ${id} has not expired`);
      const unseen = [...this.acknowledged].filter((id) => !this.expired.has(id) && !this.due.has(id));
      for (const id of unseen) this.findings.say(`row ${id} was acknowledged but never seen`);
    }
    const seen = { expired: this.expired.size, latestMs: Math.round(this.latestUs / 1000) };
    return this.findings.verdict(seen, ['expired']);
  }
}

const ttlsMs = [40, 150, 400, 1_200];

/** Inserts rows that expire, and gives some of them more time. */
export class Expiries {
  readonly record: ExpiryRecord = new ExpiryRecord();
  private readonly tenant: Tenant;
  private readonly lanes = new Lanes();
  private nextId = 1;

  constructor(tenant: Tenant) {
    this.tenant = tenant;
  }

  async prepare(): Promise<void> {
    const columns = { id: 'int', ttlMs: 'int' } as const;
    await this.tenant.createTable(timersTable, { columns, primaryKey: ['id'] });
  }

  start(): void {
    this.lanes.start([() => this.turn()]);
  }

  stop(): Promise<void> {
    return this.lanes.stop();
  }

  /** True once nothing is left that is to expire. */
  async isOver(): Promise<boolean> {
    return (await this.table.query({ limit: 1 })).rows.length === 0;
  }

  private get table(): Table {
    return this.tenant.table(timersTable);
  }

  private async turn(): Promise<void> {
    const id = this.nextId++;
    const ttlMs = ttlsMs[id % ttlsMs.length] ?? 0;
    await this.table.insert({ id, ttlMs }, { ttlMs });
    this.record.inserted(id);
    // The update is refused if the row has expired by then.
    if (id % 3 === 0) await this.table.update({ id }, { ttlMs: ttlMs + 100 }, { ttlMs: ttlMs + 100 });
  }
}

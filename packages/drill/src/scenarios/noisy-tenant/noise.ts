import { setTimeout as sleep } from 'node:timers/promises';
import { KimberliteError, type Subscription, type Table, type Tenant } from '@kimberlite/client';
import { awaitSign } from '../../evidence.ts';
import { repeat, type RiggedStage } from '../rigged.ts';
import { FunctionNoise } from './function-noise.ts';

/** The workload sizes of an ordinary busy tenant. The `scale` option multiplies them. */
const usual = {
  timers: 1_000,
  costlyTimers: 10,
  expiries: 10_000,
  bulkWriters: 1,
  tableRows: 6_000,
  subscriptions: 1_000,
} as const;
type Sizes = Record<keyof typeof usual, number>;

const rowsPerWrite = 2_000;
const subscriptionsPerClient = 1_000;
const callsAtOnce = 1_000;
const timedWrites = 7;
const publishEveryMs = 10;
/** The least time allowed for creating the timers and expiring rows before they all fall due. */
const leadMsMin = 1_000;

const range = (length: number, from = 0): number[] => Array.from({ length }, (_, i) => from + i);
const rowsFrom = (from: number, count: number) =>
  range(count, from).map((id) => ({ id, n: 0, text: `row number ${id}` }));
/**
 * A filter that forces a full scan, because no index helps and no row matches. In a table of over 50,000 rows it is
 * rejected as too expensive.
 */
const costlySearch = { text: { contains: 'missing', ignoreCase: true } } as const;

async function inSlices(
  count: number,
  size: number,
  run: (from: number, count: number) => Promise<unknown>,
): Promise<void> {
  for (let from = 0; from < count; from += size) await run(from, Math.min(size, count - from));
}

const forEach = (count: number, call: (i: number) => Promise<unknown>): Promise<void> =>
  inSlices(count, callsAtOnce, (from, size) => Promise.all(range(size, from).map(call)));

const countRows = async (table: Table, where = {}): Promise<number> =>
  Number((await table.query({ where, aggregates: { n: 'count' } })).rows[0]?.['n']);

/**
 * A tenant whose timers and expiries all fall due at once, while it writes in bulk, feeds many subscriptions and
 * misuses functions.
 */
export class Noise {
  private readonly stage: RiggedStage;
  private readonly tenant: Tenant;
  private readonly sizes: Sizes;
  private readonly subscriptions: Subscription[] = [];
  private readonly seen = { applied: 0, rejected: 0, published: 0, received: 0 };
  private readonly functions: FunctionNoise;
  private failure: unknown;

  /** `tenant` must be empty. `scale` multiplies the usual sizes. */
  constructor(stage: RiggedStage, tenant: Tenant, scale: number) {
    this.stage = stage;
    this.tenant = tenant;
    this.functions = new FunctionNoise(stage, tenant.tenantId);
    this.sizes = Object.fromEntries(
      Object.entries(usual).map(([name, size]) => [name, Math.ceil(size * scale)]),
    ) as Sizes;
  }

  /** Returns when the timers and expiries fall due, in milliseconds since 1970, and the result of `timeBulkWrite`. */
  async prepare(): Promise<{ readonly dueMs: number; readonly bulkWriteMs: number }> {
    const { tenant, sizes } = this;
    for (const table of ['items', 'sessions', 'counters', 'imports']) {
      await tenant.createTable(table, { columns: { id: 'int', n: 'int', text: 'text' }, primaryKey: ['id'] });
    }
    const { position } = await tenant.table('counters').insertMany(rowsFrom(0, 1));
    await this.subscribe(position);
    const began = Date.now();
    await inSlices(sizes.tableRows, rowsPerWrite, (from, count) =>
      tenant.table('items').insertMany(rowsFrom(from, count)),
    );
    const fillMs = Date.now() - began;
    const bulkWriteMs = await this.timeBulkWrite();
    // Leave time to set the timers and expiries, which takes about three times as long as filling the table did.
    const dueMs = Date.now() + leadMsMin + 4 * fillMs;
    await this.setBacklog(dueMs * 1000);
    return { dueMs, bulkWriteMs };
  }

  /**
   * Measures the host's speed: the median time of the largest possible update and a small write after it, which commits
   * once a backup has applied the first.
   */
  private async timeBulkWrite(): Promise<number> {
    const timesMs: number[] = [];
    for (const n of range(timedWrites)) {
      const began = performance.now();
      await this.tenant.table('items').updateWhere({}, { n: -1 - n });
      await this.tenant.table('counters').upsert({ id: 1, n, text: '' });
      timesMs.push(performance.now() - began);
    }
    return timesMs.sort((a, b) => a - b)[timedWrites >> 1] as number;
  }

  private async setBacklog(at: number): Promise<void> {
    const { tenant, sizes } = this;
    await inSlices(sizes.expiries, rowsPerWrite, (from, count) =>
      tenant.table('sessions').insertMany(rowsFrom(from, count), { expiresAt: at }),
    );
    await forEach(sizes.timers, (i) =>
      tenant.schedule(`count-${i}`, { at }, (tx) => tx.table('counters').increment({ id: 0 }, { n: 1 })),
    );
    await forEach(sizes.costlyTimers, (i) =>
      tenant.schedule(`purge-${i}`, { at }, (tx) => tx.table('items').deleteWhere(costlySearch)),
    );
  }

  private async connect(): Promise<Tenant> {
    return (await this.stage.rig.connect()).tenant(this.tenant.tenantId);
  }

  /** Opens the subscriptions, and checks that each receives a first message. */
  private async subscribe(from: number): Promise<void> {
    await inSlices(this.sizes.subscriptions, subscriptionsPerClient, async (first, count) => {
      const tenant = await this.connect();
      for (const i of range(count, first)) void this.read(tenant.subscribe(`topic-${i}`, { from }));
    });
    await forEach(this.sizes.subscriptions, (i) => this.publish(i));
    await this.awaitMessages();
  }

  private async read(subscription: Subscription): Promise<void> {
    this.subscriptions.push(subscription);
    try {
      for await (const { changes } of subscription.batches()) this.seen.received += changes.length;
    } catch (error) {
      this.failure ??= error;
    }
  }

  private async publish(i: number): Promise<void> {
    await this.tenant.publish(`topic-${i % this.sizes.subscriptions}`, i);
    this.seen.published++;
  }

  private async awaitMessages(): Promise<void> {
    const { seen } = this;
    await awaitSign(this.stage, "the noisy tenant's messages", async () => {
      if (this.failure !== undefined) throw this.failure;
      return seen.received >= seen.published || undefined;
    });
  }

  /** One of five kinds of bulk write, two of which are rejected after most of their work. */
  private bulkWrite(tenant: Tenant, kind: number, writer: number): Promise<unknown> {
    const [items, imports] = [tenant.table('items'), tenant.table('imports')];
    const count = Math.min(rowsPerWrite, this.sizes.tableRows);
    const from = writer * count;
    const update = (last: number) =>
      tenant.transaction((tx) => {
        tx.table('items').updateWhere({ id: { lt: count } }, { n: writer });
        for (const id of [...range(200), last]) tx.table('items').increment({ id }, { n: 1 });
      });
    const writes = [
      () => items.updateWhere({ id: { gte: from % this.sizes.tableRows } }, { n: writer }, { limit: count }),
      () => items.deleteWhere(costlySearch),
      () => update(0),
      () => update(-1),
      () =>
        Promise.all([
          imports.insertMany(rowsFrom(from, count)),
          imports.deleteWhere({ id: { gte: from, lt: from + count } }),
        ]),
    ];
    return writes[kind % writes.length]?.() ?? Promise.resolve();
  }

  /** Starts the bulk writes, messages and function calls, and returns a function that stops them. */
  async start(): Promise<() => Promise<unknown>> {
    const { rig } = this.stage;
    const writers = await Promise.all(range(this.sizes.bulkWriters).map(() => this.connect()));
    const stops = writers.map((tenant, writer) =>
      repeat(rig, 5, async (time) => {
        try {
          await this.bulkWrite(tenant, writer + time, writer);
          this.seen.applied++;
        } catch (error) {
          if (!(error instanceof KimberliteError)) throw error;
          this.seen.rejected++;
        }
      }),
    );
    stops.push(repeat(rig, 1, (time) => this.publish(time).then(() => sleep(publishEveryMs))));
    const stopCalls = await this.functions.start();
    return () => Promise.all([...stops, stopCalls].map((stop) => stop()));
  }

  /** Waits until every timer has run and every row has expired. */
  async drained(): Promise<void> {
    const { tenant } = this;
    await awaitSign(this.stage, "the noisy tenant's backlog to drain", async () => {
      await sleep(200);
      if ((await tenant.table('sessions').query({ limit: 1 })).rows.length > 0) return undefined;
      return (await countRows(tenant.table('$timers'), { state: 'pending' })) === 0 || undefined;
    });
  }

  /** Checks that the noisy tenant lost nothing either, closes its subscriptions and describes what it did. */
  async finish(): Promise<string> {
    const { seen, sizes } = this;
    await this.awaitMessages();
    for (const subscription of this.subscriptions) subscription.close();
    const runs = (await this.tenant.table('counters').get({ id: 0 }))?.['n'];
    if (runs !== sizes.timers) throw new Error(`the noisy tenant's ${sizes.timers} timers ran ${runs} times`);
    if (seen.received !== seen.published) {
      throw new Error(`the noisy tenant published ${seen.published} messages and received ${seen.received}`);
    }
    const due = `${sizes.timers + sizes.costlyTimers} timers, ${sizes.expiries} expiries`;
    const bulk = `${seen.applied} applied and ${seen.rejected} rejected bulk writes`;
    return `${due}, ${bulk}, ${sizes.subscriptions} subscriptions, ${this.functions.describe()}`;
  }
}

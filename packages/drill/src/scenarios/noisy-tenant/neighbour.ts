import { setTimeout as sleep } from 'node:timers/promises';
import type { Tenant } from '@kimberlite/client';
import type { Rig } from '../../rig/rig.ts';
import { repeat } from '../rigged.ts';

/** The longest delay of each kind, in milliseconds. */
export type Delays = Record<'write' | 'message' | 'timer' | 'lock', number>;

const pauseMs = 20;
/** How far ahead a timer or the end of a lease is set. */
const aheadMs = 100;
/** The lock's time to live. The SDK renews it after a third of this time, so it survives a delay of two seconds. */
const lockTtlMs = 3_000;
/** After this long, a message or change counts as lost. */
const waitMsMax = 60_000;

/** A tenant with little to do, which measures how late each of its operations is. It shares the nodes' wall clock. */
export class Neighbour {
  readonly delays: Delays = { write: 0, message: 0, timer: 0, lock: 0 };
  private readonly rig: Rig;
  private readonly tenant: Tenant;

  /** `tenant` must be empty. */
  constructor(rig: Rig, tenant: Tenant) {
    this.rig = rig;
    this.tenant = tenant;
  }

  /**
   * Starts measuring. Returns a function that stops, and resolves with whether a held lock was lost. That function
   * rejects if a message was lost.
   */
  async start(): Promise<() => Promise<boolean>> {
    const { tenant } = this;
    const schema = { columns: { id: 'int' }, primaryKey: ['id'] } as const;
    await tenant.createTable('notes', schema);
    const { position: from } = await tenant.createTable('leases', schema);
    const held = await tenant.lock('held', { ttlMs: lockTtlMs });
    const [news, alarms] = [tenant.subscribe<number>('news', { from }), tenant.subscribe<number>('alarms', { from })];
    const leases = tenant.table('leases').watch({ from });
    const nextNews = receiver('topic', news, ({ message }) => message);
    const nextAlarm = receiver('timer', alarms, ({ message }) => message);
    const nextChange = receiver('watch of leases', leases, ({ change }) => change);
    const stops = [
      this.measure('write', () => sinceCall(() => tenant.table('notes').upsert({ id: 1 }))),
      this.measure('message', (time) => sinceCall(() => tenant.publish('news', time).then(() => nextNews(time)))),
      this.measure('timer', async (time) => {
        const { dueAt } = await tenant.schedule('alarm', { afterMs: aheadMs }, (tx) => tx.publish('alarms', time));
        await nextAlarm(time);
        return Number(dueAt) / 1000;
      }),
      // Imitate a lock whose holder has crashed: a row that expires because it is never renewed.
      this.measure('lock', async (id) => {
        const { timestamp } = await tenant.table('leases').insert({ id }, { ttlMs: aheadMs });
        await nextChange('insert');
        await nextChange('expire');
        return timestamp / 1000 + aheadMs;
      }),
    ];
    return async () => {
      await Promise.all(stops.map((stop) => stop()));
      for (const stream of [news, alarms, leases]) stream.close();
      await held.release();
      return held.lost.aborted;
    };
  }

  /** Repeats an operation, which returns the time at which it would have ended on an ideal cluster. */
  private measure(kind: keyof Delays, operation: (time: number) => Promise<number>): () => Promise<number> {
    return repeat(this.rig, 3, async (time) => {
      const idealMs = await operation(time);
      this.delays[kind] = Math.max(this.delays[kind], Date.now() - idealMs);
      await sleep(pauseMs);
    });
  }
}

async function sinceCall(call: () => Promise<unknown>): Promise<number> {
  const beganMs = Date.now();
  await call();
  return beganMs;
}

/** Returns a function that waits for the stream's next item, which `read` must turn into the expected value. */
function receiver<Item>(
  name: string,
  stream: AsyncIterable<Item> & { close(): void },
  read: (item: Item) => unknown,
): (expected: unknown) => Promise<void> {
  const items = stream[Symbol.asyncIterator]();
  return async (expected) => {
    const timeout = setTimeout(() => stream.close(), waitMsMax);
    const next = await items.next().finally(() => clearTimeout(timeout));
    const received = next.done === true ? `nothing within ${waitMsMax} ms` : read(next.value);
    if (received !== expected)
      throw new Error(`the quiet tenant's ${name} delivered ${received}; expected ${expected}`);
  };
}

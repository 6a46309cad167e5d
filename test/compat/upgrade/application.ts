import type { Database, Lock, Table, Tenant, Watch } from '@kimberlite/client';
import { expect } from 'vitest';
import { until } from '../../support/wait.ts';
import type { Build } from '../release/build.ts';
import { BankUser } from './bank-user.ts';

const timeoutMs = 120_000;
const writers = 4;
const schema = { columns: { id: 'int' }, primaryKey: ['id'] } as const;

/**
 * A client that stays connected, uses each feature in a loop and checks every answer. Any unexpected error fails it.
 */
export class Application {
  /** The position of each acknowledged insert, by row id. */
  readonly acknowledged = new Map<number, number>();
  private readonly watched: [id: unknown, position: number][] = [];
  private readonly loops: { rounds: number; done: Promise<void> }[] = [];
  private readonly failures: unknown[] = [];
  private readonly db: Database;
  private readonly tenant: Tenant;
  private readonly rows: Table;
  private readonly watch: Watch;
  private readonly heldLock: Lock;
  private bank: BankUser | undefined;
  private nextId = 0;
  private lastToken = 0;
  private stopped = false;

  /** Uses the features of protocol `version`. */
  static async start(build: Build, endpoints: string[], tenantId: number, version: number): Promise<Application> {
    const db = await build.load('client/index').connect({ endpoints, timeoutMs, connectTimeoutMs: timeoutMs });
    await db.createTenant({ tenantId, name: 'application' });
    const tenant = db.tenant(tenantId);
    for (const table of ['rows', 'expiring', 'retried']) await tenant.createTable(table, schema);
    const application = new Application(db, tenant, await tenant.lock('held throughout', { ttlMs: 60_000 }));
    if (version >= 2) application.repeat(await application.jobRunner());
    if (version >= 3) {
      const bank = await BankUser.start(db, tenantId, version);
      application.bank = bank;
      application.repeat(() => bank.round());
    }
    if (version >= 4) application.repeat(await application.searcher());
    return application;
  }

  private constructor(db: Database, tenant: Tenant, heldLock: Lock) {
    this.db = db;
    this.tenant = tenant;
    this.heldLock = heldLock;
    this.rows = tenant.table('rows');
    this.watch = this.rows.watch({ from: heldLock.token });
    this.follow().catch((error: unknown) => this.failures.push(error));
    for (let i = 0; i < writers; i++) this.repeat(() => this.write());
    this.repeat(this.retrier());
    this.repeat(() => this.expire());
    this.repeat(() => this.cycleLock());
  }

  /** Waits for `rows` more inserts and for a complete new round of every loop. */
  async progress(rows: number): Promise<void> {
    const wanted = this.acknowledged.size + rows;
    const marks = this.loops.map((loop) => ({ loop, rounds: loop.rounds + 2 }));
    await this.waitUntil(
      'the application makes progress',
      () => this.acknowledged.size >= wanted && marks.every(({ loop, rounds }) => loop.rounds >= rounds),
    );
  }

  /** Stops the load. The table and the watch must each hold exactly the acknowledged inserts. */
  async stopAndCheck(): Promise<void> {
    this.stopped = true;
    await Promise.all(this.loops.map(({ done }) => done));
    await this.waitUntil('the watch catches up', () => this.watched.length >= this.acknowledged.size);
    const expected = [...this.acknowledged].sort(([a], [b]) => a - b);
    expect(this.watched).toEqual(expected);
    const stored: unknown[] = [];
    let cursor: string | undefined;
    do {
      const page = await this.rows.query({ select: ['id', '$version'], orderBy: ['id'], cursor });
      stored.push(...page.rows.map((row) => [row.id, row.$version]));
      cursor = page.cursor;
    } while (cursor !== undefined);
    expect(stored).toEqual(expected);
    expect(this.heldLock.lost.reason).toBeUndefined();
    expect(await this.tenant.table('_locks').get({ name: this.heldLock.name })).not.toBeNull();
    await this.heldLock.release();
    await this.bank?.check();
  }

  async close(): Promise<void> {
    this.stopped = true;
    this.watch.close();
    this.bank?.close();
    await this.db.close();
  }

  private async write(): Promise<void> {
    const id = this.nextId++;
    this.acknowledged.set(id, (await this.rows.insert({ id })).position);
    await expect(this.rows.insert({ id })).rejects.toMatchObject({ code: 'DuplicateKey', outcome: 'not-applied' });
    const rejected = this.tenant.transaction((tx) => void tx.table('rows').delete({ id }).insert({ id: 'text' }));
    await expect(rejected).rejects.toMatchObject({ code: 'TypeMismatch' });
    expect(await this.rows.get({ id })).toEqual({ id });
  }

  /** Repeats an accepted and a rejected command whose idempotency keys date from before the upgrade. */
  private retrier(): () => Promise<void> {
    const insert = (idempotencyKey: string) => this.tenant.table('retried').insert({ id: 1 }, { idempotencyKey });
    const first = insert('accepted');
    return async () => {
      expect({ ...(await first), isReplay: true }).toEqual(await insert('accepted'));
      await expect(insert('rejected')).rejects.toMatchObject({ code: 'DuplicateKey' });
    };
  }

  /** Each round adds jobs with generated ids, and a timer that finishes them and publishes the round's number. */
  private async jobRunner(): Promise<() => Promise<void>> {
    const { db, tenant } = this;
    const at = { tenantId: tenant.tenantId, table: 'jobs' };
    const columns = { id: { type: 'int', generated: 'id' }, done: { type: 'int', default: 0 } } as const;
    const { position } = await db.exec({ type: 'CreateTable', ...at, columns, primaryKey: ['id'] });
    const messages = tenant.subscribe('rounds', { from: position })[Symbol.asyncIterator]();
    let round = 0;
    return async () => {
      const ids = [1, 2, 3].map((id) => ({ id: 3 * round + id }));
      expect((await db.exec({ type: 'InsertMany', ...at, rows: [{}, {}, {}] })).result).toMatchObject({ rows: ids });
      const commands = [
        { type: 'UpdateWhere', table: 'jobs', where: {}, add: { done: 1 } },
        { type: 'Publish', topic: 'rounds', message: round },
      ] as const;
      await db.exec({ type: 'Schedule', tenantId: at.tenantId, timer: 'finish', afterMs: 50, commands });
      expect((await messages.next()).value).toMatchObject({ message: round++ });
      expect((await db.exec({ type: 'DeleteWhere', ...at, where: { done: 1 } })).result).toMatchObject({ count: 3 });
    };
  }

  /** Each round replaces a word in a text index, with a computed assignment. */
  private async searcher(): Promise<() => Promise<void>> {
    const at = { tenantId: this.tenant.tenantId, table: 'notes' };
    await this.db.exec({
      type: 'CreateTable',
      ...at,
      columns: { id: 'int', n: 'int', text: 'text' },
      primaryKey: ['id'],
    });
    await this.db.exec({ type: 'CreateIndex', ...at, index: 'words', search: ['text'] });
    await this.db.exec({ type: 'Insert', ...at, row: { id: 1, n: 0, text: '' } });
    const assign = { n: { add: ['n', 1] }, text: { concat: [{ value: 'round' }, 'n', { value: 'x' }] } } as const;
    const find = async (n: number) =>
      (await this.db.query({ ...at, search: { index: 'words', text: `round${n}x` } })).rows;
    let round = 0;
    return async () => {
      await this.db.exec({ type: 'UpdateWhere', ...at, where: {}, assign });
      expect([await find(round + 1), await find(round)]).toMatchObject([[], [{ n: ++round }]]);
    };
  }

  private async expire(): Promise<void> {
    const table = this.tenant.table('expiring');
    await table.insert({ id: 1 }, { ttlMs: 200 });
    await until('the row expires', async () => (await table.get({ id: 1 })) === null, timeoutMs);
  }

  private async cycleLock(): Promise<void> {
    await using lock = await this.tenant.lock('cycled', { timeoutMs });
    expect(lock.token).toBeGreaterThan(this.lastToken);
    this.lastToken = lock.token;
  }

  private async follow(): Promise<void> {
    for await (const { after, position } of this.watch) this.watched.push([after?.['id'], position]);
  }

  private repeat(round: () => Promise<void>): void {
    const loop = { rounds: 0, done: Promise.resolve() };
    const run = async (): Promise<void> => {
      for (; !this.stopped; loop.rounds++) await round();
    };
    loop.done = run().catch((error: unknown) => void this.failures.push(error));
    this.loops.push(loop);
  }

  private async waitUntil(what: string, condition: () => boolean): Promise<void> {
    await until(what, () => this.failures.length > 0 || condition(), timeoutMs);
    if (this.failures.length > 0) throw this.failures[0];
  }
}

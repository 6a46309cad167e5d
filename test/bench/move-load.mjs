// One tenant of move.mjs: its data, its calls, and the checks of their effects.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@kimberlite/drill';
import { patient } from './large-table.mjs';
import { range } from './servers.mjs';

const batchRows = 4000;
const owners = 1000;
const note = 'n'.repeat(40);
/** Calls that fall due within one tick start together. That wait counts in their latency. */
const tickMs = 5;
const timerEveryMs = 1000;
const retriedKeys = 200;
const randomBelow = (limit) => Math.floor(Math.random() * limit);

/** Keeps waits as plain numbers. With an object for each, the collections of this process would add to the waits. */
class Waits {
  #dueAts = [];
  #waitsMs = [];

  add(dueAt) {
    this.#dueAts.push(dueAt);
    this.#waitsMs.push(performance.now() - dueAt);
  }

  list() {
    return this.#dueAts.map((dueAt, i) => ({ dueAt, waitMs: this.#waitsMs[i] }));
  }
}

export class TenantLoad {
  /** After `stop`, the `dueAt` and `waitMs` of each call. */
  calls = [];
  /** The same for deposits, until a live query shows them. */
  shown = [];
  errors = [];
  #waits = { calls: new Waits(), shown: new Waits() };
  #started = 0;
  #inFlight = 0;
  #isRunning = true;
  #balances = new Map();
  #eventPositions = new Map();
  #live = [];
  #ticks = [];
  #firstDueAt = new Map();

  constructor(clients, { tenantId, rows, rate, live, timers }) {
    Object.assign(this, { tenantId, rows, rate, live, timers, db: clients[0], tenant: clients[0].tenant(tenantId) });
    this.handles = clients.map((client) => {
      const tenant = client.tenant(tenantId);
      return { accounts: tenant.table('accounts'), events: tenant.table('events'), api: tenant.functions() };
    });
  }

  async fill() {
    const { db, tenant, tenantId, rows } = this;
    const create = (name, columns) => tenant.createTable(name, { columns, primaryKey: ['id'] });
    await db.createTenant({ tenantId, name: `tenant ${tenantId}` });
    await create('accounts', { id: 'int', owner: 'int', balance: 'int', note: 'text' });
    await create('events', { id: { type: 'int', generated: 'id' }, call: 'int' });
    await create('ticks', { id: 'int', count: 'int' });
    await db.exec({ type: 'CreateIndex', tenantId, table: 'accounts', index: 'by_owner', columns: ['owner'] });
    let next = 0;
    const lane = async () => {
      while (next < rows) {
        const ids = range(Math.min(batchRows, rows - next)).map(() => next++);
        const batch = ids.map((id) => ({ id, owner: id % owners, balance: 0, note }));
        await tenant.table('accounts').insertMany(batch, patient);
      }
    };
    await Promise.all([lane(), lane()]);
  }

  async start() {
    const { tenant, timers } = this;
    this.#live = range(this.live).map((id) => this.#follow(id));
    const isReady = ({ query }) => query.getSnapshot().status === 'ready';
    await waitFor('the live queries', async () => this.#live.every(isReady) || undefined);
    this.#countTicks().catch((error) => this.errors.push(error));
    const schedule = (id) => {
      const at = new Date(Date.now() + timerEveryMs * (1 + id / timers));
      this.#firstDueAt.set(id, at.getTime());
      return tenant.schedule(String(id), { at, everyMs: timerEveryMs }, 'tick', { id });
    };
    await Promise.all(range(timers).map(schedule));
    void this.#offer();
  }

  async stop() {
    this.#isRunning = false;
    await waitFor('the last calls', async () => this.#inFlight === 0 || undefined, patient);
    this.calls = this.#waits.calls.list();
    this.shown = this.#waits.shown.list();
  }

  /** Throws unless each acknowledged call and each timer's run took effect once, and every live query is current. */
  async verify() {
    const isCurrent = ({ balance }, id) => balance === (this.#balances.get(id) ?? 0);
    await waitFor('current live queries', async () => this.#live.every(isCurrent) || undefined);
    await this.#verifyAccounts();
    await this.#verifyEvents();
    return this.#verifyTimers();
  }

  #follow(id) {
    const query = this.handles[id % this.handles.length].accounts.live({ where: { id } });
    const live = { query, balance: 0, dueAts: [] };
    query.subscribe(() => {
      const { status, rows, error } = query.getSnapshot();
      if (status === 'failed') this.errors.push(error);
      if (status !== 'ready') return;
      if (!(rows[0]?.balance >= live.balance)) return this.errors.push(new Error(`live query ${id} went back`));
      for (const dueAt of live.dueAts.splice(0, rows[0].balance - live.balance)) this.#waits.shown.add(dueAt);
      live.balance = rows[0].balance;
    });
    return live;
  }

  async #countTicks() {
    for await (const { message } of this.tenant.subscribe('ticks')) {
      const { id, count } = message;
      assert.equal(count, (this.#ticks[id] ?? 0) + 1, `timer ${id} published ${count} after ${this.#ticks[id]}`);
      this.#ticks[id] = count;
    }
  }

  async #offer() {
    let dueAt = performance.now();
    while (this.#isRunning) {
      for (const now = performance.now(); dueAt <= now; dueAt += 1000 / this.rate) void this.#record(dueAt);
      await sleep(tickMs);
    }
  }

  async #record(dueAt) {
    this.#inFlight += 1;
    await this.#call(++this.#started, dueAt).catch((error) => this.errors.push(error));
    this.#inFlight -= 1;
    this.#waits.calls.add(dueAt);
  }

  /** Half of the calls read, a quarter insert with a key, and a quarter call a mutation. */
  async #call(number, dueAt) {
    const { accounts, events, api } = this.handles[randomBelow(this.handles.length)];
    const id = randomBelow(Math.random() < 0.5 ? this.live : this.rows);
    if (number % 2 === 0) {
      const acknowledged = this.#balances.get(id) ?? 0;
      assert((await accounts.get({ id })).balance >= acknowledged, 'a read missed an acknowledged deposit');
    } else if (number % 4 === 1) {
      this.#eventPositions.set(number, await insertEvent(events, number));
    } else {
      this.#live[id]?.dueAts.push(dueAt);
      await api.deposit({ id });
      this.#balances.set(id, (this.#balances.get(id) ?? 0) + 1);
    }
  }

  async #verifyAccounts() {
    const [{ accounts }] = this.handles;
    const count = async (where) => (await accounts.query({ where, aggregates: { n: 'count' } }, patient)).rows[0].n;
    assert.equal(await count({ note }), this.rows, 'rows are missing');
    assert.equal(await count({ owner: 0 }), Math.ceil(this.rows / owners), 'the index is wrong');
    const found = new Map();
    for await (const { id, balance } of accounts.scan({ where: { balance: { gt: 0 } } })) found.set(id, balance);
    assert.deepEqual(found, this.#balances);
  }

  async #verifyEvents() {
    const [{ events }] = this.handles;
    const step = Math.ceil(this.#eventPositions.size / retriedKeys);
    const retry = async ([call, position]) => assert.equal(await insertEvent(events, call), position, 'a key is lost');
    await Promise.all([...this.#eventPositions].filter((_, i) => i % step === 0).map(retry));
    const found = [];
    for await (const { call, $version } of events.scan({ select: ['call', '$version'] })) found.push([call, $version]);
    assert.equal(found.length, this.#eventPositions.size, 'an insert was lost or repeated');
    assert.deepEqual(new Map(found), this.#eventPositions);
  }

  /** Each due time so far must be one run, or count as missed because a late run covered it. */
  async #verifyTimers() {
    const { rows, position } = await this.tenant.table('$timers').query({ limit: 10_000 });
    const ticks = await this.tenant.table('ticks').query({ at: position, limit: 10_000 });
    assert.equal(rows.length, this.timers, 'timers are missing');
    const totals = { runs: 0, missed: 0 };
    for (const { timer, dueAt, runs: tries, failures, missed } of rows) {
      const runs = tries - failures;
      const id = Number(timer);
      assert.equal(ticks.rows[id].count, runs, `the effects of timer ${id} differ from its runs`);
      assert.equal(runs + missed, (Number(dueAt) / 1000 - this.#firstDueAt.get(id)) / timerEveryMs);
      await waitFor(`another message of timer ${id}`, async () => this.#ticks[id] > runs || undefined);
      totals.runs += runs;
      totals.missed += missed;
    }
    return totals;
  }
}

async function insertEvent(events, call) {
  return (await events.insert({ call }, { idempotencyKey: `call-${call}` })).position;
}

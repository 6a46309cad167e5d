// The clients of soak.mjs. A failed call or a wrong result ends the process.
import assert from 'node:assert/strict';
import { randomInt, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { createFilledTable, patient } from './large-table.mjs';
import { range } from './servers.mjs';

const text = 'v'.repeat(2000);
const valuesOf = () => ({ text, token: randomUUID() });
const accounts = 1000;
const queueLength = 1000;
/** Each kind of call is made in one burst per period. */
const periodMs = 250;

/** Tenant 1: random updates, each of which must then be found through the index. */
async function documents(db, bytes) {
  const rows = Math.ceil(bytes / text.length);
  const table = await createFilledTable(db, rows, valuesOf);
  const lanes = 20;
  const tokens = new Map();
  async function rewrite(lane) {
    const id = lanes * randomInt(Math.floor(rows / lanes)) + lane;
    const { token } = await table.get({ id }, patient);
    assert.equal(token, tokens.get(id) ?? token);
    const values = valuesOf();
    await table.update({ id }, values, patient);
    tokens.set(id, values.token);
    assert.deepEqual((await table.query({ where: { token: values.token }, select: ['id'] }, patient)).rows, [{ id }]);
  }
  return { calls: 3 * lanes, burst: () => Promise.all(range(lanes).map(rewrite)) };
}

/** Tenant 2: transfers that keep their total, and a watched queue whose rows are deleted or expire. */
async function bank(db) {
  await db.createTenant({ tenantId: 2, name: 'bank' });
  const tenant = db.tenant(2);
  await tenant.createTable('accounts', { columns: { id: 'int', balance: 'int' }, primaryKey: ['id'] });
  await tenant.createTable('queue', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  await tenant.table('accounts').insertMany(range(accounts).map((id) => ({ id, balance: 0 })));
  const queue = tenant.table('queue');
  const changes = queue.watch({ from: (await queue.query({ limit: 1 })).position })[Symbol.asyncIterator]();
  const lanes = 20;
  let sent = 0;
  function transfer() {
    const id = sent++;
    return tenant.transaction((tx) => {
      for (const balance of [-1, 1]) tx.table('accounts').increment({ id: randomInt(accounts) }, { balance });
      tx.table('queue').insert({ id, text }, id % 2 === 1 ? { ttlMs: 10_000 } : {});
      if (id % 2 === 0 && id >= queueLength) tx.table('queue').delete({ id: id - queueLength });
    }, patient);
  }
  async function burst() {
    const expected = new Set(range(lanes).map((i) => sent + i));
    await Promise.all(range(lanes).map(transfer));
    while (expected.size > 0) {
      const { after } = (await changes.next()).value;
      if (after) assert.ok(expected.delete(after.id));
    }
    const { rows } = await tenant.table('accounts').query({ aggregates: { total: { sum: 'balance' } } }, patient);
    assert.equal(Number(rows[0].total), 0);
  }
  return { calls: lanes + 1, burst };
}

export async function startMixedLoad(db, bytes) {
  const loads = [await documents(db, bytes), await bank(db)];
  // The default history grows for an hour.
  await db.exec({ type: 'SetRetention', tenantId: 1, retainBytes: 2 ** 24 });
  const figures = { calls: 0, slowestBurstMs: 0 };
  let isRunning = true;
  const running = loads.map(async ({ calls, burst }) => {
    while (isRunning) {
      const beganMs = performance.now();
      await burst();
      figures.calls += calls;
      figures.slowestBurstMs = Math.max(figures.slowestBurstMs, Math.round(performance.now() - beganMs));
      await sleep(periodMs - (performance.now() % periodMs));
    }
  });
  return {
    async stop() {
      isRunning = false;
      await Promise.all(running);
      await db.close();
      return figures;
    },
  };
}

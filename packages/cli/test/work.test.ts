import { expect, onTestFinished, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { action, defineFunctions, mutation, reject, z } from '../../functions/src/index.ts';
import { startDatabase } from '../../testing/src/index.ts';
import { run } from './harness.ts';

const hourMs = 3_600_000;

async function shop(directory: string) {
  const app = { isBroken: false, charges: [] };
  const functions = defineFunctions({
    renew: mutation(z.string(), ({ tx }, card) => {
      if (app.isBroken) throw new Error('a bad release');
      tx.start('charge', card);
    }),
    refuse: mutation(z.any(), () => reject('No')),
    renewLater: mutation(z.array(z.string()), ({ tx }, cards) => {
      for (const card of cards) tx.start('mail', card, { afterMs: hourMs });
    }),
    mail: action(z.string(), (_, card) => void app.charges.push(card), { concurrency: 1 }),
    later: mutation(z.string(), ({ tx }, card) => void tx.schedule(card, { afterMs: hourMs }, 'renew', card)),
    charge: action(z.string(), async ({ runId, call }, card) => {
      app.charges.push(`${card} ${runId}`);
      if (card === 'first') await call('renew', 'second', { idempotencyKey: runId });
    }),
  });
  const db = await startDatabase({ functions });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 7, name: 'shop' });
  async function cli(line: string, exitCode = 0): Promise<string> {
    const { code, out, err } = await run([...line.split(' '), '--endpoints', db.endpoint], { directory });
    expect(code, err).toBe(exitCode);
    return out + err;
  }
  const cards = () => app.charges.map((charge) => charge.split(' ')[0]).sort();
  return Object.assign(app, { db, cli, cards, tenant: db.tenant(7) });
}

function twoShops() {
  const directory = directoryForTest();
  return Promise.all([shop(directory), shop(directory)]);
}

test('failed timers are reported, exported, and retried under the same ids or discarded', async () => {
  const [from, to] = await twoShops();
  from.isBroken = true;
  for (const card of ['first', 'lost']) await from.tenant.schedule(card, { afterMs: 1 }, 'renew', card);
  await from.tenant.schedule('daily', { afterMs: 1, everyMs: 24 * hourMs }, 'renew', 'daily');
  await from.tenant.schedule('chain', { afterMs: 1 }, 'later', 'chained');
  await from.db.advanceTime(10);
  from.isBroken = false;
  await from.cli('export --tenant 7 --out t.jsonl');
  await to.cli('import t.jsonl');
  for (const { cli, db, tenant, cards } of [from, to]) {
    expect(await cli('status')).toContain('(timers-failed): 3 timers have failed');
    expect(await cli('work discard lost')).toContain('Discarded 1 timer');
    expect(await tenant.retryTimer('daily')).toMatchObject({ retried: true });
    expect(await cli('work retry --all')).toContain('Retried 1 timer');
    await db.advanceTime(25 * hourMs);
    expect(cards()).toEqual(['chained', 'daily', 'daily', 'first', 'second']);
    expect(await cli('status')).not.toContain('timers-failed');
  }
  expect(to.charges.sort()).toEqual(from.charges.sort());
});

test('an export carries no rejection as a failure, and keeps the order of started actions', async () => {
  const [from, to] = await twoShops();
  const cards = [...'abcdefghijkl'];
  await from.tenant.schedule('once', { afterMs: 1 }, 'refuse');
  await from.tenant.schedule('daily', { afterMs: 1, everyMs: 24 * hourMs }, 'refuse');
  await from.tenant.schedule('all', { afterMs: 1 }, 'renewLater', cards);
  await from.db.advanceTime(10);
  await from.cli('export --tenant 7 --out t.jsonl');
  await to.cli('import t.jsonl');
  expect((await to.tenant.table('$timers').query()).rows).toMatchObject([{ timer: 'daily', failures: 0 }]);
  for (const { cli, db, charges } of [from, to]) {
    expect(await cli('status')).not.toContain('timers-failed');
    await db.advanceTime(2 * hourMs);
    expect(charges).toEqual(cards);
  }
});

test('cancelling held work spares schedules, later due times and new work', async () => {
  const [from, to] = await twoShops();
  const start = (card) => ({ type: 'StartAction', tenantId: 7, name: 'charge', input: `"${card}"` });
  await from.cli('work hold');
  await Promise.all(
    Array.from({ length: 600 }, (_, i) => from.tenant.schedule(`t${i}`, { afterMs: 0 }, 'renew', 'old')),
  );
  await from.db.exec(start('old'));
  await from.tenant.schedule('daily', { afterMs: 0, everyMs: 24 * hourMs }, 'renew', 'daily');
  await from.tenant.schedule('later', { afterMs: hourMs }, 'renew', 'later');
  const call = { name: 'renew', input: '"cron"', cron: `0 ${(new Date().getUTCHours() + 12) % 24} * * *` };
  await from.db.exec({ type: 'Schedule', tenantId: 7, timer: 'cron', at: '2020-01-01T00:00Z', call });
  await from.cli('export --tenant 7 --out t.jsonl');

  await to.cli('import t.jsonl --hold');
  await to.db.exec(start('new'));
  await to.db.advanceTime(1_000);
  expect(await to.cli('status')).toContain('(work-held)');
  expect(JSON.parse(await to.cli('work list --json')).tenants).toMatchObject([
    { held: true, dueTimers: 602, dueActions: 2 },
  ]);
  expect(await to.cli('work cancel --due-by 2019-01-01T00:00Z')).toContain('0 timers and 0 actions');
  expect(await to.cli('work cancel')).toContain('602 timers and 1 action');
  expect(to.charges).toEqual([]);
  await to.cli('work release');
  await to.db.advanceTime(25 * hourMs);
  expect(to.cards()).toEqual(['cron', 'daily', 'later', 'new']);
  expect(await to.cli('work cancel', 1)).toContain('No work is held');
  for (const line of ['work discard', 'work retry a --all', 'work cancel --due-by today']) await to.cli(line, 2);
});

test("a frozen tenant does not keep the other tenants' work from being cancelled", async () => {
  const { db, cli } = await shop(directoryForTest());
  for (let tenantId = 8; tenantId <= 30; tenantId++) await db.createTenant({ tenantId, name: `shop${tenantId}` });
  for (const tenantId of [7, 30]) await db.tenant(tenantId).schedule('a', { afterMs: hourMs }, 'renew', 'old');
  await cli('work hold');
  await db.exec({ type: 'FreezeTenant', tenantId: 7, frozen: true });
  const output = await cli(`work cancel --due-by ${new Date(Date.now() + 2 * hourMs).toISOString()}`, 1);
  expect((await db.tenant(30).table('$timers').query()).rows).toEqual([]);
  expect(output).toContain('tenant 7 is frozen');
});

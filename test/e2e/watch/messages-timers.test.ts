import { type Database, defineTable, type Message, type Subscription } from '@kimberlite/client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { cli, startCli } from '../../support/cli.ts';
import { startCluster, type TestCluster } from '../../support/cluster.ts';

// Messages and timers through the SDK and the CLI, on real processes.

vi.setConfig({ testTimeout: 180_000 });

const lots = defineTable('lots', { columns: { id: 'int', closes: 'int', at: 'timestamp?' }, primaryKey: ['id'] });
let cluster: TestCluster;
let db: Database;

beforeAll(async () => {
  cluster = await startCluster({ settings: { logLevel: 'warn' } });
  db = await cluster.connect({ timeoutMs: 90_000 });
  await db.createTenant({ tenantId: 1, name: 'auction' });
  await db.tenant(1).migrate(lots);
  // Rejected until protocol version 2 is in force.
  await vi.waitFor(() => db.tenant(1).cancel('none'), { timeout: 60_000 });
}, 240_000);
afterAll(() => cluster?.destroy());

async function take(messages: Subscription, count: number): Promise<Message[]> {
  const taken: Message[] = [];
  for await (const message of messages) if (taken.push(message) === count) break;
  return taken;
}

test('messages and a timer arrive once, through the loss of each node and a full restart', async () => {
  const tenant = db.tenant(1);
  const [bids, direct] = [take(tenant.subscribe('bids'), 5), take(tenant.inbox('ada'), 2)];
  const at = new Date(Date.now() + 86_400_000);
  await tenant.table(lots).insert({ id: 1, closes: 0 });
  await tenant.send('bob', 'not for ada');
  const { position, timestamp } = await tenant.publish('bids', { bid: 0 });
  for (const replica of [0, 1, 2]) {
    await cluster.signal(replica, 'SIGKILL');
    cluster.start(replica);
    await tenant.publish('bids', { bid: replica + 1 });
  }
  const { results } = await tenant.transaction((tx) => {
    tx.send('ada', 'outbid').schedule('close', { afterMs: 500 }, (later) => {
      later.table(lots).increment({ id: 1 }, { closes: 1 });
      later.table('lots').update({ id: 1 }, { at });
      later.publish('bids', 'closed').send('ada', 'won');
    });
  });
  await Promise.all([0, 1, 2].map((replica) => cluster.signal(replica, 'SIGKILL')));
  cluster.startAll();
  const received = await bids;
  expect(received.map(({ message }) => message)).toEqual([{ bid: 0 }, { bid: 1 }, { bid: 2 }, { bid: 3 }, 'closed']);
  expect(received[0]).toEqual({ message: { bid: 0 }, position, timestamp });
  expect(received[4]?.timestamp).toBeGreaterThanOrEqual((results[1] as { dueAt: number }).dueAt);
  expect((await direct).map(({ message }) => message)).toEqual(['outbid', 'won']);
  expect(await tenant.table(lots).get({ id: 1 })).toMatchObject({ closes: 1, at });
  expect(await tenant.table('$timers').get({ timer: 'close' })).toMatchObject({ state: 'done', runs: 1 });
  expect(await tenant.schedule('far', { at }, (tx) => tx.publish('bids', 1))).toMatchObject({
    dueAt: at.getTime() * 1000,
  });
  expect(await tenant.cancel('far')).toMatchObject({ cancelled: true });
});

test('a subscriber behind the retained history gets Resync', async () => {
  await db.createTenant({ tenantId: 2, name: 'short' });
  await db.exec({ type: 'SetRetention', tenantId: 2, retainBytes: 0 });
  const { position: from } = await db.tenant(2).publish('a', 0);
  for (let i = 0; i < 3; i++) await db.tenant(2).publish('a', 'x'.repeat(100_000));
  await expect(take(db.tenant(2).subscribe('a', { from }), 4)).rejects.toMatchObject({ code: 'Resync' });
});

test('mistakes are refused before anything is sent', async () => {
  const tenant = db.tenant(1);
  await expect(tenant.schedule('a', { afterMs: 1 }, async (tx) => tx.cancel('b'))).rejects.toThrow('must not be async');
  await expect(tenant.schedule('a', { after: 1 } as never, (tx) => tx.cancel('b'))).rejects.toThrow(
    'after: unknown field',
  );
  await expect(take(tenant.subscribe(undefined as never), 1)).rejects.toThrow('topic: must be a string');
});

test('the CLI publishes, sends, schedules, cancels and subscribes', async () => {
  const endpoints = ['--endpoints', cluster.endpoints.join()];
  const run = (...args: string[]) => cli([...args, ...endpoints]);
  const topic = startCli(['subscribe', 'cli', '--from', '0', ...endpoints]);
  const inbox = startCli(['subscribe', 'cli', '--inbox', '--from', '0', '--json', ...endpoints]);
  await run('publish', 'cli', '"\\u009b2J"');
  await run('send', 'cli', '"hello"');
  await run(
    'schedule',
    'cli',
    '--after-ms',
    '0',
    '--every-ms',
    '3600000',
    '{"type":"Publish","topic":"cli","message":"tick"}',
  );
  await Promise.all([topic.prints('"tick"'), inbox.prints('"message":"hello"')]);
  expect(topic.out).toContain('2J"');
  expect(topic.out).not.toContain('\u009b');
  expect(JSON.parse((await run('cancel', 'cli', '--json')).out)).toMatchObject({ result: { cancelled: true } });
});

import type { NodeEvents } from '@kimberlite/wire';
import { expect, onTestFinished, test } from 'vitest';
import { EventRing, eventsPerKindMax } from '../../../packages/node/src/monitoring/overview/event-ring.ts';
import { SecureCluster } from '../../support/secure-cluster.ts';

test('frequent events of one kind displace only their own kind', () => {
  const ring = new EventRing();
  ring.add({ kind: 'view', level: 'info', message: 'view' }, 0);
  for (let op = 1; op <= 2 * eventsPerKindMax; op++)
    ring.add({ kind: 'checkpoint', level: 'info', message: `${op}` }, op);
  const messages = ring.after(0).map(({ message }) => message);
  expect(messages).toHaveLength(1 + eventsPerKindMax);
  expect(messages.slice(0, 2)).toEqual(['view', `${eventsPerKindMax + 1}`]);
  expect(ring.after(2 * eventsPerKindMax).map(({ message }) => message)).toEqual([`${2 * eventsPerKindMax}`]);
});

test('/events reports a failover and a checkpoint, to a token for all tenants only', async () => {
  const cluster = await SecureCluster.start(3);
  onTestFinished(() => cluster.close());
  const db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'confidential' });
  const { replicas } = await cluster.status();
  const primary = replicas.findIndex(({ role }) => role === 'primary');
  const backup = (primary + 1) % 3;
  const get = (token?: string) => cluster.http('GET', '/events', token, backup);
  const token = await cluster.token({ role: 'read' });
  const messages = async () => (JSON.parse((await get(token)).body) as NodeEvents).events.map(({ message }) => message);
  const before = (await messages()).length;

  await cluster.nodes[primary].stop();
  await db.exec({ type: 'Checkpoint' });
  await expect
    .poll(async () => (await messages()).slice(before), { timeout: 30_000 })
    .toEqual(
      expect.arrayContaining([
        `Lost the connection to replica ${primary}`,
        expect.stringMatching(new RegExp(`^Replica [^${primary}] is primary in view \\d+$`)),
        expect.stringMatching(/^Checkpoint at op \d+$/),
      ]),
    );
  expect((await get(token)).body).not.toMatch(/confidential|eyJ/);
  expect((await get()).status).toBe(401);
  expect((await get(await cluster.token({ tenantId: 1 }))).status).toBe(403);
});

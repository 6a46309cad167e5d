import { type ClusterId, type ReplicaId, type View, viewsPerEpoch } from '@kimberlite/base';
import type { ServerMessage } from '@kimberlite/wire';
import { expect, it, vi } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { connect } from '../src/index.ts';
import { OneNodeServer } from './one-node-server.ts';
import { Bench, statusOf } from './scripted-server.ts';

const welcome = (name: string, replica: number, members: readonly string[] = []): ServerMessage => ({
  type: 'welcome',
  protocolVersion: 1,
  cluster: name.repeat(32) as ClusterId,
  replica: replica as ReplicaId,
  view: 0 as View,
  primary: 0 as ReplicaId,
  members: members.map((endpoint, r) => ({ replica: r as ReplicaId, endpoint, adminUrl: null })),
});

it('a late welcome from a node of another cluster is rejected', () => {
  const bench = new Bench();
  bench.flush();
  // The first welcome is late, so the next node is dialled. Both hellos were sent before a cluster was known.
  const late = bench.link('ws://0');
  bench.input({ type: 'connected', connection: late });
  bench.tick(1_100);
  const second = bench.link('ws://1');
  bench.input({ type: 'connected', connection: second });
  bench.deliver(second, [welcome('a', 1)]);
  bench.tick(20);
  bench.deliver(late, [welcome('b', 0)]);
  bench.tick(50);
  bench.ask();
  bench.flush();
  expect(bench.session.look()).toMatchObject({ cluster: 'a'.repeat(32) });
  expect(bench.queries.map((query) => query.connection)).not.toContain(late);
});

it('a client that was given only TLS endpoints dials no plain ones', () => {
  const bench = new Bench({}, ['wss://0']);
  bench.flush();
  const connection = bench.link('wss://0');
  bench.input({ type: 'connected', connection });
  bench.deliver(connection, [welcome('c', 0, ['ws://0:7001', 'ws://1:7001', 'wss://2:7001'])]);
  bench.tick(20);
  bench.cut('wss://0');
  bench.command('secret');
  bench.flush();
  bench.tick(500);
  expect(bench.dials).toContain('wss://2:7001');
  expect(bench.dials.filter((endpoint) => !endpoint.startsWith('wss:'))).toEqual([]);
});

it('a client finds nodes that have moved many times while it was connected', () => {
  const bench = new Bench();
  const connection = bench.open();
  const at = (round: number): string[] => [0, 1, 2].map((replica) => `ws://10.${round}.0.${replica}`);
  const rounds = 30;
  for (let round = 1; round <= rounds; round++) bench.deliver(connection, [statusOf(round, at(round))]);
  bench.cut('ws://0');
  bench.command('x');
  bench.flush();
  for (let i = 0; i < 100; i++) {
    bench.tick(100);
    for (const { endpoint } of [...bench.links.values()]) if (!at(rounds).includes(endpoint)) bench.cut(endpoint);
  }
  expect(bench.dials).toEqual(expect.arrayContaining([expect.stringMatching(`^ws://10\\.${rounds}\\.`)]));
});

it('an idle client learns the endpoints of members that its only node meets later', () => {
  const bench = new Bench({}, ['ws://0', null, null]);
  bench.flush();
  bench.welcome('ws://0');
  const answer = (members: readonly (string | null)[]): void => {
    for (const asked of bench.asked.splice(0)) bench.deliver(asked, [statusOf(0, members)]);
  };
  answer(['ws://0', null, null]);
  // Like the driver, tick only when the session asks for it.
  for (let ms = bench.session.tickInMs(), passed = 0; ms !== null && passed < 60_000; ms = bench.session.tickInMs()) {
    passed += ms;
    bench.now += ms;
    bench.input({ type: 'tick' });
    answer(['ws://0', 'ws://1', 'ws://2']);
  }
  expect(bench.session.look().endpoints).toEqual(['ws://0', 'ws://1', 'ws://2']);
  expect(bench.session.tickInMs()).toBeNull();
});

// An idle watch session has no connection, so it misses membership changes.
it('a watch starts on a node that has replaced all members since the previous watch', async () => {
  const [before, now] = [await OneNodeServer.start(await freePort()), await OneNodeServer.start(await freePort())];
  const db = await connect({ endpoints: [before.endpoint] });
  await db.createTenant({ tenantId: 1, name: 'one' });
  const first = db.tenant(1).watch();
  await vi.waitFor(() => expect(before.watchedFrom).toHaveLength(1), 30_000);
  first.close();

  const replica = 1 as ReplicaId;
  Object.assign(now, { replica, state: before.state, op: before.op });
  before.other = { replica, endpoint: now.endpoint, adminUrl: null };
  before.deliver({ type: 'view', view: (viewsPerEpoch + 1) as View, primary: replica });
  await vi.waitFor(() => expect(now.connections).toBe(1), 5_000);
  await before.stop();
  db.tenant(1).watch();
  await vi.waitFor(() => expect(now.watchedFrom).toHaveLength(1), 5_000);
  await db.close();
  await now.stop();
});

import { type ClusterId, type ReplicaId, type View, viewsPerEpoch } from '@kimberlite/base';
import { expect, it } from 'vitest';
import { Bench, statusOf } from './scripted-server.ts';

// A replica's id moves to another host, at another address.

const viewOf = (epoch: number, number: number): View => (epoch * viewsPerEpoch + number) as View;
const gone = 'ws://1';

it('finds a moved replica when it becomes the primary', () => {
  const bench = new Bench({ callTimeoutMs: 60_000 });
  const connection = bench.open();
  const now = ['ws://0', 'ws://9', 'ws://2'];
  const view = viewOf(3, 2);
  const primary = 1 as ReplicaId;
  bench.deliver(connection, [{ type: 'view', view: viewOf(3, 1), primary: 0 as ReplicaId }]);
  bench.tick(500);
  bench.deliver(connection, [statusOf(3, now)]);
  bench.deliver(connection, [{ type: 'view', view, primary }]);
  const call = bench.command('a');
  bench.flush();
  const members = now.map((endpoint, replica) => ({ replica: replica as ReplicaId, endpoint, adminUrl: null }));
  const cluster = 'c'.repeat(32) as ClusterId;
  for (let i = 0; i < 3_000 && bench.fate(call) === undefined; i++) {
    bench.tick(10);
    for (const [number, link] of [...bench.links]) {
      if (link.open) continue;
      if (link.endpoint === gone) {
        bench.cut(gone);
        continue;
      }
      link.open = true;
      bench.input({ type: 'connected', connection: number });
      const replica = now.indexOf(link.endpoint) as ReplicaId;
      bench.deliver(number, [{ type: 'welcome', protocolVersion: 1, cluster, replica, view, primary, members }]);
    }
    for (const request of bench.requests.splice(0)) bench.accept(request);
  }
  expect(bench.fate(call)).toBe('ok');
});

it('finds a moved replica when no other node is reachable', () => {
  const bench = new Bench({}, ['ws://0']);
  const connection = bench.open();
  const deliverView = (epoch: number): void =>
    bench.deliver(connection, [{ type: 'view', view: viewOf(epoch, 1), primary: 0 as ReplicaId }]);
  deliverView(1);
  bench.deliver(connection, [statusOf(1, ['ws://0', gone])]);
  bench.tick(5_000);
  deliverView(3);
  bench.deliver(connection, [statusOf(3, ['ws://0', 'ws://new'])]);
  bench.cut('ws://0');
  bench.command('a');
  for (let i = 0; i < 300; i++) {
    for (const link of [...bench.links.values()]) if (link.endpoint !== 'ws://new') bench.cut(link.endpoint);
    bench.tick(100);
  }
  expect(bench.dials).toContain('ws://new');
});

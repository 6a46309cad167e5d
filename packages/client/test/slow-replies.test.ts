import { randomFloat, seedRandom } from '@kimberlite/base';
import { expect, it } from 'vitest';
import { tickMs, waitTickMs } from '../src/session/limits.ts';
import { DistantCluster } from './distant-cluster.ts';
import { Bench, statusOf } from './scripted-server.ts';

/** Waits for the reply to one call, and returns whether the client asked for a status or dialled meanwhile. */
function probesWithin(bench: Bench, waitMs: number): boolean {
  const before = bench.asked.length + bench.dials.length;
  bench.command('a');
  bench.flush();
  const request = bench.take();
  bench.tick(waitMs);
  const hasProbed = bench.asked.length + bench.dials.length > before;
  bench.accept(request);
  bench.deliverStatus(request.connection);
  return hasProbed;
}

function afterReplies(count: number, eachMs: number): Bench {
  const bench = new Bench();
  bench.open();
  for (let i = 0; i < count; i++) probesWithin(bench, eachMs);
  return bench;
}

it('a client of a busy cluster stops probing at the usual delay, but still notices silence', () => {
  const bench = afterReplies(12, 350);
  expect(probesWithin(bench, 350)).toBe(false);
  expect(probesWithin(bench, 1100)).toBe(true);
});

it('one slow reply does not delay the detection of silence', () => {
  const bench = afterReplies(1, 1000);
  bench.dials = [];
  probesWithin(bench, 320);
  expect(bench.dials).toHaveLength(1);
});

it.each([
  [3_000, 300, false],
  [3_000, 500, true],
  [21_000, 350, true],
])('slow replies fade: after a pause of %i ms, a probe within %i ms is %s', (pauseMs, waitMs, probes) => {
  const bench = afterReplies(12, 350);
  bench.tick(pauseMs);
  expect(probesWithin(bench, waitMs)).toBe(probes);
});

it('a session that only awaits replies ticks less often, unless a deadline is near', () => {
  const bench = afterReplies(0, 0);
  bench.command('a', 500);
  bench.flush();
  expect(bench.session.tickInMs()).toBe(waitTickMs);
  bench.command('b', 30);
  bench.flush();
  expect(bench.session.tickInMs()).toBe(tickMs);
});

it('a session ticks less often while replies are slow', () => {
  const bench = afterReplies(12, 350);
  bench.command('a');
  bench.flush();
  expect(bench.session.tickInMs()).toBe(3 * waitTickMs);
});

/** A client that writes now and then to a primary that has become slow. Returns the dials of each write. */
function withSlowPrimary() {
  const cluster = new DistantCluster([1, 1, 1]);
  const client = cluster.connect();
  client.write();
  cluster.roundTripsMs[0] = 900;
  const write = () => {
    cluster.run(5_000);
    const before = cluster.dials.length;
    client.write();
    return cluster.dials.length - before;
  };
  return { cluster, write };
}

it('an occasional caller stops dialling other nodes while its primary is only slow', () => {
  const { write } = withSlowPrimary();
  const dials = Array.from({ length: 6 }, write);
  expect(dials[0]).toBeGreaterThan(0);
  expect(dials.slice(2)).toEqual([0, 0, 0, 0]);
});

it.each([
  [0, 2_100],
  [70_000, 400],
])('%i ms after false alarms, it leaves a primary that hangs within %i ms', (calmMs, limitMs) => {
  const { cluster, write } = withSlowPrimary();
  for (let i = 0; i < 3; i++) write();
  cluster.run(calmMs);
  cluster.set(0, 'frozen');
  cluster.view = 1;
  const beganMs = cluster.nowMs + 5_000;
  write();
  expect(cluster.applied[1]).toBe(2);
  expect(cluster.nowMs - beganMs).toBeLessThan(limitMs);
});

it('the watchers of a busy local cluster rarely take its delays for distance', () => {
  const clients = Array.from({ length: 40 }, (_, seed) => {
    const cluster = new DistantCluster([1, 1, 1], seed);
    const random = seedRandom(seed);
    cluster.noiseMs = () => 200 * randomFloat(random);
    cluster.watch();
    cluster.run(60_000);
    return cluster;
  });
  const further = (count) => clients.reduce((sum, cluster) => sum + count(cluster) - 1, 0);
  expect(further(({ dials }) => dials.length)).toBeLessThan(clients.length / 2);
  expect(further((cluster) => cluster.watched().length)).toBeLessThan(clients.length / 4);
});

it('a client whose handshakes keep timing out abandons fewer of them', () => {
  const cluster = new DistantCluster([1, 1, 1]);
  const { issue } = cluster.connect();
  cluster.set(0, 'down');
  for (const replica of [0, 1, 2]) cluster.set(replica, 'frozen');
  issue({ type: 'linearizable' });
  cluster.run(20_000);
  expect(cluster.dials.length).toBeLessThan(16);
});

it('a slow primary that confirms its role causes no dial, until it stops confirming', () => {
  const bench = new Bench();
  bench.protocolVersion = 4;
  bench.open();
  bench.command('a');
  bench.flush();
  const { connection } = bench.take();
  bench.dials = [];
  bench.asked.length = 0;
  for (let i = 0; i < 100; i++) {
    bench.tick(50);
    if (bench.asked.splice(0).length > 0)
      bench.deliver(connection, [{ ...statusOf(0, bench.members), isLeading: true }]);
  }
  expect(bench.dials).toEqual([]);
  bench.tick(2100);
  expect(bench.dials).not.toEqual([]);
});

it('a dial does not time out while it waits behind others of its process', () => {
  let isQueued = true;
  const bench = new Bench({}, undefined, { isDialQueued: () => isQueued });
  bench.flush();
  bench.tick(4000);
  expect(bench.dials).toHaveLength(1);
  isQueued = false;
  bench.tick(1100);
  expect(bench.dials).toHaveLength(2);
});

import { randomFloat, replicaId, seedRandom, view } from '@kimberlite/base';
import { describe, expect, it } from 'vitest';
import type { Level } from '../src/session/session-types.ts';
import { type Condition, DistantCluster, front } from './distant-cluster.ts';

const local: Level = { type: 'local' };
const atLeast: Level = { type: 'at-least', position: 1 };
const linearizable: Level = { type: 'linearizable' };
const faults: readonly Condition[] = ['cut-off', 'lagging', 'recovering', 'quarantined', 'down', 'frozen'];
const seeds = (count: number): number[] => Array.from({ length: count }, (_, seed) => seed);
const statusRequests = ({ received }: DistantCluster): number =>
  received.filter(({ type }) => type === 'status').length;

/** A client whose reads have moved from the distant primary 0 to replica 2. */
function readingNear(level: Level = local) {
  const cluster = new DistantCluster([60, 30, 4]);
  const client = cluster.connect();
  expect(client.readFor(2_000, level).at(-1)).toBe(2);
  return { cluster, ...client };
}

describe.each([local, atLeast])('$type reads', (level) => {
  it('move to the nearest member, which need not be among the endpoints', () => {
    const { cluster, read } = readingNear(level);
    const beganMs = cluster.nowMs;
    expect([read(level), cluster.nowMs - beganMs]).toEqual([2, 4]);
    expect(read(linearizable)).toBe(0);
    expect([...cluster.links.values()].map(({ replica }) => replica)).toEqual([0, 2]);
  });

  it.each(faults)('leave a near replica that is %s, and return when it has recovered', (fault) => {
    const { cluster, read, readFor } = readingNear(level);
    cluster.set(2, fault);
    const beganMs = cluster.nowMs;
    expect(read(level)).toBe(0);
    expect(cluster.nowMs - beganMs).toBeLessThan(500);
    expect(readFor(60_000, level)).toEqual([0, 1]);
    cluster.set(2, 'healthy');
    readFor(25_000, level);
    expect(readFor(5_000, level)).toEqual([2]);
  });

  it('leave a near primary that was cut off and deposed, and return when it is a backup', () => {
    const cluster = new DistantCluster([4, 30, 60]);
    const { readFor } = cluster.connect();
    expect(readFor(2_000, level)).toEqual([0]);
    cluster.set(0, 'cut-off');
    cluster.view = 1;
    readFor(4_000, level);
    expect(readFor(10_000, level)).toEqual([1]);
    cluster.set(0, 'healthy');
    expect(readFor(30_000, level)).toEqual([1, 0]);
  });
});

describe('reads', () => {
  it('are answered when no replica has a quorum', () => {
    const { cluster, readFor } = readingNear();
    for (const replica of [0, 1, 2]) cluster.set(replica, 'cut-off');
    expect(readFor(20_000)).toEqual([0]);
  });

  it('get an error from the primary only, because the near replica may not have the table yet', () => {
    const { cluster, read } = readingNear();
    cluster.set(2, 'empty');
    expect(read()).toBe(0);
    cluster.set(0, 'empty');
    expect(read()).toBe('TenantNotFound');
  });

  it.each(['healthy', 'lagging'] as const)('return although a %s near replica was slow during probes', (condition) => {
    const { cluster, readFor } = readingNear();
    cluster.set(2, 'down');
    readFor(2_000);
    cluster.roundTripsMs[2] = 100;
    cluster.set(2, condition);
    readFor(condition === 'healthy' ? 8_000 : 120_000);
    cluster.roundTripsMs[2] = 4;
    cluster.set(2, 'healthy');
    expect(readFor(30_000).at(-1)).toBe(2);
  });

  it('find a near replica that was slow during its first probe', () => {
    const cluster = new DistantCluster([30, 30, 100]);
    const { readFor } = cluster.connect();
    expect(readFor(5_000)).toEqual([0]);
    cluster.roundTripsMs[2] = 4;
    expect(readFor(50_000).at(-1)).toBe(2);
  });

  it('follow a change of distances', () => {
    const { cluster, readFor } = readingNear();
    cluster.roundTripsMs[2] = 50;
    expect(readFor(30_000)).toEqual([2, 1]);
  });

  it('use one connection once the near replica is the primary', () => {
    const { cluster, readFor } = readingNear();
    cluster.view = 2;
    for (const link of cluster.links.keys())
      cluster.deliver(link, { type: 'view', view: view(2), primary: replicaId(2) });
    expect(readFor(5_000)).toEqual([2]);
    expect(cluster.links.size).toBe(1);
  });

  it('log in to the near replica again with a new token', () => {
    const { cluster, readFor } = readingNear();
    const before = [...cluster.links.keys()];
    cluster.token = { ...cluster.token };
    expect(readFor(3_000).at(-1)).toBe(2);
    expect(before.filter((link) => cluster.links.has(link))).toEqual([]);
  });

  it('never use a probe that logged in with an earlier token', () => {
    const cluster = new DistantCluster([60, 30, 4]);
    cluster.set(1, 'down');
    const { issue } = cluster.connect();
    const asked = (type: string): boolean => cluster.received.some((each) => each.replica === 2 && each.type === type);
    for (let i = 0; i < 2_000 && !asked('status'); i++) {
      issue(local);
      cluster.run(1);
    }
    expect([asked('status'), asked('query')]).toEqual([true, false]);
    cluster.token = { ...cluster.token, identityChanges: 1 };
    issue(local);
    cluster.run(20);
    expect(asked('query')).toBe(false);
  });

  it('are cancelled on the near replica, and a close leaves no connection', () => {
    const { cluster, input, issue } = readingNear();
    input({ type: 'abort', call: issue(local) });
    expect(cluster.received.at(-1)).toMatchObject({ type: 'cancel-query', replica: 2 });
    const call = issue(local);
    input({ type: 'close' });
    expect([cluster.results.get(call), cluster.links.size]).toEqual(['Closed', 0]);
  });

  it('stay at a near node that forwards the other calls', () => {
    const cluster = new DistantCluster([30, 30, 1], 1, [front]);
    cluster.balancer = () => 2;
    const { read, readFor } = cluster.connect();
    expect([readFor(5_000), read(linearizable)]).toEqual([[0, 2], 0]);
  });

  it('leave a cut-off primary behind a balancer', () => {
    const cluster = new DistantCluster([4, 4, 4], 1, [front]);
    let picks = 0;
    cluster.balancer = () => picks++ % 3;
    const { readFor } = cluster.connect();
    expect([readFor(10_000), cluster.dials]).toEqual([[0], [front]]);
    cluster.set(0, 'cut-off');
    cluster.view = 1;
    expect(readFor(10_000)).toEqual([0, 1]);
  });

  it.each(seeds(5))('stay with the primary among equally near replicas, despite noise (seed %i)', (seed) => {
    const cluster = new DistantCluster([20, 19, 20], seed);
    const random = seedRandom(seed);
    cluster.noiseMs = () => (randomFloat(random) < 0.1 ? 100 : 5) * randomFloat(random);
    expect(cluster.connect().readFor(60_000)).toEqual([0]);
  });
});

describe('a local read', () => {
  it.each(['write', 'linearizable read'])('is never older than an earlier %s of its client', (earlier) => {
    const { cluster, read, write } = readingNear();
    if (earlier === 'write') write();
    else {
      cluster.applied[0] += 1;
      read(linearizable);
    }
    expect([read(), read(atLeast)]).toEqual([0, 2]);
    cluster.applied[2] += 1;
    expect(read()).toBe(2);
  });

  it('is never older than an earlier one from another near replica', () => {
    const { cluster, read, readFor } = readingNear();
    cluster.applied.splice(0, 3, 2, 1, 2);
    expect(read()).toBe(2);
    // Keep the primary's answers from raising the op that the client has seen.
    cluster.applied[0] = 1;
    cluster.set(2, 'down');
    expect(readFor(20_000, atLeast).at(-1)).toBe(1);
    cluster.applied[0] = 2;
    expect(read()).toBe(0);
  });

  it.each(['cut-off', 'down', 'frozen'] as const)('is answered if only the %s primary has the write', (fault) => {
    const { cluster, readFor, write } = readingNear();
    write();
    for (const replica of [0, 1, 2]) cluster.set(replica, replica === 0 ? fault : 'cut-off');
    expect(readFor(20_000).filter((replica) => typeof replica !== 'number')).toEqual([]);
  });
});

describe('the cost', () => {
  it('is nothing without weak reads, or with pinned ones', () => {
    const cluster = new DistantCluster([60, 30, 4]);
    const { session, read, readFor } = cluster.connect();
    readFor(10_000, linearizable);
    expect(read(atLeast, true)).toBe(0);
    cluster.run(10_000);
    // The one request is for the protocol version.
    expect([cluster.dials, statusRequests(cluster), session.tickInMs()]).toEqual([['ws://0'], 1, null]);
  });

  it('includes no probe in a local cluster', () => {
    const cluster = new DistantCluster([1.5, 0.2, 0.2]);
    expect([cluster.connect().readFor(10_000), cluster.dials]).toEqual([[0], ['ws://0']]);
  });

  it('is two probes per endpoint at most and a status every two seconds, and ends with the reads', () => {
    const { cluster, session, readFor } = readingNear();
    readFor(120_000);
    expect(cluster.dials.toSorted()).toEqual(['ws://0', 'ws://1', 'ws://1', 'ws://2']);
    expect(statusRequests(cluster)).toBeLessThan(78);
    cluster.run(600_000);
    expect(statusRequests(cluster)).toBeLessThan(80);
    expect([cluster.links.size, session.tickInMs()]).toEqual([1, null]);
  });

  it('of an unreachable member falls over time', () => {
    const cluster = new DistantCluster([30, 4, 4]);
    for (const replica of [1, 2]) cluster.set(replica, replica === 1 ? 'down' : 'frozen');
    expect(cluster.connect().readFor(300_000)).toEqual([0]);
    expect(cluster.dials.length).toBeLessThan(22);
  });

  it('includes a client id for each probe, because a node replies to an id on one connection', () => {
    const clients = readingNear().cluster.received.flatMap((message) =>
      message.type === 'hello' ? message.client : [],
    );
    expect(new Set(clients).size).toBe(3);
  });
});

describe('watches', () => {
  it('spread over the replicas that are equally near, and stay there', () => {
    const counts = [0, 0, 0];
    for (const seed of seeds(40)) {
      const cluster = new DistantCluster([34, 4, 4.5], seed);
      cluster.watch();
      cluster.run(30_000);
      expect(cluster.watched()).toHaveLength(2);
      counts[cluster.watched()[1] ?? 0]++;
    }
    expect(counts[0]).toBe(0);
    expect(Math.min(counts[1], counts[2])).toBeGreaterThan(12);
  });

  it.each(faults)('leave a near replica that is %s, and return at their position', (fault) => {
    const cluster = new DistantCluster([60, 30, 4]);
    cluster.watch();
    cluster.run(5_000);
    const [connection = 0] = cluster.links.keys();
    cluster.deliver(connection, { type: 'progress', through: 7, watches: [1], altered: [] });
    cluster.run(100);
    expect(cluster.watched().at(-1)).toBe(2);
    cluster.set(2, fault);
    cluster.run(30_000);
    expect(cluster.watched().at(-1)).toBe(1);
    cluster.set(2, 'healthy');
    cluster.run(30_000);
    expect(cluster.received.findLast(({ type }) => type === 'watch')).toMatchObject({ replica: 2, after: 7 });
    expect(cluster.links.size).toBe(1);
  });

  it('do not fail by returning to a near replica that cannot serve them', () => {
    const cluster = new DistantCluster([60, 30, 4]);
    cluster.set(2, 'empty');
    cluster.watch();
    cluster.run(120_000);
    expect(cluster.results.size).toBe(0);
    expect(cluster.watched().at(-1)).not.toBe(2);
  });

  it('start where the previous one ended', () => {
    const cluster = new DistantCluster([60, 30, 4]);
    const session = cluster.watch();
    cluster.run(5_000);
    cluster.dials.length = 0;
    cluster.execute(session.step({ type: 'unwatch', watch: 1 }, cluster.nowMs));
    cluster.execute(session.step({ type: 'watch', watch: 2, body: new Uint8Array(), after: 0 }, cluster.nowMs));
    cluster.run(5_000);
    expect(cluster.dials).toEqual(['ws://2']);
  });
});

describe.each([150, 300])('with round trips of %i ms to every node', (roundTripMs) => {
  const distant = (): DistantCluster => {
    const cluster = new DistantCluster([roundTripMs, roundTripMs, roundTripMs], 1, ['ws://1', 'ws://2', 'ws://0']);
    const random = seedRandom(1);
    cluster.noiseMs = () => (roundTripMs / 4) * randomFloat(random);
    return cluster;
  };

  it('occasional calls are sent once and open no connection, also after a failover', () => {
    const cluster = distant();
    const { read } = cluster.connect();
    for (const primary of [0, 1]) {
      expect(read(linearizable)).toBe(primary);
      const [dials, received] = [cluster.dials.length, cluster.received.length];
      for (let i = 0; i < 20; i++) {
        cluster.run(5_000);
        expect(read(linearizable)).toBe(primary);
      }
      expect(cluster.dials).toHaveLength(dials);
      expect(cluster.received.slice(received).filter(({ type }) => type === 'query')).toHaveLength(20);
      cluster.set(primary, 'down');
      cluster.view += 1;
    }
  });

  it('a watch keeps its connection', () => {
    const cluster = distant();
    cluster.watch();
    cluster.run(300_000);
    expect(cluster.watched()).toHaveLength(1);
    expect(cluster.dials.length).toBeLessThanOrEqual(5);
  });
});

import { describe, expect, it } from 'vitest';
import { SilentAddresses } from '../src/transport/silent-addresses.ts';
import { DistantCluster, front } from './distant-cluster.ts';

/** An idle watch on replica 0. */
function watching(cluster = new DistantCluster([1, 1, 1]), options = {}) {
  const session = cluster.watch(options);
  cluster.run(40_000);
  cluster.dials.length = 0;
  return { cluster, session };
}

/** Silences the watch's host, and returns the time until another replica has the watch. */
function standstillMs(cluster: DistantCluster): number {
  const beganMs = cluster.nowMs;
  cluster.set(0, 'frozen');
  cluster.run(1_250);
  cluster.hasLostPeer = true;
  cluster.run(60_000, () => cluster.watched().length > 1);
  return cluster.nowMs - beganMs;
}

function balanced(...replicas: number[]): DistantCluster {
  const cluster = new DistantCluster([1, 1, 1], 1, [front]);
  cluster.balancer = () => replicas.shift() ?? 2;
  return cluster;
}

describe('a watch', () => {
  it.each([1, 40])('leaves a silent host within 2 s, whenever it fails, with round trips of %i ms', (ms) => {
    for (let offsetMs = 0; offsetMs < 4_000; offsetMs += 130) {
      const { cluster } = watching(new DistantCluster([ms, ms, ms]));
      cluster.run(offsetMs);
      expect(standstillMs(cluster)).toBeLessThan(1_900);
      expect(cluster.links.size).toBe(1);
    }
  });

  it('dials its only name again, also if that leads to the silent host once more', () => {
    expect(standstillMs(watching(balanced(0, 1)).cluster)).toBeLessThan(1_900);
    const { cluster } = watching(balanced(0, 0, 1));
    expect(standstillMs(cluster)).toBeLessThan(2_400);
    expect(cluster.dials).toEqual([front, front]);
  });

  it('tries an address that no member advertises before the advertised ones, because it may be a balancer', () => {
    const { cluster } = watching(new DistantCluster([1, 1, 1], 1, ['ws://0.alias']));
    expect(standstillMs(cluster)).toBeLessThan(2_400);
    expect(cluster.dials).toEqual(['ws://0.alias', 'ws://1']);
  });

  it('waits longer with a longer deadLinkMs', () => {
    const { cluster } = watching(undefined, { timing: { deadLinkMs: 60_000 } });
    expect(standstillMs(cluster)).toBeGreaterThan(30_000);
  });

  it('keeps a connection that often stands still while the cluster is complete, and stops probing', () => {
    const { cluster } = watching();
    for (let i = 0; i < 10; i++) {
      for (const link of cluster.links.values()) link.lastMs = cluster.nowMs + 2_500;
      cluster.run(7_300);
    }
    expect(cluster.watched()).toEqual([0]);
    expect(cluster.links.size).toBe(1);
    expect(cluster.dials.length).toBeLessThan(4);
  });

  it('dials nothing when its node is busy for 400 ms', () => {
    const { cluster } = watching();
    const { pings } = cluster;
    cluster.noiseMs = () => 400;
    cluster.run(2_000, () => cluster.pings > pings);
    cluster.noiseMs = () => 0;
    cluster.run(5_000);
    expect(cluster.dials).toEqual([]);
  });

  it('stays on a mobile link, even while another host fails', () => {
    const { cluster } = watching(new DistantCluster([700, 700, 700]));
    const before = cluster.watched();
    cluster.hasLostPeer = true;
    cluster.run(60_000);
    expect(cluster.watched()).toEqual(before);
  });

  it('does not take a stall of its own process for silence', () => {
    const { cluster, session } = watching();
    const { pings } = cluster;
    cluster.run(2_000, () => cluster.pings > pings);
    expect(session.step({ type: 'taken', watch: 2 }, cluster.nowMs + 60_000).map(({ type }) => type)).not.toContain(
      'connect',
    );
  });

  it.each([1_000, 60_000])('dials nothing in a tab that gets a tick every %i ms', (everyMs) => {
    const { cluster, session } = watching();
    session.tickInMs = () => everyMs;
    cluster.run(600_000);
    expect(cluster.dials).toEqual([]);
  });

  it('probes three times at most while no host answers', () => {
    const { cluster } = watching();
    for (const replica of [0, 1, 2]) cluster.set(replica, 'frozen');
    cluster.run(10_000, () => !cluster.links.has(1));
    // The last dial replaces the dropped connection.
    expect(cluster.dials).toEqual(['ws://1', 'ws://2', 'ws://0', 'ws://1']);
  });

  it('sends no ping to a node of an earlier release', () => {
    const cluster = new DistantCluster([1, 1, 1]);
    const deliver = cluster.deliver.bind(cluster);
    cluster.deliver = (to, message) =>
      deliver(to, message.type === 'welcome' ? { ...message, protocolVersion: 5 } : message);
    expect(watching(cluster).cluster.pings).toBe(0);
    expect(standstillMs(cluster)).toBeLessThan(4_500);
  });

  it('costs an idle node a ping each second, and a status every four', () => {
    const { cluster } = watching();
    expect(cluster.pings).toBeLessThanOrEqual(40);
    expect(cluster.received.filter(({ type }) => type === 'status').length).toBeLessThanOrEqual(10);
  });
});

it.each([false, true])(
  "a write has reached the next primary by the backups' longest timeout; one name: %s",
  (isOne) => {
    const cluster = isOne ? balanced(0) : new DistantCluster([1, 1, 1]);
    const { write } = cluster.connect();
    write();
    cluster.run(5_000);
    cluster.set(0, 'frozen');
    cluster.view = 1;
    const beganMs = cluster.nowMs;
    write();
    expect(cluster.applied[1]).toBe(2);
    expect(cluster.nowMs - beganMs).toBeLessThan(250);
  },
);

it.each([0, 1, 2])('a client with a tunnel to each node uses the others when primary %i goes silent', (primary) => {
  const cluster = new DistantCluster([20, 20, 20], 1, ['ws://0.tunnel', 'ws://1.tunnel', 'ws://2.tunnel']);
  cluster.isReachable = (url) => url.includes('tunnel') && cluster.conditions[Number(url[5])] !== 'frozen';
  cluster.view = primary;
  const { write } = cluster.connect();
  write();
  cluster.set(primary, 'frozen');
  cluster.view += 1;
  const beganMs = cluster.nowMs;
  write();
  expect(cluster.nowMs - beganMs).toBeLessThan(1_500);
});

it('a client that was idle does not wait for the silent primary when the view change is late', () => {
  const cluster = new DistantCluster([1, 1, 1]);
  const { issue } = cluster.connect();
  cluster.run(5_000);
  cluster.set(0, 'frozen');
  const call = issue({ type: 'linearizable' });
  cluster.run(500);
  cluster.view = 1;
  cluster.run(300);
  expect(cluster.results.get(call)).toBe(1);
});

it.each([1, 300])('a client replaces a connection that died while idle, with round trips of %i ms', (ms) => {
  const cluster = new DistantCluster([ms, ms, ms]);
  const { issue } = cluster.connect();
  cluster.run(5_000);
  cluster.links.clear();
  const call = issue({ type: 'linearizable' });
  cluster.run(500 + 15 * ms);
  expect(cluster.results.get(call)).toBe(0);
});

it("a name's silent addresses go last, and take turns if all are silent", () => {
  let nowMs = 1;
  const silent = new SilentAddresses(() => nowMs);
  const firstAfter = (ms: number): string => {
    nowMs += ms;
    return silent.order([...'abc'].map((address) => ({ address, family: 4 })))[0].address;
  };
  expect([0, 10, 200, 200, 200, 200, 200].map(firstAfter).join('')).toBe('aabcabc');
  silent.answered('c');
  expect(firstAfter(200)).toBe('c');
  for (const address of 'ab') silent.answered(address);
  silent.asked('a');
  expect([200, 70_000].map(firstAfter)).toEqual(['b', 'a']);
});

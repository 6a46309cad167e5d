import { randomFloat, seedRandom } from '@kimberlite/base';
import { encodeQueryAnswer } from '@kimberlite/wire';
import { describe, expect, it } from 'vitest';
import type { Level } from '../src/session/session-types.ts';
import { DistantCluster, front } from './distant-cluster.ts';

const linearizable: Level = { type: 'linearizable' };
const seeds = [1, 2, 3];

/** The delay that each fault adds to a reply. A starved replica runs for 30 ms in about every 200. */
const faults = {
  starved: (nowMs: number) => Math.max(0, 181 - (nowMs % 211)),
  delayed: () => 120,
};
type Fault = keyof typeof faults;
const cases = seeds.flatMap((seed) => Object.keys(faults).map((fault) => [fault as Fault, seed] as const));

function slowDown(cluster: DistantCluster, slow: unknown, fault: Fault): void {
  cluster.noiseMs = (replica) => (replica === slow ? faults[fault](cluster.nowMs) : 0);
}

/** `read` returns the replicas that answered, without repetitions. */
function reader(roundTripsMs: number[], level: Level, seed = 1) {
  const cluster = new DistantCluster(roundTripsMs, seed);
  cluster.isBusy = true;
  const { issue } = cluster.connect();
  const read = (ms: number): unknown[] => {
    const calls = [];
    for (const endMs = cluster.nowMs + ms; cluster.nowMs < endMs; cluster.run(60)) calls.push(issue(level));
    const replicas = calls.flatMap((call) => cluster.results.get(call) ?? []);
    return replicas.filter((replica, i) => replica !== replicas[i - 1]);
  };
  return { cluster, read, used: read(12_000).at(-1) };
}

describe('linearizable reads', () => {
  it.each(cases)('leave a %s backup within seconds, for the other one (seed %i)', (fault, seed) => {
    const { cluster, read, used } = reader([2, 2, 2], linearizable, seed);
    slowDown(cluster, used, fault);
    read(3_500);
    expect(new Set(read(55_000))).toEqual(new Set([0, 3 - used]));
  });

  it('try the only near backup ever more rarely, and return once it has recovered', () => {
    const { cluster, read } = reader([2, 2, 90], linearizable);
    // Only reads are slow, as with a slow disk.
    cluster.noiseMs = (replica) => (replica === 1 && cluster.received.at(-1)?.type === 'query' ? 120 : 0);
    expect(read(170_000)).toEqual([1, 0, 1, 0]);
    cluster.noiseMs = () => 0;
    expect(read(200_000)).toContain(1);
  });

  it('stay through a short stall', () => {
    const { cluster, read, used } = reader([2, 2, 2], linearizable);
    slowDown(cluster, used, 'delayed');
    read(1_000);
    cluster.noiseMs = () => 0;
    expect(read(10_000)).toEqual([used]);
  });

  it('return to the backup if the queries have become slow everywhere', () => {
    const { cluster, read } = reader([2, 2, 900], linearizable);
    cluster.noiseMs = () => 60;
    expect(read(35_000)).toEqual([1, 0, 1]);
  });
});

describe('weak reads', () => {
  it.each(cases)('leave a %s near backup within seconds, and seldom try it again (seed %i)', (fault, seed) => {
    const { cluster, read, used } = reader([20, 20, 1], { type: 'local' }, seed);
    slowDown(cluster, 2, fault);
    read(10_000);
    expect([used, read(20_000).includes(2)]).toEqual([2, false]);
    expect(read(150_000).filter((replica) => replica === 2).length).toBeLessThanOrEqual(2);
  });

  it('stay at a slow backup if the others are even farther', () => {
    const { cluster, read } = reader([200, 200, 1], { type: 'local' });
    slowDown(cluster, 2, 'starved');
    expect(read(60_000)).toEqual([2]);
  });
});

describe('watches and live queries', () => {
  /** Results keep arriving, so the connection is never quiet. Returns a function that lets seconds pass. */
  function follow(cluster: DistantCluster): (seconds: number) => void {
    const session = cluster.watch();
    cluster.execute(session.step({ type: 'live', watch: 2, tenantId: 1, body: new Uint8Array() }, 0));
    const body = encodeQueryAnswer({ ok: true, value: { rows: [], position: 1, timestamp: 1 } });
    return (seconds) => {
      for (let second = 0; second < seconds; second++, cluster.run(1_000))
        for (const link of cluster.links.keys()) cluster.deliver(link, { type: 'live-result', watch: 2, body });
    };
  }

  it.each(cases)('leave a %s replica once, also behind a balancer (seed %i)', (fault, seed) => {
    for (const endpoint of ['ws://1', front]) {
      const cluster = new DistantCluster([1, 1, 1], seed, [endpoint]);
      let picks = 1;
      if (endpoint === front) cluster.balancer = () => picks++ % 3;
      const run = follow(cluster);
      run(3 * seed);
      slowDown(cluster, 1, fault);
      run(12);
      expect(cluster.watched().at(-1)).not.toBe(1);
      run(120);
      expect([cluster.watched().length, cluster.links.size]).toEqual([2, 1]);
    }
  });

  it('seldom move, and soon stop probing, when all replicas become busy', () => {
    const clusters = Array.from({ length: 20 }, (_, seed) => {
      const [cluster, random] = [new DistantCluster([1, 1, 1], seed), seedRandom(seed)];
      const run = follow(cluster);
      run(10);
      cluster.noiseMs = () => 200 * randomFloat(random);
      run(120);
      return cluster;
    });
    expect(clusters.filter((cluster) => cluster.watched().length > 1).length).toBeLessThanOrEqual(2);
    expect(clusters.flatMap(({ dials }) => dials.slice(1)).length).toBeLessThan(4 * clusters.length);
  });
});

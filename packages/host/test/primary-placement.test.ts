import { randomFloat, seedRandom } from '@kimberlite/base';
import { describe, expect, it } from 'vitest';
import { placementTickMs, primaryHoldMs, PrimaryPlacement } from '../src/placement/primary-placement.ts';

interface Member {
  placement: PrimaryPlacement;
  /** Null for an older release, which sends no profile. */
  zone: string | null;
  primaryZones: readonly string[];
  isFit: boolean;
  isUp: boolean;
  /** Connected, but its process does not run. */
  isFrozen: boolean;
}

/** Replicas that exchange profiles at every tick. A transfer moves the role to the next one that runs. */
class Cluster {
  readonly members: readonly Member[];
  view = 0;
  nowMs = 0;
  failureTimeoutMs = 200;
  mayHandOver = true;
  transfersFail = false;
  /** When each automatic hand-over was attempted, in seconds. */
  readonly attempts: number[] = [];

  constructor(zones: readonly (string | null)[], primaryZones: readonly string[]) {
    this.members = zones.map((zone) => ({
      placement: new PrimaryPlacement(),
      zone,
      primaryZones: zone === null ? [] : primaryZones,
      isFit: true,
      isUp: true,
      isFrozen: false,
    }));
  }

  get primary(): number {
    return this.view % this.members.length;
  }

  at(replica: number): Member {
    return this.members[replica] as Member;
  }

  changeView(): void {
    do this.view += 1;
    while (!this.at(this.primary).isUp || this.at(this.primary).isFrozen);
  }

  kill(replica: number): void {
    Object.assign(this.at(replica), { isUp: false, placement: new PrimaryPlacement() });
    for (const { placement } of this.members) placement.disconnected(replica, this.nowMs);
    if (replica === this.primary) this.changeView();
  }

  transfer(): void {
    this.at(this.primary).placement.transferred(this.view, this.nowMs);
    this.exchange();
    this.changeView();
  }

  run(seconds: number, each: () => void = () => {}): void {
    for (const endMs = this.nowMs + seconds * 1000; this.nowMs < endMs; each()) {
      this.nowMs += placementTickMs;
      this.exchange();
      const { view, primary, mayHandOver, failureTimeoutMs } = this;
      const voters = [...this.members.keys()];
      for (const [self, own] of this.running()) {
        const connected = voters.filter((peer) => peer !== self && this.at(peer).isUp);
        const situation = { self, voters, view, primary, mayHandOver, own, connected, failureTimeoutMs };
        if (own.placement.decide(situation, this.nowMs) === null) continue;
        this.attempts.push(this.nowMs / 1000);
        if (!this.transfersFail) this.changeView();
      }
    }
  }

  private running(): readonly (readonly [number, Member])[] {
    return [...this.members.entries()].filter(([, { isUp, isFrozen }]) => isUp && !isFrozen);
  }

  private exchange(): void {
    for (const [from, { zone, primaryZones, isFit, placement }] of this.running()) {
      if (zone === null) continue;
      const profile = { zone, primaryZones, isFit, hold: placement.hold(this.nowMs) };
      // A little later, as over a network.
      for (const [to, peer] of this.running()) if (to !== from) peer.placement.received(from, profile, this.nowMs + 30);
    }
  }
}

const gaps = (times: readonly number[]): number[] => times.slice(1).map((time, i) => time - (times[i] ?? 0));

describe('the primary role', () => {
  it('moves to the preferred zone after the stability period, and is passed on at once on its way', () => {
    const cluster = new Cluster(['a', 'b', 'c'], ['c']);
    cluster.run(3600);
    expect([cluster.primary, cluster.attempts]).toEqual([2, [10.5, 11]]);
  });

  it('waits longer with a raised failure timeout', () => {
    const cluster = new Cluster(['a', 'b', 'c'], ['b']);
    cluster.failureTimeoutMs = 3000;
    cluster.run(60);
    expect(cluster.attempts).toEqual([30.5]);
  });

  it('takes the best zone that is up, past a voter that is down', () => {
    const cluster = new Cluster(['a', 'a', 'b', 'b', 'c'], ['a', 'c']);
    cluster.run(60);
    cluster.kill(0);
    cluster.kill(1);
    cluster.kill(3);
    cluster.run(9);
    expect(cluster.primary).toBe(2);
    cluster.run(2);
    expect(cluster.primary).toBe(4);
    cluster.at(1).isUp = true;
    cluster.run(11);
    expect(cluster.primary).toBe(1);
  });

  it.each([
    ['no zone is preferred', ['a', 'b', 'c'], []],
    ['it is in a preferred zone', ['a', 'a', 'b'], ['a', 'b']],
    ['no voter is in a preferred zone', ['a', 'b', 'c'], ['d']],
    ['a voter runs an older release', ['a', 'b', null], ['b']],
  ])('stays if %s', (_, zones, primaryZones) => {
    const cluster = new Cluster(zones, primaryZones);
    cluster.run(600);
    expect(cluster.attempts).toEqual([]);
  });

  it('stays while writes cannot commit', () => {
    const cluster = new Cluster(['a', 'b', 'c'], ['b']);
    cluster.mayHandOver = false;
    cluster.run(60);
    expect(cluster.attempts).toEqual([]);
  });

  it.each(['isFit', 'isUp', 'isFrozen'] as const)('avoids a voter that has a break every 10 s (%s)', (fault) => {
    const cluster = new Cluster(['a', 'b', 'c'], ['b']);
    for (let round = 0; round < 20; round++) {
      cluster.run(8);
      if (fault === 'isUp') cluster.kill(1);
      else cluster.at(1)[fault] = fault === 'isFrozen';
      cluster.run(fault === 'isFrozen' ? 2 : 0.5);
      Object.assign(cluster.at(1), { isFit: true, isUp: true, isFrozen: false });
    }
    expect(cluster.attempts).toEqual([]);
  });

  it('does not land on an unstable voter of the preferred zone on its way to a stable one', () => {
    const cluster = new Cluster(['b', 'a', 'a'], ['a']);
    cluster.kill(1);
    cluster.run(8);
    cluster.at(1).isUp = true;
    cluster.run(20);
    expect([cluster.primary, cluster.attempts]).toEqual([1, [18.5]]);
  });

  it('goes through a voter that stays unfit', () => {
    const cluster = new Cluster(['b', 'a', 'a'], ['a']);
    cluster.at(1).isFit = false;
    cluster.run(600);
    expect([cluster.primary, cluster.attempts.length]).toEqual([2, 2]);
  });
});

describe('the wait', () => {
  it('doubles up to a limit while transfers fail', () => {
    const cluster = new Cluster(['a', 'b', 'c'], ['b']);
    cluster.transfersFail = true;
    cluster.run(1300);
    expect(gaps(cluster.attempts)).toEqual([20, 40, 80, 160, 320, 320, 320]);
  });

  it('doubles while a voter that reports no fault keeps losing the role, and resets after a quiet time', () => {
    const cluster = new Cluster(['a', 'b'], ['b']);
    const loseRole = (): void => {
      if (cluster.primary === 1) cluster.changeView();
    };
    cluster.run(200, loseRole);
    expect(gaps(cluster.attempts)).toEqual([20, 40, 80]);
    cluster.run(800);
    loseRole();
    cluster.run(20);
    expect(cluster.attempts.at(-1)).toBe(1010);
  });
});

describe('nodes with different primaryZones', () => {
  it('move the role only once they agree', () => {
    const cluster = new Cluster(['a', 'b', 'c'], ['a']);
    cluster.at(0).primaryZones = ['b'];
    cluster.run(60);
    cluster.at(1).primaryZones = ['b'];
    cluster.run(60);
    expect(cluster.attempts).toEqual([]);
    cluster.at(2).primaryZones = ['b'];
    cluster.run(60);
    expect([cluster.primary, cluster.attempts]).toEqual([1, [120.5]]);
  });

  it('come to rest, whatever the zones, lists and faults', () => {
    for (let seed = 0; seed < 200; seed++) {
      const random = seedRandom(seed);
      const chance = (rate: number): boolean => randomFloat(random) < rate;
      const zone = (): string => 'abc'.charAt(Math.floor(randomFloat(random) * 3));
      const cluster = new Cluster(Array.from({ length: chance(0.5) ? 3 : 5 }, zone), [zone(), zone()]);
      for (const [replica, member] of cluster.members.entries()) {
        if (chance(0.1)) member.primaryZones = [zone()];
        member.isFit = chance(0.8);
        member.isUp = replica === 0 || chance(0.85);
      }
      cluster.run(120);
      expect(cluster.attempts.length, `seed ${seed}`).toBeLessThan(cluster.members.length);
    }
  });
});

describe("an operator's transfer", () => {
  it('holds for ten minutes, also after the node that made it has restarted', () => {
    const cluster = new Cluster(['a', 'b', 'c'], ['a']);
    cluster.run(30);
    cluster.transfer();
    cluster.kill(0);
    cluster.at(0).isUp = true;
    cluster.run(primaryHoldMs / 1000 - 1);
    expect([cluster.primary, cluster.at(0).placement.hold(cluster.nowMs)?.view]).toEqual([1, 0]);
    cluster.run(3);
    expect(cluster.primary).toBe(0);
  });

  it('holds if it passed through the preferred zone', () => {
    const cluster = new Cluster(['b', 'a', 'c'], ['a']);
    cluster.transfer();
    cluster.run(1);
    cluster.transfer();
    cluster.run(500);
    expect(cluster.primary).toBe(2);
  });

  it('back to the preferred zone ends the hold', () => {
    const cluster = new Cluster(['a', 'b', 'c'], ['a']);
    for (let step = 0; step < 3; step++) cluster.transfer();
    cluster.run(1);
    cluster.kill(0);
    cluster.at(0).isUp = true;
    cluster.run(12);
    expect(cluster.primary).toBe(0);
  });
});

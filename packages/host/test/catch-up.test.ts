import { createCodec } from '@kimberlite/wire';
import { describe, expect, test } from 'vitest';
import { hasher } from '../../log/test/harness.ts';
import { LogGrowth } from '../src/catch-up/log-growth.ts';
import { PacePolicy } from '../src/catch-up/pace-policy.ts';
import { Hosts } from './hosts.ts';

const codec = createCodec({ hasher });

interface Model {
  /** What the voter can apply, or null while it is down. The primary's full rate is 1. */
  readonly speed: (second: number, isPaced: boolean) => number | null;
  readonly load?: (second: number) => number;
  readonly lag?: number;
}

/** Runs until the voter has caught up, or for an hour. */
function race({ speed, load = () => 1, lag = 60 }: Model) {
  const policy = new PacePolicy();
  const limits: number[] = [];
  let [own, voter, second] = [lag, 0, 0];
  for (; voter < own && second < 3600; second += 0.25) {
    const applies = speed(second, policy.round !== null);
    own += Math.min(load(second), policy.round?.bytesPerSecond ?? Infinity) / 4;
    voter += (applies ?? 0) / 4;
    policy.update(second * 1e6, own, new Map(applies === null ? [] : [[1, voter]]));
    if (policy.round !== null) limits.push(policy.round.bytesPerSecond);
  }
  return { seconds: second, pacedSeconds: limits.length / 4, limits };
}

describe('the policy', () => {
  test.each([
    [0.7, 450, 0.5],
    [1, 145, 0.5],
    [1.5, 90, 0.75],
  ])('a voter with %d of the full rate catches up within %d s, at a limit of %d', (speed, secondsMax, limit) => {
    const { seconds, limits } = race({ speed: () => speed });
    expect(seconds).toBeLessThan(secondsMax);
    expect(new Set(limits)).toEqual(new Set([limit]));
  });

  test('a voter that stalls for each checkpoint catches up', () => {
    expect(race({ speed: (second) => (second % 10 < 5 ? 2 : 0) }).seconds).toBeLessThan(200);
  });

  test.each<[string, Model]>([
    ['is down', { speed: () => null }],
    ['is stuck', { speed: () => 0 }],
    ['is too slow', { speed: () => 0.6 }],
    ['is a day behind', { speed: () => 1, lag: 86_400 }],
    ['is fast', { speed: () => 2 }],
    ['has almost caught up', { speed: () => 1.5, lag: 6 }],
    ['follows an idle primary', { speed: () => 1, load: () => 0 }],
  ])('a voter that %s slows nothing', (_, model) => {
    expect(race(model).pacedSeconds).toBe(0);
  });

  test.each([
    [null, 6],
    [0, 13],
  ])('the limit ends for good when the speed of the voter becomes %s', (speed, secondsMax) => {
    expect(race({ speed: (second) => (second < 10 ? 1 : speed) }).pacedSeconds).toBeLessThanOrEqual(secondsMax);
  });

  test('a limit that does not help is tried ever more rarely', () => {
    expect(race({ speed: (_, isPaced) => (isPaced ? 0.5 : 1) }).pacedSeconds).toBeLessThan(100);
  });

  test('the limit follows a change of the load', () => {
    const rate = (second: number): number => (second < 20 ? 1 : 10);
    expect(race({ speed: rate, load: rate, lag: 1000 }).limits.at(-1)).toBe(5);
  });
});

test('ops are converted to bytes and times, also long ago and before a state sync', () => {
  const growth = new LogGrowth();
  for (let op = 100; op <= 200_000; op += 10) growth.record(op, op, (each) => (each > 199_000 ? 1000 : 1));
  expect([1_105, 199_005, 200_000].map((op) => growth.bytesAt(op))).toEqual([1_005, 203_900, 1_198_900]);
  expect([199_005, 200_000].map((op) => growth.passedUs(op))).toEqual([199_010, Infinity]);
  growth.record(300_000, 300_000, () => undefined);
  growth.record(300_010, 300_010, () => 7);
  expect(growth.bytes - growth.bytesAt(299_910)).toBe(700);
});

describe('hosts under a client that writes without a pause', () => {
  /**
   * After six seconds in which a backup applies no ops, it applies `speed` times the full rate. Returns each second's
   * share of that rate.
   */
  function run(speed: number, seconds: number, versionMax?: number) {
    const hosts = new Hosts({ versionMax });
    const [slow] = hosts.backups;
    hosts.delayMs = () => 10;
    const primary = hosts.host();
    let [applied, isWaiting] = [1, false];
    const write = (perSecond: number): number => {
      let count = 0;
      for (let step = 0; step < 20; step++) {
        if (!isWaiting) hosts.send([{ type: 'CreateTenant', tenantId: 1, name: 'same' }]);
        applied += perSecond / 20;
        isWaiting = hosts.replies(50).length === 0;
        if (!isWaiting) count++;
      }
      return count;
    };
    const fullRate = write(0);
    // A replica takes no virtual time to apply an op, so the backup's answers are changed to those of a slow one.
    const receive = primary.receivePeer.bind(primary);
    primary.receivePeer = (from, frame) => {
      const { value: message } = codec.decodePeerMessage(frame);
      if (from !== slow || message.type !== 'heartbeat-ok') return receive(from, frame);
      receive(from, codec.encodePeerMessage({ ...message, applied: Math.min(message.applied, Math.floor(applied)) }));
    };
    const shares = Array.from({ length: seconds }, (_, at) => write(at < 6 ? 0 : speed * fullRate) / fullRate);
    const logged = hosts.logged.filter((line) => line.endsWith('writes-paced')).map((line) => line.split(' ')[1]);
    return { shares, logged, isBehind: primary.inspect().applied - applied > 1.5 * fullRate };
  }

  test.each([undefined, 5])('a voter as fast as the primary catches up (version limit %s)', (version) => {
    const { shares, logged, isBehind } = run(1, 35, version);
    expect({ logged, isBehind, last: shares.at(-1) }).toEqual({ logged: ['warn', 'info'], isBehind: false, last: 1 });
    expect(Math.min(...shares)).toBeGreaterThanOrEqual(0.45);
  });

  test.each([0, 0.3, 10])('a voter with %d times the speed costs nothing', (speed) => {
    const { shares, logged } = run(speed, 20);
    expect([Math.min(...shares), logged]).toEqual([1, []]);
  });
});

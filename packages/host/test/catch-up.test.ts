import { createCodec } from '@kimberlite/wire';
import { describe, expect, test } from 'vitest';
import { hasher } from '../../log/test/harness.ts';
import { LogGrowth } from '../src/catch-up/log-growth.ts';
import { Hosts } from './hosts.ts';

const codec = createCodec({ hasher });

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
   * After four seconds in which a backup applies no ops, it applies `speed` times the full rate. Returns each second's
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
    const shares = Array.from({ length: seconds }, (_, at) => write(at < 4 ? 0 : speed * fullRate) / fullRate);
    const logged = hosts.logged.filter((line) => line.endsWith('writes-paced')).map((line) => line.split(' ')[1]);
    return { shares, logged, isBehind: primary.inspect().applied - applied > 1.5 * fullRate };
  }

  test.each([undefined, 5])('a voter as fast as the primary catches up (version limit %s)', (version) => {
    const { shares, logged, isBehind } = run(1, 50, version);
    expect({ logged, isBehind, last: shares.at(-1) }).toEqual({ logged: ['warn', 'info'], isBehind: false, last: 1 });
    expect(Math.min(...shares)).toBeGreaterThanOrEqual(0.45);
  });

  test('a voter with 0.3 times the speed costs nothing', () => {
    const { shares, logged } = run(0.3, 36);
    expect([Math.min(...shares), logged]).toEqual([1, []]);
  });
});

test('a returning voter that fetches its gap more slowly than writes arrive costs nothing', () => {
  const hosts = new Hosts();
  const [far] = hosts.backups;
  const write = (seconds: number): void => {
    for (let step = 0; step < 5 * seconds; step++) {
      hosts.send([{ type: 'CreateTenant', tenantId: 1, name: 'same' }]);
      hosts.replies(200);
    }
  };
  const lag = (): number => hosts.host().inspect().applied - hosts.host(far).inspect().applied;
  hosts.drops = (from, to) => from === far || to === far;
  write(30);
  const lagAtReturn = lag();
  // Its link delivers four repaired ops a second, beside the five new ones.
  const backup = hosts.host(far);
  const receive = backup.receivePeer.bind(backup);
  const returnedMs = hosts.nowMs;
  hosts.drops = () => false;
  backup.receivePeer = (from, frame) => {
    const { value: message } = codec.decodePeerMessage(frame);
    const isEarly = message.type === 'repair-prepare' && message.prepare.header.op > (hosts.nowMs - returnedMs) / 250;
    if (!isEarly) receive(from, frame);
  };
  write(35);
  expect(lag()).toBeGreaterThan(lagAtReturn);
  write(5);
  expect([lag(), hosts.logged.filter((line) => line.endsWith('writes-paced'))]).toEqual([0, []]);
});

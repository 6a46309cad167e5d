import { expect, test } from 'vitest';
import { epochUs } from '../src/environment/clock.ts';
import type { FaultAction } from '../src/nemesis/action.ts';
import type { Plants } from '../src/options.ts';
import { runSeed } from '../src/run.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

const hourUs = 3_600_000_000;
const workload = { keys: 4, window: 1, thinkUs: 60_000, plenty: 100, readRate: 0.1, sharedRate: 0, leases: 2 };

/**
 * Records how far each new timestamp is from true time. Clocks are wrong by whole hours here, so true time is the
 * remainder.
 */
function recorder() {
  const errorsUs: number[] = [];
  let newest = 0;
  const turned: Plants['turned'] = ({ clock: { timestamp, realtime, logTime } }) => {
    if (timestamp <= newest) return;
    newest = timestamp;
    errorsUs.push(timestamp - epochUs - ((realtime + logTime.ignoredUs) % hourUs));
  };
  return { errorsUs, turned };
}

test.each([
  { nodes: 1, hours: -1 },
  { nodes: 3, hours: -87_600 },
  { nodes: 3, hours: 1 },
])(
  'leases end, and none early, when $nodes clocks move by $hours hours and the primary restarts',
  ({ nodes, hours }) => {
    const script: FaultAction[] = [
      ...Array.from(
        { length: nodes },
        (_, replica) => ({ kind: 'skew', atUs: 1_000_000, replica, skewUs: hours * hourUs }) as const,
      ),
      { kind: 'crash', atUs: 2_000_000, replica: 0, forUs: 500_000 },
    ];
    const { errorsUs, turned } = recorder();
    const plan = { clients: ['sdk', 'plain'], workload, broken: [] } as const;
    const { failure, stats } = runSeed(
      1,
      { nodes, seconds: 4, faults: [], endsWhenCalm: true, script, plan, plants: { turned } },
      platformHasher,
    );
    expect(failure).toBeNull();
    expect(stats.marks).toContain('timer-due');
    expect(Math.max(...errorsUs)).toBeLessThan(1000);
    // A single node cannot measure the time it was down.
    expect(Math.min(...errorsUs)).toBeGreaterThan(nodes === 1 ? -1_000_000 : -100_000);
  },
);

import { runSeed, type Stage } from '@kimberlite/sim';
import { defaultTiming } from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import { scenario } from '../canaries/canary.ts';
import { runOptionsOf } from '../canaries/run-options.ts';
import { cast, leads, settle, type Steps, steady, viewOf } from '../canaries/scenarios.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

/** Kills the primary and notifies both backups at once. Returns the simulated time until the next view starts. */
function failoverMs(startVersion: number): number {
  let tookUs = 0;
  function* steps(stage: Stage): Steps {
    yield stage.after(500_000);
    yield steady(stage);
    const { a, b, c } = cast(stage);
    const { scheduler, machines, primary } = stage.cluster;
    const [view, startUs] = [viewOf(stage, a), scheduler.nowUs];
    stage.crash(a);
    for (const backup of [b, c])
      machines[backup]?.input(() => primary && machines[backup]?.host?.peerDown(primary.self));
    yield () => leads(stage, view, b, c) !== undefined;
    tookUs = scheduler.nowUs - startUs;
    yield* settle(stage);
  }
  expect(runSeed(1, { ...runOptionsOf(scenario(steps)), startVersion }, platformHasher).failure).toBeNull();
  return tookUs / 1000;
}

test('reports start a view before any heartbeat timeout, but only under version 2', () => {
  const timeoutMs = defaultTiming.heartbeatTimeoutFloorMs - defaultTiming.heartbeatMs;
  expect(failoverMs(2)).toBeLessThan(timeoutMs);
  expect(failoverMs(1)).toBeGreaterThan(timeoutMs);
});

test.each(['kill', 'flapping', 'old-messages'] as const)('the fault %s causes reports', (fault) => {
  const reports = (seed: number): boolean => {
    const { failure, stats } = runSeed(seed, { nodes: 3, faults: [fault], seconds: 3 }, platformHasher);
    expect(failure).toBeNull();
    return stats.marks.includes('primary-reported-down');
  };
  expect([1, 2, 3, 4, 5, 6].some(reports)).toBe(true);
});

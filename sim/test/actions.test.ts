import { expect, test } from 'vitest';
import { outlivedLeases } from '../canaries/actions.ts';
import { runOptionsOf } from '../canaries/run-options.ts';
import { Scheduler } from '../src/environment/scheduler.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { planRun } from '../src/plan.ts';
import { runSeed } from '../src/run.ts';

test('started actions outlive crashes and checkpoints', () => {
  const workload = { keys: 4, window: 2, thinkUs: 30_000, plenty: 200, readRate: 0.1, sharedRate: 0, actionRate: 0.6 };
  const plan = { clients: ['sdk', 'plain'] as const, workload, checkpointInterval: 16, cachesBytes: [1] };
  const options = { nodes: 3, seconds: 2, faults: ['crash-all', 'lose-machine'], plan, recordTrace: true };
  const result = runSeed(1, options, platformHasher);
  expect(result.failure).toBeNull();
  expect(JSON.stringify(result).split('an attempt ended').length).toBeGreaterThan(20);
});

test.each(['cut off', 'paused'] as const)('attempts outlive their leases on a primary that is %s', (how) => {
  expect(runSeed(3, runOptionsOf(outlivedLeases(how)), platformHasher).failure).toBeNull();
});

test('some ordinary plans have actions, searches and tickets, and nothing else in a plan depends on that', () => {
  const rates = Array.from({ length: 50 }, (_, seed) => {
    const planOf = (options) => planRun(new Scheduler(seed).random('plan'), options);
    const plan = planOf({});
    const { actionRate, searchRate, ticketRate, accountRate, requestsPerSecond, ...workload } = plan.workload;
    if (actionRate === undefined) expect(searchRate ?? ticketRate ?? accountRate ?? requestsPerSecond).toBeUndefined();
    expect(planOf({ actions: false })).toEqual({ ...plan, workload });
    return actionRate;
  });
  expect(rates.filter(Boolean).length).toBeGreaterThan(4);
});

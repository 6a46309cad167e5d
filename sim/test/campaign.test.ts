import { expect, test } from 'vitest';
import type { Checksum, Hasher } from '@kimberlite/base';
import { type CampaignOptions, executeRun, repeatEvery, type Runner, type RunReport, simulate } from '../src/entry.ts';
import { coverageMarks } from '../src/coverage-marks.ts';
import { runSeed, type RunStats } from '../src/run.ts';
import { Tally } from '../src/statistics.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

const stats: RunStats = { ...runSeed(3, { nodes: 1, seconds: 1 }, platformHasher).stats };

/** Finishes runs out of order: of the `width` runs in progress, the one started last ends first. */
function backwards(width: number, failing: readonly number[] = []): Runner {
  const waiting: (() => void)[] = [];
  const reportOf = (seed: number): RunReport => ({
    seed,
    failure: failing.includes(seed) ? { kind: 'agreement', message: `of ${seed}` } : null,
    traceHash: seed.toString(16).padStart(16, '0'),
    stats,
    wallSeconds: seed,
  });
  return {
    width,
    run: (seed) =>
      new Promise((resolve) => {
        waiting.push(() => resolve(reportOf(seed)));
        setImmediate(() => waiting.pop()?.());
      }),
  };
}

test('a report does not depend on how many ran at once, nor on which ended first', async () => {
  const of = (width: number) => simulate({ seed: 10, runs: 20, runner: backwards(width, [12, 11, 25]) });
  const [alone, four, many] = await Promise.all([of(1), of(4), of(7)]);
  expect([four.traceHash, many.traceHash]).toEqual([alone.traceHash, alone.traceHash]);
  expect(many.failures.map(({ seed }) => seed)).toEqual([11, 12, 25]);
  expect(many.failures).toEqual(alone.failures);
  expect(many.summary).toEqual(alone.summary);
  expect(many).toMatchObject({ runs: 20, passed: 17, jobs: 7, seed: 10 });
  expect((await simulate({ seed: 11, runs: 20, runner: backwards(4) })).traceHash).not.toBe(alone.traceHash);
});

test('a campaign repeats every nth run, and fails if the two differ', () => {
  const options = { nodes: 1, faults: ['crash'] } as const;
  let calls = 0;
  const counting: Hasher = (bytes) => {
    calls += 1;
    return platformHasher(bytes);
  };
  runSeed(repeatEvery, options, counting);
  const ofOneRun = calls;
  // Returns different ids from the second run on, which makes the run nondeterministic.
  const changing: Hasher = (bytes) => {
    calls += 1;
    const id = platformHasher(bytes);
    return calls > 2 * ofOneRun ? (`${id.slice(16)}${id.slice(0, 16)}` as Checksum) : id;
  };
  expect(executeRun(repeatEvery, options, changing).failure?.kind).toBe('nondeterminism');
  expect(executeRun(repeatEvery, options, platformHasher).failure).toBeNull();
  calls = 0;
  expect(executeRun(repeatEvery + 1, options, changing).failure).toBeNull();
});

test('a summary aggregates the statistics of the runs', () => {
  const tally = new Tally();
  const seconds = [9.9, 10, 11, 30];
  for (const [i, simulatedSeconds] of seconds.entries()) {
    const faults: Record<string, number> = i === 2 ? { crash: 4, loss: 0 } : { crash: 4, rot: 1 };
    const more = { viewChanges: i, restartsDuringViewChange: i === 3 ? 1 : 0, marks: i > 1 ? ['a', 'b'] : ['a'] };
    tally.add(i, { ...stats, ...more, acknowledged: 200 + i, simulatedSeconds, faults }, i === 1 ? 7 : 2);
  }
  expect(tally.summary()).toMatchObject({
    // One is too short, one has a single kind of fault that struck.
    counted: 2,
    acknowledged: { min: 200, p10: 200, median: 201, p90: 203, max: 203, mean: 201.5 },
    faultKinds: { min: 1, max: 2 },
    viewChanges: { min: 0, median: 1, max: 3 },
    runsWithViewChange: 3,
    runsWithRestartDuringViewChange: 1,
    faults: { crash: { runs: 4, times: 16 }, rot: { runs: 3, times: 3 } },
    marks: { a: 4, b: 2 },
    slowest: { seed: 1, wallSeconds: 7 },
  });
});

test('a long campaign fails if no run reached a coverage mark, and names the mark', async () => {
  const [left, ...taken] = coverageMarks;
  const of = (runs: number, options: CampaignOptions = {}) => {
    const run: Runner['run'] = async (seed) => ({
      seed,
      failure: null,
      traceHash: '0'.repeat(16),
      stats: { ...stats, marks: taken },
      wallSeconds: 1,
    });
    return simulate({ ...options, seed: 1, runs, runner: { width: 1, run } });
  };
  expect((await of(20_000)).untested).toEqual([left]);
  expect((await of(1000)).untested).toEqual([]);
  // Three replicas that only crash cannot reach every mark.
  expect((await of(20_000, { nodes: 3, faults: ['crash'] })).untested).toEqual([]);
});

test('a run without statistics counts as a failure and adds no simulated time', async () => {
  const lost: Runner = {
    width: 2,
    run: async (seed) => ({
      seed,
      failure: { kind: 'fatal', message: 'gone' },
      traceHash: '0'.repeat(16),
      stats: null,
      wallSeconds: 1,
    }),
  };
  const report = await simulate({ seed: 1, runs: 2, runner: lost });
  expect(report).toMatchObject({ runs: 2, passed: 0, simulatedSeconds: 0 });
  expect(report.failures).toHaveLength(2);
});

import { describe, expect, test } from 'vitest';
import type { FailureKind } from '../src/checkers/checker.ts';
import type { Plants, RunOptions } from '../src/options.ts';
import type { Execute, RunResult } from '../src/run.ts';
import { optionsOf, sizeOf } from '../src/shrink/candidate.ts';
import { formatSchedule, parseSchedule, scheduleOf } from '../src/shrink/schedule.ts';
import { drive, execute } from './drive-shrinker.ts';
import { executedTwice, readsBeforeInherited } from './plants.ts';
import { staleReadAfter } from './stale-read.ts';

interface Planted {
  readonly name: string;
  readonly plants: Plants;
  readonly checker: FailureKind;
  readonly options: RunOptions;
  /** The first seed to try when searching for a failing run. */
  readonly firstSeed: number;
}

const planted: readonly Planted[] = [
  {
    name: 'a read before the inherited ops',
    plants: readsBeforeInherited,
    checker: 'stale-read',
    options: staleReadAfter(10_000_000),
    firstSeed: 1,
  },
  {
    name: 'a request executed twice',
    plants: executedTwice,
    checker: 'exactly-once',
    options: { nodes: 3, faults: ['client-cut', 'crash'], seconds: 10 },
    firstSeed: 43,
  },
];

/**
 * The first run that is worth shrinking: one that ran for long before it failed. Even a shrunk run with one fault
 * can have over 600 events, so a tenth of the run must be well above that.
 */
function findFailing({ plants, checker, options, firstSeed }: Planted): RunResult {
  for (let seed = firstSeed; seed < 200; seed++) {
    const result = execute(seed, { ...options, plants });
    if (result.failure?.kind === checker && result.stats.events > 10_000) return result;
  }
  throw new Error(`no seed is caught by ${checker}`);
}

describe('a planted failure', () => {
  test.each(planted)(
    '$name shrinks to a tenth, and its schedule file reproduces it',
    (plant) => {
      const failing = findFailing(plant);
      const withPlant: Execute = (seed, options) => execute(seed, { ...options, plants: plant.plants });
      const { candidate, result, size, original } = drive(
        failing,
        withPlant,
        (progress) => progress.runs === 250 || progress.smallest.events <= progress.original.events / 10,
      );
      expect(size.events).toBeLessThanOrEqual(original.events / 10);
      expect(size.actions).toBeLessThanOrEqual(original.actions);
      const schedule = scheduleOf({
        candidate,
        failure: result.failure ?? { kind: plant.checker, message: '', atUs: 0 },
        traceHash: result.traceHash,
        size,
        original: { result: failing, size: original },
      });
      const read = parseSchedule(formatSchedule(schedule));
      expect(read).toEqual({ ok: true, value: schedule });
      const again = withPlant(schedule.seed, optionsOf(schedule));
      expect(again.traceHash).toBe(schedule.traceHash);
      expect(again.failure?.kind).toBe(plant.checker);
      expect(sizeOf(again)).toEqual(size);
      // The same faults pass without the planted bug, so the bug causes the failure.
      expect(execute(schedule.seed, optionsOf(schedule)).failure).toBeNull();
    },
    480_000,
  );
});

import { expect, test, vi } from 'vitest';
import { replayCommand, simulate } from '../src/entry.ts';

const failure = { kind: 'moves', message: 'both clusters accept a write' };
vi.mock('../src/run.ts', () => ({
  runSeed: (_seed, { moves }) => ({ traceHash: '', stats: null, failure: moves ? failure : null }),
}));

test('a campaign also moves tenants in every 20th seed, and marks such a failure for its replay', async () => {
  const { failures } = await simulate({ seed: 1, runs: 40 });
  expect(failures).toEqual([10, 30].map((seed) => ({ seed, moves: true, ...failure })));
  expect(replayCommand(10, { moves: true })).toBe('kimberlite sim --seed 10 --runs 1 --moves');
});

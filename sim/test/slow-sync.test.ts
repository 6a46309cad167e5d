import { expect, test } from 'vitest';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { slowSyncRun } from '../src/nemesis/slow-sync.ts';
import { runSeed } from '../src/run.ts';
import { sample } from './sample.ts';

test.each(sample([1, 2, 3, 4], 1))('a backup catches up with one slow state sync under writes, seed %i', (seed) => {
  const { failure, stats } = runSeed(seed, slowSyncRun, platformHasher);
  expect(failure).toBeNull();
  expect(stats.marks).toEqual(expect.arrayContaining(['checkpoint-installed', 'segments-fetched', 'headers-fetched']));
});

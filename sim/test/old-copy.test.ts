import { expect, test } from 'vitest';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { oldCopyRun } from '../src/nemesis/old-copy.ts';
import { runSeed } from '../src/run.ts';
import { sample } from './sample.ts';

test.each(sample([1, 2, 3, 4], 1))('a replica that starts from an old copy loses no write, seed %i', (seed) => {
  expect(runSeed(seed, oldCopyRun(seed % 2 === 0 ? 5 : 3), platformHasher).failure).toBeNull();
});

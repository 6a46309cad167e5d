import { expect, test } from 'vitest';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import type { Scenario } from '../src/nemesis/scenario.ts';
import { runSeed } from '../src/run.ts';
import { sample } from './sample.ts';

/** Checks the packs as a node does after a start and after a change to a file. */
const ploy: Scenario = function* (stage) {
  for (let round = 0; round < 40; round++) {
    yield stage.after(100_000);
    for (const machine of stage.cluster.machines) machine.input(() => machine.host?.checkPacks());
  }
};

// A seed that loses only the indexes of packs does not fit, because a replica rebuilds those without fetching.
test.each(sample([1, 2, 3, 6], 1))('replicas check their packs amid losses and crashes, seed %i', (seed) => {
  const options = { nodes: 3, seconds: 4, faults: ['lose-pack', 'crash-in-packs'], ploy } as const;
  const { failure, stats } = runSeed(seed, options, platformHasher);
  expect(failure).toBeNull();
  expect(stats.marks).toContain('segments-fetched');
});

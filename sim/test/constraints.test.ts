import { expect, test } from 'vitest';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { runSeed } from '../src/run.ts';

test.each([2, 3])('references and checks outlive crashes and checkpoints (seed %i)', (seed) => {
  const workload = { keys: 4, window: 2, thinkUs: 30_000, plenty: 200, readRate: 0.1, sharedRate: 0, orderRate: 0.8 };
  const plan = { clients: ['sdk', 'plain'] as const, workload, checkpointInterval: 16 };
  const { failure } = runSeed(seed, { nodes: 3, seconds: 2, faults: ['crash', 'lose-machine'], plan }, platformHasher);
  expect(failure).toBeNull();
});

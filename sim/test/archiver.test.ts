import { runSeed } from '@kimberlite/sim';
import { expect, test } from 'vitest';

test.each([1, 3])(
  '%i nodes hold the log for an archiver that stops, through crashes',
  (nodes) => {
    const plan = { hasArchiver: true, checkpointInterval: 16, broken: [] };
    expect(runSeed(1, { nodes, faults: ['crash', 'crash-all'], seconds: 4, plan }).failure).toBeNull();
  },
  120_000,
);

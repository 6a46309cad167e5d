import type { RunOptions } from '../src/options.ts';
import { readsBeforeInherited } from './plants.ts';

/**
 * A run in which most seeds end in a stale read. Primary 1 commits its last ops with replica 2 alone and fails at
 * `crashUs`. Replica 2 restarts, so it forgets that they are committed. As the next primary it answers reads while the
 * slow disk of replica 0 delays their commit.
 */
export const staleReadAfter = (
  crashUs: number,
  outage: 'crash' | 'pause' = 'crash',
  keys = 1,
): Omit<RunOptions, 'ploy'> => ({
  nodes: 3,
  seconds: crashUs / 1_000_000 + 2,
  faults: [],
  plants: readsBeforeInherited,
  plan: {
    clients: ['sdk', 'plain', 'sdk', 'plain', 'sdk'],
    workload: { keys, window: 1, thinkUs: 30_000, plenty: 10_000, readRate: 0.5, sharedRate: 0 },
  },
  script: [
    { kind: 'one-way', atUs: crashUs - 100_000, links: [[1, 0]], forUs: 100_000 },
    { kind: 'slow-disk', atUs: crashUs, replica: 0, factor: 40, forUs: 1_500_000 },
    { kind: outage, atUs: crashUs, replica: 1, forUs: 1_500_000 },
    { kind: 'crash', atUs: crashUs, replica: 2, forUs: 1_000 },
    { kind: 'calm', atUs: crashUs + 2_000_000 },
  ],
});

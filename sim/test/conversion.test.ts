import { expect, test } from 'vitest';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import type { FaultAction } from '../src/nemesis/action.ts';
import { runSeed } from '../src/run.ts';
import { sample } from './sample.ts';

const workload = { keys: 4, window: 1, thinkUs: 50_000, plenty: 60, readRate: 0.1, sharedRate: 0.1, documents: 32 };
const cases = [3, 1].flatMap((nodes) =>
  [3, 2, 1].flatMap((startVersion) => [1, 2_500].map((afterUs) => ({ nodes, startVersion, afterUs }))),
);

test.each(sample(cases, 1))(
  '$nodes nodes of version $startVersion lose power from $afterUs us into their conversion',
  ({ nodes, startVersion, afterUs }) => {
    const faults = Array.from({ length: nodes }, (_, replica): FaultAction[] => [
      {
        kind: 'crash-in-packs',
        atUs: 0,
        replica,
        call: 'write',
        keeps: 'some',
        afterUs: afterUs + 1_500 * replica,
        forUs: 50_000,
      },
      { kind: 'upgrade', atUs: 600_000 + 200_000 * replica, replica, forUs: 50_000 },
    ]);
    const script: FaultAction[] = [...faults.flat(), { kind: 'calm', atUs: 2_900_000 }];
    const plan = { workload, clients: ['sdk', 'sdk'], checkpointInterval: 8, broken: [], acknowledgedMin: 20 } as const;
    const options = { nodes, startVersion, seconds: 3, faults: ['upgrade', 'crash-in-packs'], plan, script } as const;
    const { failure, stats } = runSeed(afterUs + startVersion, options, platformHasher);
    expect(failure).toBeNull();
    expect(stats.faults['crash-in-packs']).toBe(nodes);
    expect(stats.marks).toContain('segments-adopted');
  },
);

import { type RandomState, randomPick } from '@kimberlite/base';
import type { RunOptions } from './options.ts';
import type { RunPlan } from './plan.ts';

/**
 * Selects the seeds that run with small disks. They are few, because such a run costs as much as several ordinary ones.
 */
export const smallDiskSeeds = { every: 40, remainder: 33 } as const;
/**
 * The disk sizes to draw from. On the larger disk, the rows take much more space than the node keeps free. On the
 * smaller one, the log does.
 */
const disksBytes = [16 * 2 ** 20, 32 * 2 ** 20];

/**
 * Makes some runs begin by filling small disks, unless the options fix part of the plan. `random` must be a separate
 * stream, so that these draws do not shift the others.
 */
export function withSmallDisks(seed: number, random: RandomState, plan: RunPlan, options: RunOptions): RunPlan {
  const { nodes, faults, seconds, startVersion, actions, moves } = options;
  const isFree = (options.plan ?? nodes ?? faults ?? seconds ?? startVersion ?? actions ?? moves) === undefined;
  if (!isFree || seed % smallDiskSeeds.every !== smallDiskSeeds.remainder) return plan;
  return {
    ...plan,
    diskBytes: randomPick(random, disksBytes),
    nodes: randomPick(random, [1, 3, 3, 3]),
    weak: [],
    broken: [],
    faults: ['crash'],
    exceeds: false,
    // Use only SDK clients, because the plain client keeps retrying a write that is refused for lack of space.
    clients: ['sdk', 'sdk'],
    workload: { keys: 4, window: 1, thinkUs: 200_000, plenty: 200, readRate: 0.2, sharedRate: 0 },
    acknowledgedMin: 50,
    checkpointInterval: randomPick(random, [48, 16_384]),
    scrubSeconds: 600,
  };
}

import { type RandomState, randomPick } from '@kimberlite/base';
import type { RunOptions } from './options.ts';
import type { RunPlan } from './plan.ts';

/** One seed in four gets costly replays, and another a small idempotency window. */
const seeds = { every: 4, costlyReplay: 2, smallWindow: 0 } as const;
/** With these, a checkpoint is due after some tens or hundreds of requests. */
const replayCostFactors = [1_000, 4_000, 8_000];
const keyWindows = [6, 12, 20];

/**
 * Brings two limits within the reach of some runs, unless the options fix part of the plan: the bound on replay, and
 * the size of an idempotency window. `random` must be a separate stream, so that these draws do not shift the others.
 */
export function withNearLimits(seed: number, random: RandomState, plan: RunPlan, options: RunOptions): RunPlan {
  const { faults, seconds, startVersion, actions, moves } = options;
  const isFree = (options.plan ?? faults ?? seconds ?? startVersion ?? actions ?? moves) === undefined;
  if (!isFree || plan.diskBytes !== undefined) return plan;
  const remainder = seed % seeds.every;
  if (remainder === seeds.costlyReplay) return { ...plan, replayCostFactor: randomPick(random, replayCostFactors) };
  return remainder === seeds.smallWindow ? { ...plan, keyWindow: randomPick(random, keyWindows) } : plan;
}

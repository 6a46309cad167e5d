import type { RunOptions } from './options.ts';
import type { RunPlan } from './plan.ts';

/** Selects the seeds with channels: one in four, and none of those that `withNearLimits` takes. */
const seeds = { every: 4, remainder: 3 } as const;

/** Adds the workload of channels to some runs, unless the options fix part of the plan. It draws nothing. */
export function withChannels(seed: number, plan: RunPlan, options: RunOptions): RunPlan {
  const { faults, seconds, startVersion, actions, moves } = options;
  const isFree = (options.plan ?? faults ?? seconds ?? startVersion ?? actions ?? moves) === undefined;
  if (!isFree || seed % seeds.every !== seeds.remainder) return plan;
  return { ...plan, workload: { ...plan.workload, channelRate: 0.3 } };
}

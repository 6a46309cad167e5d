import type { RunOptions } from '@kimberlite/sim';
import type { World } from './canary.ts';

/** The options for running a seed in this world, both with and without the bug. */
export function runOptionsOf(world: Exclude<World, { readonly type: 'degraded' }>): RunOptions {
  if (world.type === 'ordinary') return { actions: false };
  const { nodes, faults, seconds, plan, scenario } = world;
  return {
    nodes,
    faults,
    seconds,
    ...(plan === undefined ? {} : { plan }),
    ...(scenario === undefined ? {} : { ploy: scenario }),
  };
}

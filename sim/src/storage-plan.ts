import { type RandomState, randomChance, randomPick } from '@kimberlite/base';
import { isSegmentFault, segmentFaultKinds } from './nemesis/kinds.ts';
import type { RunOptions } from './options.ts';
import type { RunPlan } from './plan.ts';

/** The share of runs whose state is larger than their caches. */
const storageRunsRate = 0.4;
/** The chance of each kind of segment fault in such a run. */
const faultRate = 0.5;
/** The cache sizes to draw from, ranging from one that keeps no page to one that keeps every page. */
const cachesBytes = [1, 65_536, 65_536, 262_144, 1_048_576, 67_108_864];
const documentCounts = [48, 96, 256];
/** The number of documents on a network with little bandwidth, where more would take too long to transfer. */
const fewDocuments = 16;
const checkpointIntervals = [8, 16, 24];

/**
 * Adds small caches, a large table and faults of stored segments to some of the plans that the options leave to the
 * seed. If the options ask for such a fault, it always adds the caches and the table. `random` must be a separate
 * stream, so that these draws do not shift the others.
 */
export function withStorage(random: RandomState, plan: RunPlan, options: RunOptions): RunPlan {
  const isFree = (options.plan ?? options.faults ?? options.seconds ?? options.startVersion) === undefined;
  if (!(isFree ? randomChance(random, storageRunsRate) : options.faults?.some(isSegmentFault))) return plan;
  const documents = plan.faults.includes('narrow-network') ? fewDocuments : randomPick(random, documentCounts);
  const { plan: pinned = {} } = options;
  return {
    ...plan,
    faults: [...plan.faults, ...segmentFaultKinds.filter(() => isFree && randomChance(random, faultRate))],
    cachesBytes: pinned.cachesBytes ?? cachesBytes,
    checkpointInterval:
      pinned.checkpointInterval ?? Math.min(plan.checkpointInterval, randomPick(random, checkpointIntervals)),
    workload: pinned.workload ?? { documents, ...plan.workload },
  };
}

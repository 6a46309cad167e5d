import { UsageFailure } from '@kimberlite/tooling';

/** Parses `drill --nodes`. */
export function nodeCount(text: string): 3 | 5 {
  if (text === '3') return 3;
  if (text === '5') return 5;
  throw new UsageFailure(
    `--nodes must be 3 or 5, not "${text}": a drill needs an odd number of nodes that survives a failure.`,
  );
}

/** A dev cluster may also be a single node, which a failover drill cannot use. */
export type DevNodeCount = 1 | 3 | 5;

export const isDevNodeCount = (value: unknown): value is DevNodeCount => value === 1 || value === 3 || value === 5;

/** Parses `dev --nodes`. */
export function devNodeCount(text: string): DevNodeCount {
  const count = Number(text);
  if (isDevNodeCount(count) && String(count) === text) return count;
  throw new UsageFailure(`--nodes must be 3 or 5, or 1 for a node without replication, not "${text}".`);
}

export const nodesText = (count: number): string => (count === 1 ? '1 node' : `${count} nodes`);

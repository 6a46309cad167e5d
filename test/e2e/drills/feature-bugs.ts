import { host, kernel, silence } from '../../../sim/canaries/canary.ts';
import { halfTransactions } from '../../../sim/canaries/execution.ts';
import type { Patch } from '../../../sim/canaries/patched-copy.ts';

/** A resumed watch repeats its last changes. */
const repeatedChanges = host('{ through: after, taken: 0 }', '{ through: Math.max(0, after - 3), taken: 0 }');

/** Rows, including locks, expire after half of their TTL. */
const halfLives = kernel('draft.timestamp + ttlMs * 1000', 'draft.timestamp + ttlMs * 500');

/**
 * One bug for each feature of the mixed workload; locks and timers share one. Assertions are off, or the nodes would
 * stop at a partial transaction before a client saw it.
 */
export const featureBugs: readonly Patch[] = [silence, ...halfTransactions, repeatedChanges, halfLives];

import { host, kernel, silence } from '../../../sim/canaries/canary.ts';
import { halfTransactions } from '../../../sim/canaries/execution.ts';
import type { Patch } from '../../../sim/canaries/patched-copy.ts';

/** A watch that goes on somewhere hears once more of what it was told last. */
const toldTwice = host('{ through: after, taken: 0 }', '{ through: Math.max(0, after - 3), taken: 0 }');

/** Rows live half as long as they were given, and a lock is such a row. */
const halfLives = kernel('draft.timestamp + ttlMs * 1000', 'draft.timestamp + ttlMs * 500');

/**
 * One of each kind that a mixed workload uses; locks have the one of timers. Assertions are silent, or the nodes would stop
 * at half a transaction before a client sees any of it.
 */
export const featureBugs: readonly Patch[] = [silence, ...halfTransactions, toldTwice, halfLives];

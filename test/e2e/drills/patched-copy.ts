import { host, silence, vsr } from '../../../sim/canaries/canary.ts';
import { executedTwice as forgetsRequests, readsWithoutRound } from '../../../sim/canaries/execution.ts';
import { type Patch, shippedBin as findShippedBin } from '../../../sim/canaries/patched-copy.ts';

// Bugs are injected as in `sim/canaries`, where most of these are defined.
export { readsWithoutRound } from '../../../sim/canaries/execution.ts';
export { patchedCopy } from '../../../sim/canaries/patched-copy.ts';

export const shippedBin: string = findShippedBin();

/**
 * Queries are answered without a confirmation round, and as soon as they are read. A node otherwise reads all sockets
 * first, and again after every 5 ms of inputs. A peer's message about the next view would then hide the bug.
 */
export const readsAtOnce: readonly Patch[] = [
  ...readsWithoutRound,
  host(
    '?? this.access.holderOf(connection)));\n                return this.responses.scheduleFlush();',
    '?? this.access.holderOf(connection)));\n                return this.flush();',
  ),
  { directory: 'packages/node', find: 'const iterationMs = 5;', replace: 'const iterationMs = Infinity;' },
];

/** A resent request runs again. Assertions are off, or the nodes would stop before a client saw that. */
export const executedTwice: readonly Patch[] = [silence, ...forgetsRequests];

/** A stopping primary hands over without waiting for its started actions. */
export const abortsStartedActions: readonly Patch[] = [
  { directory: 'packages/node', find: 'actions.unfinished === 0 || graceMs === 0', replace: 'true' },
];

/** Nodes take a write for durable while it is only in the page cache. */
export const skipsSyncs: readonly Patch[] = [
  { directory: 'packages/node', find: 'fs.constants.O_RDWR | fs.constants.O_DSYNC', replace: 'fs.constants.O_RDWR' },
];

/** The primary commits an op as soon as any one replica has it, which may be the primary itself. */
export const acknowledgesEarly: readonly Patch[] = [
  vsr('acks.get(commit + 1) ?? 0) >= r.quorums.replication', 'acks.get(commit + 1) ?? 0) >= 1'),
];

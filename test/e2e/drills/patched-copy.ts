import { host, vsr } from '../../../sim/canaries/canary.ts';
import { readsWithoutRound } from '../../../sim/canaries/execution.ts';
import { type Patch, shippedBin as findShippedBin } from '../../../sim/canaries/patched-copy.ts';

// The simulator's canaries (`sim/canaries`) own how bugs are planted, and most of these bugs are among them.
export { executedTwice, readsWithoutRound } from '../../../sim/canaries/execution.ts';
export { patchedCopy } from '../../../sim/canaries/patched-copy.ts';

export const shippedBin: string = findShippedBin();

/**
 * Queries are answered without a round, and as they are read. A turn of a node reads all its sockets before it looks at any
 * query, and one frame of a peer that tells it of the next view would hide what it does.
 */
export const readsAtOnce: readonly Patch[] = [
  ...readsWithoutRound,
  host(
    'this.asked.push(queryOf(client, message.query));\n                return this.scheduleTurn();',
    'this.asked.push(queryOf(client, message.query));\n                return this.endTurn();',
  ),
];

/** The primary commits an op as soon as any one replica has it, which may be the primary itself. */
export const acknowledgesEarly: readonly Patch[] = [
  vsr('acks.get(commit + 1) ?? 0) >= r.quorums.replication', 'acks.get(commit + 1) ?? 0) >= 1'),
];

import { host } from '../../sim/canaries/canary.ts';
import { readsWithoutRound } from '../../sim/canaries/execution.ts';
import { type Patch, shippedBin as findShippedBin } from '../../sim/canaries/patched-copy.ts';

// The bugs of these drills are canaries of the simulator too (`sim/canaries`), which owns how they are planted.
export { executedTwice } from '../../sim/canaries/execution.ts';
export { patchedCopy } from '../../sim/canaries/patched-copy.ts';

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

import { isInForce, pipelineMax, replayUsMax } from '@kimberlite/base';
import type { Checker, Fail } from './checker.ts';
import type { LedgerView } from './ledger.ts';

/** The checkpoints that may be due but unfinished before the primary stops preparing. */
const unfinishedMax = 2;

/**
 * The work of a replay is bounded: no op commits while too much of it lies after the newest checkpoint that any
 * superblock has named. Each interval may end with one op that exceeds it, and a full pipeline may follow.
 */
export function replayBound(ledger: LedgerView, fail: Fail): Checker {
  /** By op: the work of all ops up to it. */
  const totalUs = [0];
  let [checkpoint, opUsMax] = [0, 0];
  ledger.onEntry(({ request: { op, version = 1 }, replayUs }) => {
    while (totalUs.length <= op) totalUs.push(totalUs.at(-1) ?? 0);
    if (!isInForce('bounded-replay', version)) return;
    const upTo = (last: number): number => totalUs[Math.max(0, Math.min(op, last))] ?? 0;
    totalUs[op] = upTo(op) + replayUs;
    opUsMax = Math.max(opUsMax, upTo(op) - upTo(op - 1));
    const afterUs = upTo(op - pipelineMax) - upTo(checkpoint);
    if (afterUs > unfinishedMax * (replayUsMax + opUsMax))
      fail('replay-bound', `op ${op} commits with ${afterUs} us to replay after the checkpoint at op ${checkpoint}`);
  });
  return {
    name: 'replay-bound',
    superblockWritten: (_, superblock) => {
      checkpoint = Math.max(checkpoint, superblock.checkpoint);
    },
  };
}

import { isCrowdedOut } from '@kimberlite/kernel';
import { decodeOutcomes, isHaltedReply } from './outcomes.ts';

/** How many commands of a halted request were not run, and so will be sent again. 0 for any other reply. */
export function countNotRun(reply: Uint8Array): number {
  const outcomes = isHaltedReply(reply) ? decodeOutcomes(reply) : null;
  return outcomes?.ok === true ? outcomes.value.filter((each) => !each.ok && isCrowdedOut(each.error)).length : 0;
}

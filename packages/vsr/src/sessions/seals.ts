import { crc32 } from '@kimberlite/base';
import type { Outcome, SessionEntry } from './state.ts';

const mix = (hash: number, value: number): number =>
  Math.imul(hash ^ value ^ Math.floor(value / 0x1_0000_0000), 0x9e37_79b1) ^ (hash >>> 15);

const outcomeSeal = ({ op, timestamp, body }: Omit<Outcome, 'seal'>): number => mix(mix(crc32(body), op), timestamp);

export function sealedOutcome(outcome: Omit<Outcome, 'seal'>): Outcome {
  const { checksum, op, timestamp, body } = outcome;
  return { checksum, op, timestamp, body, seal: outcomeSeal(outcome) };
}

function sessionSeal({ session, floor, outcomes, lastOp, executed, outcomeBytes }: SessionEntry): number {
  return mix(mix(mix(mix(mix(mix(7, session), floor), outcomes.size), lastOp), executed), outcomeBytes);
}

/** Updates the entry's checksum. Call it after every change, or the audit will report corruption. */
export function seal(entry: SessionEntry): void {
  entry.seal = sessionSeal(entry);
}

/** Whether the entry still matches its checksum. */
export const isIntact = (entry: SessionEntry): boolean => entry.seal === sessionSeal(entry);
export const isOutcomeIntact = (outcome: Outcome): boolean => outcome.seal === outcomeSeal(outcome);

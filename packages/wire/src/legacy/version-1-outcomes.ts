import { type Outcome, withVersion1Wording } from '@kimberlite/kernel';
import { cutOutcome, encodeOrCut } from '../client/outcomes.ts';

/** Like `encodeOutcomes`, with the frozen messages that protocol version 1 stores. */
export function encodeVersion1Outcomes(outcomes: readonly Outcome[], isTooMuch: boolean): Uint8Array {
  return encodeOrCut(outcomes.map(withVersion1Wording), isTooMuch, (outcome) =>
    withVersion1Wording(cutOutcome(outcome)),
  );
}

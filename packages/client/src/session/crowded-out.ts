import type { Outcome } from '@kimberlite/kernel';
import type { Call } from './call-records.ts';

// The commands of one op share limits, and a command that exceeds them is rejected without effect. The client can
// resend it transparently as long as no later call has taken effect.

/** A command with this much `replyShare` is likely to exceed those limits, so later calls wait for its outcome. */
export const isLarge = ({ replyShare }: Call): boolean => replyShare >= 0.5;

const isCrowdedOut = (outcome: Outcome): boolean =>
  !outcome.ok && outcome.error.code === 'QuotaExceeded' && outcome.error.scope === 'batch';

/** The index from which all outcomes are such rejections. */
export const crowdedOutFrom = (outcomes: readonly Outcome[]): number =>
  outcomes.findLastIndex((outcome) => !isCrowdedOut(outcome)) + 1;

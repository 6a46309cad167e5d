import type { AppliedEffects, Logger } from '@kimberlite/host';
import type { NodeMetrics } from './admin/metrics.ts';

// The parts of a kernel's effects that this file reads; everything else passes by.

interface Alert {
  readonly type: 'TriggerAlert';
  readonly alert: string;
  readonly message: string;
}

/** A row whose time had come, in microseconds. */
interface Expired {
  readonly change: 'expire';
  readonly timestamp: number;
  readonly before: { readonly expiresAt: number };
}

const isAlert = (effect: unknown): effect is Alert =>
  typeof effect === 'object' && effect !== null && 'type' in effect && effect.type === 'TriggerAlert';

const isExpired = (effect: unknown): effect is Expired =>
  typeof effect === 'object' && effect !== null && 'change' in effect && effect.change === 'expire';

/**
 * What the state machine asks of the world outside, once per committed op. Writing the log and answering clients happen
 * in the host; alerts are said here, by the primary alone and never on replay (pitfall 40). An op that two primaries commit,
 * one before and one after a failover, is told of by both: better than by nobody.
 */
export function createAppliedEffects(logger: Logger, metrics: NodeMetrics): AppliedEffects {
  return {
    execute: ({ op, primary, isOld, effects }) => {
      metrics.count('ops_applied_total', 1);
      if (!primary || isOld) return;
      for (const effect of effects) {
        if (isExpired(effect)) {
          metrics.count('rows_expired_total', 1);
          metrics.count('rows_expired_late_seconds_total', (effect.timestamp - effect.before.expiresAt) / 1_000_000);
        }
        if (!isAlert(effect)) continue;
        metrics.count('alerts_total', 1);
        logger.write('warn', effect.message, { alert: effect.alert, op });
      }
    },
  };
}

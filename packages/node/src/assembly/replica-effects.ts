import type { AppliedEffects, Logger } from '@kimberlite/host';
import type { NodeMetrics } from '../metrics/metrics.ts';

// The fields of the kernel's effects that this file reads. Other effects are ignored.

interface Alert {
  readonly type: 'TriggerAlert';
  readonly alert: string;
  readonly message: string;
}

/** An expired row. Times are in microseconds. */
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
 * Counts applied ops and expired rows, and logs alerts. Only the primary reports expiries and alerts, and never on
 * replay, which would repeat them (pitfall 40a in sim/PITFALLS.md). Around a failover both primaries may log one alert,
 * which is better than losing it.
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

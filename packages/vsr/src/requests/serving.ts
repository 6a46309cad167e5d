import { isNormalPrimary } from '../core/role.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import type { RefusalReason } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';

/** Why this replica currently refuses all requests, or null if it is serving. */
export function whyNotServing<S>(r: Replica<S>): RefusalReason | null {
  if (r.shutdown.stopping) return 'stopping';
  if (r.status === 'recovering-head') return 'recovering';
  if (r.status === 'view-change' || r.shutdown.transfer !== null) return 'view-change';
  if (!isNormalPrimary(r)) return 'not-primary';
  if (mayHaveDiverged(r)) return 'quarantined';
  if (r.detector.silent) return 'unavailable';
  return r.intake.serving && r.execution.partial === null ? null : 'recovering';
}

import { isNormalPrimary } from '../core/role.ts';
import type { Replica } from '../replica.ts';

export interface ShutdownState {
  stopping: boolean;
  stopped: boolean;
  /** When a stopping primary leaves even without having handed over. */
  deadlineUs: number;
}

export const createShutdownState = (): ShutdownState => ({ stopping: false, stopped: false, deadlineUs: 0 });

export const cloneShutdownState = (shutdown: ShutdownState): ShutdownState => ({ ...shutdown });

/** The next view has begun, and this replica gave it its do_view_change if it was needed. */
export function finishStop<S>(r: Replica<S>): void {
  if (r.shutdown.stopping && !isNormalPrimary(r)) emitStopped(r);
}

/** `step` says so behind everything else: after it the host takes no write any more. */
export function emitStopped<S>(r: Replica<S>): void {
  r.shutdown.stopped = true;
}

import { isNormalPrimary } from '../core/role.ts';
import type { Replica } from '../replica.ts';

export interface ShutdownState {
  stopping: boolean;
  stopped: boolean;
  /** When a stopping primary exits even if it has not handed over. */
  deadlineUs: number;
  /**
   * The phase of a transfer, during which the primary refuses requests. It ends with the view, or by the `stop` timer.
   */
  transfer: 'draining' | 'voted' | null;
}

export const createShutdownState = (): ShutdownState => ({
  stopping: false,
  stopped: false,
  deadlineUs: 0,
  transfer: null,
});

export const cloneShutdownState = (shutdown: ShutdownState): ShutdownState => ({ ...shutdown });

/** Completes a shutdown once the next view has started and no longer needs this replica's do_view_change. */
export function finishStop<S>(r: Replica<S>): void {
  if (r.shutdown.stopping && !isNormalPrimary(r)) emitStopped(r);
}

/** Makes `step` emit `stopped` as its last effect, because the host accepts no writes after that. */
export function emitStopped<S>(r: Replica<S>): void {
  r.shutdown.stopped = true;
}

import type { RecoveredLog } from '@kimberlite/base';

export interface RecoveryState {
  recovered: RecoveredLog;
  /** Highest op found by the boot's recovery. */
  readonly foundHead: number;
}

export const createRecoveryState = (recovered: RecoveredLog): RecoveryState => ({
  recovered,
  foundHead: recovered.head,
});

export const cloneRecoveryState = (recovery: RecoveryState): RecoveryState => ({ ...recovery });

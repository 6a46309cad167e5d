import { isRollbackNotice } from '../session/rollback-notice.ts';
import type { Notice } from '../session/session-types.ts';

/**
 * The default `onNotice`. It prints only the notice that the cluster's position went back, because lost writes must not
 * go unreported.
 */
export function warnOfRollback(notice: Notice): void {
  if (isRollbackNotice(notice)) console.warn(`kimberlite: ${notice.message}`);
}

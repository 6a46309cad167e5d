import { isRollbackNotice } from '../session/rollback-notice.ts';
import type { Notice } from '../session/session-types.ts';

/** The `onNotice` of a client without one. Lost writes must not go unreported. */
export function warnOfRollback(notice: Notice): void {
  if (isRollbackNotice(notice)) console.warn(`kimberlite: ${notice.message}`);
}

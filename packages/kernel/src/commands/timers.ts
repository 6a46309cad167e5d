import { assert } from '@kimberlite/base';
import { removeRow } from './apply-row.ts';
import type { Draft } from '../state/draft.ts';
import { nextExpiry } from '../state/expiry.ts';
import { expiredRowsMax } from '../limits.ts';

// Time passes in the log alone: a row has expired when the TimerFired that takes it away is applied. The state says what
// is due, so one that comes late, early or twice takes just that, or nothing.

/** The one timer there is: for the row that expires first. */
const name = 'expiry';

/** Takes away the rows whose time has come, oldest first. */
export function fireTimers(draft: Draft): undefined {
  for (let fired = 0; fired < expiredRowsMax; fired++) {
    const due = nextExpiry(draft);
    if (due === null || due > draft.timestamp) return undefined;
    const table = draft.tables.get(draft.timers.ascend().value);
    const key = table?.expiries.ascend().value;
    const row = key === undefined ? undefined : table?.rows.get(key);
    assert(table !== undefined && key !== undefined && row !== undefined, 'an expiring row exists');
    removeRow(draft, table, key, row);
  }
  // What is left is due already, and the timer says so.
  return undefined;
}

/** After a command that changed which row expires first. */
export function tellTimer(draft: Draft): void {
  draft.timerMoved = false;
  const due = nextExpiry(draft);
  draft.emit(due === null ? { type: 'CancelTimer', name } : { type: 'SetTimer', name, due });
}

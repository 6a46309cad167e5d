import { assert } from '@kimberlite/base';
import { removeRow } from './apply-row.ts';
import type { Draft } from '../state/draft.ts';
import { nextExpiry } from '../state/expiry.ts';
import type { Effect } from '../effect.ts';
import { expiredRowsMax, timersChangeBytesMax, timersWorkMax } from '../limits.ts';
import { timersTable } from '../state/internal-tables.ts';
import { spentIn } from '../state/state.ts';
import { runScheduled } from './run-scheduled.ts';

// Time passes in the log alone: a row has expired when the TimerFired that takes it away is applied. The state says what
// is due, so one that comes late, early or twice takes just that, or nothing.

/** The one timer that the primary arms: for the first row to expire, which may be a row of `$timers`. */
const name = 'expiry';

/** Handles the row that expires first. Returns false if none is due, or if the op has no capacity left for its timer. */
function fireNext(draft: Draft): boolean {
  const due = nextExpiry(draft);
  if (due === null || due > draft.timestamp) return false;
  const table = draft.tables.get(draft.timers.ascend().value);
  const key = table?.expiries.ascend().value;
  const row = key === undefined ? undefined : table?.rows.get(key);
  assert(table !== undefined && key !== undefined && row !== undefined, 'an expiring row exists');
  if (table.name === timersTable) {
    const { opWork } = spentIn(draft, draft.op).writes;
    if (opWork > timersWorkMax || draft.storedChangeBytes > timersChangeBytesMax) return false;
    if (runScheduled(draft, table.tenantId, key)) return true;
  }
  removeRow(draft, table, key, row);
  return true;
}

/** Removes expired rows and runs due timers, earliest first. The primary proposes the command again while any remain due. */
export function fireTimers(draft: Draft): undefined {
  const effects: Effect[] = [];
  for (let fired = 0; fired < expiredRowsMax && fireNext(draft); fired++) {
    for (const effect of draft.holdEffects()) effects.push(effect);
  }
  for (const effect of effects) draft.emit(effect);
  return undefined;
}

/** After a command that changed which row expires first. */
export function tellTimer(draft: Draft): void {
  draft.timerMoved = false;
  const due = nextExpiry(draft);
  draft.emit(due === null ? { type: 'CancelTimer', name } : { type: 'SetTimer', name, due });
}

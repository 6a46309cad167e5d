import type { Expiring } from '../command.ts';
import type { Draft } from './draft.ts';
import { intKey, intOfKey } from '../values/key.ts';
import type { Edit, OrderedMap } from '../collections/ordered-map.ts';
import type { KernelState, TableState } from './state.ts';
import { addEntry } from '../pages/entry-map.ts';

// Rows that go away by themselves. Each table has those of its rows in the order of their times, and the state has the
// tables in the order of their first: so the next one is found at once, and a table that is dropped takes its own along.
// All of it follows from the rows, and none of it is encoded.

/** A row's place among those of its table. */
export const expiryKey = (expiresAt: number, rowKey: string): string => intKey(expiresAt) + rowKey;

/** Bytes of the time that a key begins with. */
const timeBytes = 8;

/** The table's place among those with rows that expire; undefined: it has none. */
export function timerKey(table: TableState): string | undefined {
  const first = table.expiries.ascend().key;
  return first === undefined ? undefined : first.slice(0, timeBytes) + table.key;
}

/** The earliest expiry of any row, in microseconds since 1970, or null if no row expires. */
export function nextExpiry({ timers }: Pick<KernelState, 'timers'>): number | null {
  const { key } = timers.ascend();
  return key === undefined ? null : intOfKey(key);
}

/** When a row that is written now is to expire; `before` is what it had. */
export function expiryOf(draft: Draft, { expiresAt, ttlMs }: Expiring, before?: number): number | undefined {
  if (ttlMs !== undefined) return draft.timestamp + ttlMs * 1000;
  if (typeof expiresAt !== 'number') return expiresAt === undefined ? before : undefined;
  // A time that is over already means now: nothing is late before it was written.
  return Math.max(expiresAt, draft.timestamp);
}

/** A state under construction, in a batch or from its encoding. */
interface Timers {
  readonly edit: Edit;
  timers: OrderedMap<string>;
}

/** Gives a row of an own table another time; undefined: it has none. True: the first of the table is another now. */
export function moveExpiry(
  into: Timers,
  table: TableState,
  rowKey: string,
  from: number | undefined,
  to: number | undefined,
): boolean {
  if (from === to) return false;
  const { edit } = into;
  const before = timerKey(table);
  if (from !== undefined) table.expiries = table.expiries.delete(expiryKey(from, rowKey), edit);
  if (to !== undefined) table.expiries = addEntry(table.expiries, expiryKey(to, rowKey), rowKey, edit);
  const after = timerKey(table);
  if (before === after) return false;
  if (before !== undefined) into.timers = into.timers.delete(before, edit);
  if (after !== undefined) into.timers = into.timers.set(after, table.key, edit);
  return true;
}

/** The table goes, and its timer with it. */
export function forgetTimer(draft: Draft, table: TableState): void {
  const key = timerKey(table);
  if (key === undefined) return;
  draft.timers = draft.timers.delete(key, draft.edit);
  draft.timerMoved = true;
}

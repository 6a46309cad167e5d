import type { TimerCall } from '@kimberlite/language';
import { keyPart, unpack } from '@kimberlite/language/packed';
import { isRecord, showRow } from '@kimberlite/language/values';
import { timerColumns } from '../../rows/internal-tables.ts';
import type { TableState } from '../../state/state.ts';
import type { TimerNotes } from '../../rows/timer-notes.ts';

/** A row of `$timers`. */
export type TimerRow = {
  readonly timer: string;
  readonly state: 'pending' | 'done' | 'failed';
  readonly dueAt: number | null;
  readonly everyMs: number | null;
  readonly scheduledAt: number;
  readonly session: number;
  readonly runs: number;
  readonly failures: number;
  readonly missed: number;
  readonly lastRunAt?: number | null;
  readonly lastError?: string | null;
  readonly lastErrorPart?: string | null;
  readonly transaction: Uint8Array | null;
};

export const timerKey = (timer: string): string => keyPart('text', false, timer);

export function readTimer(table: TableState | undefined, key: string): TimerRow | undefined {
  const row = table?.rows.get(key);
  return row && (showRow(timerColumns, row) as TimerRow);
}

/** Whether a timer's packed `transaction` is a call. That record has one member, and a transaction has more. */
export const isCall = (transaction: Uint8Array): boolean => transaction[4] === 1;

export type StoredCall = TimerCall & { readonly notes?: TimerNotes };

/** Undefined if the timer calls no mutation, or if memory is damaged. */
export function callOf(transaction: Uint8Array | null): StoredCall | undefined {
  if (transaction === null || !isCall(transaction)) return undefined;
  const stored = unpack(transaction);
  return stored.ok && isRecord(stored.value) ? (stored.value['call'] as StoredCall | undefined) : undefined;
}

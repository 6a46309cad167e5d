import { unpack } from '../codec/packed.ts';
import type { TimerCall } from '../command.ts';
import { timerColumns } from '../state/internal-tables.ts';
import type { TableState } from '../state/state.ts';
import { isRecord } from '../values/canonical-json.ts';
import { showRow } from '../values/cell.ts';
import { keyPart } from '../values/key.ts';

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
  readonly transaction: Uint8Array | null;
};

export const timerKey = (timer: string): string => keyPart('text', false, timer);

export function readTimer(table: TableState | undefined, key: string): TimerRow | undefined {
  const row = table?.rows.get(key);
  return row && (showRow(timerColumns, row) as TimerRow);
}

/** Whether a timer's packed `transaction` is a call. That record has one member, and a transaction has two. */
export const isCall = (transaction: Uint8Array): boolean => transaction[4] === 1;

/** Undefined if the timer calls no mutation, or if memory is damaged. */
export function callOf(transaction: Uint8Array | null): TimerCall | undefined {
  if (transaction === null || !isCall(transaction)) return undefined;
  const stored = unpack(transaction);
  return stored.ok && isRecord(stored.value) ? (stored.value['call'] as TimerCall | undefined) : undefined;
}

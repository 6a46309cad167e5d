import type { Call } from '../clients/history.ts';
import type { RunOptions } from '../options.ts';
import type { Execute, RunResult } from '../run.ts';
import { EventLog } from './event-log.ts';
import type { RunEvent } from './run-event.ts';

/** A run with its recorded events and calls. */
export interface RecordedRun {
  readonly result: RunResult;
  readonly events: readonly RunEvent[];
  /** The number of early events that were dropped. */
  readonly dropped: number;
  readonly calls: readonly Call[];
}

export function recordRun(seed: number, options: RunOptions, execute: Execute): RecordedRun {
  const log = new EventLog();
  const result = execute(seed, { ...options, observer: log });
  return { result, events: log.events, dropped: log.dropped, calls: log.calls };
}

import { assert } from '@kimberlite/base';
import type { WriteOptions } from '../calls/call-types.ts';
import type { CallTiming, ScheduleResult } from '../calls/timer-types.ts';
import type { FunctionCalls } from './function-calls.ts';
import { encodeInput, returnedValue } from './results.ts';

interface TimerCall {
  readonly timer: string;
  readonly timing: CallTiming;
  readonly name: string;
  readonly input: unknown;
}

/**
 * Stores the timer through a built-in mutation, because only nodes know the module and can interpret a cron schedule.
 */
export const scheduleCall = (calls: FunctionCalls, call: TimerCall, options?: WriteOptions): Promise<ScheduleResult> =>
  calls.call('_schedule', encodeInput(call), options, (settled) => {
    const result = returnedValue(settled) as Pick<ScheduleResult, 'dueAt' | 'skipped'>;
    assert(settled.type === 'outcome', 'a mutation ends with an outcome');
    const { position, timestamp, op, isReplay } = settled.outcome;
    return { position, timestamp, op, isReplay, result, ...result };
  });

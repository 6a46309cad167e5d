import { backoffMs, randomFloat } from '@kimberlite/base';
import type { TimerName } from '../protocol/event.ts';
import type { Replica } from '../replica.ts';

export function setTimer<S>(r: Replica<S>, timer: TimerName, delayMs: number): void {
  r.out.push({ type: 'set-timer', timer, delayMs });
}

export function cancelTimer<S>(r: Replica<S>, timer: TimerName): void {
  r.out.push({ type: 'cancel-timer', timer });
}

/** Sets a timer unless it is running, which avoids one timer effect per message. Its handler must call `disarm`. */
export function armTimer<S>(r: Replica<S>, timer: TimerName, delayMs: number): void {
  if (r.armed.has(timer)) return;
  r.armed.add(timer);
  setTimer(r, timer, delayMs);
}

export const disarm = <S>(r: Replica<S>, timer: TimerName): void => {
  r.armed.delete(timer);
};

/** Adds up to 25% so that replicas do not act in lockstep. */
export function jittered<S>(r: Replica<S>, delayMs: number): number {
  return Math.ceil(delayMs * (1 + randomFloat(r.random) / 4));
}

/** Doubles per attempt, up to the ceiling, with jitter. */
export function backedOff<S>(r: Replica<S>, delayMs: number, ceilingMs: number, attempts: number): number {
  return jittered(r, backoffMs(delayMs, attempts, { maxMs: ceilingMs }));
}

import { handlerMsMax } from '../sandbox/limits.ts';
import type { Call } from './call.ts';

// The sandbox terminates by the wall clock, which also counts the database's work and the time in which the process was
// not scheduled. A call that was terminated before its handler had used its own CPU time therefore gets further
// attempts.
//
// For example, a call that spent most of its attempt in the database gets three times as long for the next, up to two
// seconds. An endless loop that has used `handlerMsMax` itself gets no other attempt.

/**
 * How much longer the next attempt may take. It grows faster if the database took most of the time, because that work
 * has limits.
 */
const growth = { own: 1.5, database: 3 } as const;
/**
 * The longest timeout of an attempt. It equals the longest pause that a node can announce to its peers to avoid a view
 * change.
 */
export const timeoutMsMax = 2_000;
const attemptsMax = 10;
/**
 * The most attempts that may time out while the process uses hardly any CPU. A few can be stalls of the host, but more
 * mean that the handler itself blocks, for example in `execSync`.
 */
const idleAttemptsMax = 4;
const idleShare = 0.05;
/**
 * The handler's own time in all attempts. It ends an endless loop on a busy host, where no one attempt reaches the
 * limit.
 */
const ownMsMax = 2.5 * handlerMsMax;
/**
 * How long a terminated call is remembered while it waits for its next attempt. It exceeds the longest delay that the
 * scheduler imposes on a caller after a slow handler.
 */
export const keptMs = 5_000;

/** What is known of an attempt that was terminated. */
export interface Termination {
  readonly timeoutMs: number;
  /** The CPU time of the whole attempt, and the handler's own part of it. */
  readonly cpuMs: number;
  readonly ownMs: number;
}

interface Pending {
  readonly call: Call;
  attempts: number;
  idleAttempts: number;
  ownMs: number;
  timeoutMs: number;
  atMs: number;
}

export const isSameCall = (a: Call, b: Call): boolean =>
  a.name === b.name && a.tenantId === b.tenantId && a.caller.id === b.caller.id && a.input === b.input;

/** The calls that wait for another attempt. There are few, because each has taken a whole timeout within `keptMs`. */
export class Attempts {
  private pending: Pending[] = [];

  /** The longest timeout that a waiting call of this kind needs, or 0. */
  timeoutMs(kind: Call['kind'], nowMs: number): number {
    if (this.pending.length === 0) return 0;
    this.pending = this.pending.filter(({ atMs }) => nowMs - atMs < keptMs);
    return Math.max(0, ...this.pending.map(({ call, timeoutMs }) => (call.kind === kind ? timeoutMs : 0)));
  }

  /** Returns whether the call gets another attempt. */
  noteTermination(call: Call, { timeoutMs, cpuMs, ownMs }: Termination, nowMs: number): boolean {
    const known = this.pending.find((each) => isSameCall(each.call, call));
    const pending = known ?? { call, attempts: 0, idleAttempts: 0, ownMs: 0, timeoutMs, atMs: nowMs };
    const isIdle = cpuMs < idleShare * timeoutMs;
    pending.attempts += 1;
    pending.idleAttempts += isIdle ? 1 : 0;
    pending.ownMs += ownMs;
    const factor = ownMs < cpuMs / 2 ? growth.database : growth.own;
    pending.timeoutMs = isIdle ? timeoutMs : Math.min(Math.ceil(timeoutMs * factor), timeoutMsMax);
    pending.atMs = nowMs;
    const isSpent = ownMs >= handlerMsMax || pending.ownMs >= ownMsMax;
    const mayRepeat = !isSpent && pending.attempts < attemptsMax && pending.idleAttempts < idleAttemptsMax;
    if (!mayRepeat) this.forget(call);
    else if (known === undefined) this.pending.push(pending);
    return mayRepeat;
  }

  forget(call: Call): void {
    if (this.pending.length > 0) this.pending = this.pending.filter((each) => !isSameCall(each.call, call));
  }
}

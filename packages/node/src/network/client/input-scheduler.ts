// Inputs are decoded, validated and admitted on the replica's thread, so a flood of them could delay heartbeats,
// commits and other callers. They therefore get 5 ms of each event-loop iteration, in which tenants and their callers
// take turns. A step cannot be interrupted, so its caller pays for a long one afterwards, by resting.
//
// For example, a large frame that takes 25 ms to decode is 20 ms over. If other callers are active, its caller rests
// for 60 ms, and the large steps of its tenant wait for 20 ms.

import type { Caller } from '@kimberlite/base';
import { type Account, accountOf, FairQueue, type Lane } from '@kimberlite/base/internal';

/** Inputs started in one event-loop iteration. This also bounds the replies that one commit sends. */
export const inputsPerIteration = 256;
/** Time for inputs in one event-loop iteration. The step that passes it is the last. */
export const iterationMs = 5;
/** Time that one caller gets before the next. */
const slotMs = 1;
/**
 * A step on at least this many bytes counts as large, and its caller is penalized if it is slow. A smaller step can be
 * slow only because the process stalled.
 */
export const largeStepBytes = 16_384;
/** After a large step, its caller rests for this multiple of the time beyond `iterationMs`. */
const restFactor = 3;
/**
 * The longest that a caller's inputs are paused after a slow step. It is half the time after which a client presumes a
 * silent connection dead.
 */
const restMsMax = 1_000;
/** A caller rests only if another has sent something within this time. */
const contentionMs = 2_000;

/** The tenant and caller to which an input's processing time is charged. */
export interface InputAccount extends Account {
  readonly holder?: Caller | undefined;
  /**
   * Set for input that the HTTP API passes on for a caller who also has another account. Such input is not evidence of
   * competing callers.
   */
  readonly isRelayed?: boolean;
}

/**
 * The scheduling account of an input, from its token's holder and from `source`, the connection on which it arrived.
 */
export function inputAccountOf(holder: Caller | undefined, source: unknown, isRelayed = false): InputAccount {
  const { tenant, caller } = accountOf(holder, source);
  return { tenant, caller, holder, isRelayed };
}

/** The handling of one input. Each step yields the number of bytes that the next one handles at once. */
export type Steps<T = void> = Generator<number, T>;

/** In place of bytes, a step may yield a promise that never rejects. Its caller's inputs then wait for it. */
export type Step = number | Promise<unknown>;

export interface InputSchedulerOptions {
  /** Called whenever inputs may keep timers from firing. */
  readonly congested?: () => void;
  /** Called before a step on `largeStepBytes` or more. */
  readonly beforeLargeStep?: (bytes: number) => void;
  /** Called when a token's holder has used up a slot. */
  readonly used?: (holder: Caller, ms: number) => void;
  /** Called with the time that a caller must rest. */
  readonly rested?: (ms: number) => void;
}

interface Job {
  readonly steps: Iterator<Step, unknown>;
  /** The size of the next step. */
  bytes: number;
  next: Job | null;
}

/** One caller's inputs, in order. It exists while it has any, or rests. */
type Inputs = Lane<{ first: Job | null; last: Job | null }, InputAccount>;

// Runs `steps` and settles a promise with the result. It is declared at module level because V8 gives each generator
// function that a closure creates its own prototype, which slows every call of `next`.
function* settle<T>(steps: Steps<T>, resolve: (value: T) => void, reject: (error: unknown) => void): Steps {
  try {
    resolve(yield* steps);
  } catch (error) {
    reject(error);
  }
}

/** Shares the time for inputs between tenants and their callers. The senders must bound the inputs that wait. */
export class InputScheduler {
  /** The time that inputs have taken since the start. */
  totalMs = 0;
  private readonly options: InputSchedulerOptions;
  private readonly queue = new FairQueue<Inputs['work'], InputAccount>(() => ({ first: null, last: null }));
  /** No large step of any of a tenant's callers starts before this time. */
  private readonly restUntilMs = new WeakMap<Inputs['tenant'], number>();
  /** What this iteration has used. Null until it has run a step; after that, the next iteration is scheduled. */
  private used: { inputs: number; ms: number } | null = null;
  private isWorking = false;
  /** The caller of the latest input, and when two successive inputs last came from different callers. */
  private latest: Account | undefined;
  private switchedMs = Number.NEGATIVE_INFINITY;

  constructor(options: InputSchedulerOptions = {}) {
    this.options = options;
  }

  /**
   * Starts at once if no earlier input waits and this iteration has time left. `bytes` is the size of the first step.
   */
  add(account: InputAccount, steps: Iterator<Step, unknown>, bytes = 0): void {
    const job: Job = { steps, bytes, next: null };
    // Put a new caller at the front of the queue. Serving every caller with a backlog first could take many long
    // event-loop iterations.
    const lane = this.queue.open(account, true);
    if (lane.work.last === null) lane.work.first = job;
    else lane.work.last.next = job;
    lane.work.last = job;
    if (account.isRelayed !== true) {
      const { tenant, caller } = this.latest ?? account;
      if (tenant !== account.tenant || caller !== account.caller) this.switchedMs = performance.now();
      this.latest = account;
    }
    this.work();
  }

  /** Resolves with what the steps return, and rejects if one throws. */
  run<T>(account: InputAccount, steps: Steps<T | Promise<T>>): Promise<T> {
    return new Promise((resolve, reject) => this.add(account, settle(steps, resolve, reject)));
  }

  private work(): void {
    if (this.isWorking || this.queue.readyCount === 0) return;
    if (this.used === null) setImmediate(this.nextIteration);
    const used = (this.used ??= { inputs: 0, ms: 0 });
    this.isWorking = true;
    try {
      while (this.queue.readyCount > 0 && used.inputs < inputsPerIteration && used.ms < iterationMs) {
        const lane = this.queue.next() as Inputs;
        const pause = this.runSlot(lane, used);
        if (pause !== 0) this.rest(lane, pause);
        else if (lane.work.first === null) this.queue.close(lane);
      }
    } finally {
      this.isWorking = false;
    }
    if (this.queue.readyCount > 0) this.options.congested?.();
  }

  private readonly nextIteration = (): void => {
    this.used = null;
    this.work();
  };

  /** Returns how long the lane must rest, in milliseconds, or what it waits for. */
  private runSlot(lane: Inputs, used: { inputs: number; ms: number }): number | Promise<unknown> {
    const startedMs = performance.now();
    let nowMs = startedMs;
    let restMs = 0;
    let awaited: Promise<unknown> | undefined;
    while (lane.work.first !== null && restMs === 0 && nowMs - startedMs < slotMs && used.inputs < inputsPerIteration) {
      const job = lane.work.first;
      const isLarge = job.bytes >= largeStepBytes;
      if (isLarge) restMs = Math.max(0, (this.restUntilMs.get(lane.tenant) ?? 0) - nowMs);
      if (restMs > 0) break;
      if (isLarge) this.options.beforeLargeStep?.(job.bytes);
      const step = job.steps.next();
      if (step.done === true) {
        used.inputs += 1;
        lane.work.first = job.next;
        if (job.next === null) lane.work.last = null;
      } else if (typeof step.value === 'number') job.bytes = step.value;
      else [awaited, job.bytes] = [step.value, 0];
      const beforeMs = nowMs;
      nowMs = performance.now();
      if (isLarge) restMs = this.charge(lane.tenant, nowMs - beforeMs, nowMs);
      if (awaited !== undefined) break;
    }
    const tookMs = nowMs - startedMs;
    used.ms += tookMs;
    this.totalMs += tookMs;
    this.queue.endTurn(lane, tookMs);
    if (tookMs >= slotMs && lane.account.holder !== undefined) this.options.used?.(lane.account.holder, tookMs);
    return awaited ?? restMs;
  }

  /**
   * Returns how long a caller must rest after a long step. Its tenant rests too, though less: otherwise the tenant's
   * callers could take turns at blocking the node.
   */
  private charge(tenant: Inputs['tenant'], tookMs: number, nowMs: number): number {
    const overMs = tookMs - iterationMs;
    if (overMs <= 0 || nowMs - tookMs - this.switchedMs > contentionMs) return 0;
    this.restUntilMs.set(tenant, nowMs + Math.min(restMsMax, overMs));
    return Math.min(restMsMax, restFactor * overMs);
  }

  private rest(lane: Inputs, pause: number | Promise<unknown>): void {
    this.queue.pause(lane);
    if (typeof pause !== 'number') return void pause.then(() => this.wake(lane));
    this.options.rested?.(pause);
    setTimeout(() => this.wake(lane), Math.ceil(pause)).unref();
  }

  private wake(lane: Inputs): void {
    if (lane.work.first === null) this.queue.close(lane);
    else this.queue.resume(lane);
    this.work();
  }
}

import type { Caller } from '@kimberlite/base';
import { subjectKey } from '@kimberlite/host';
import { Turns } from './turns.ts';

/** Inputs started in one event-loop iteration. This also bounds the replies that one commit sends. */
export const inputsPerIteration = 256;
/** Time for inputs in one event-loop iteration. The step that passes it is the last. */
export const iterationMs = 5;
/** Time that one caller gets before the next. */
const slotMs = 1;
/** A step on fewer bytes is short whatever they hold. If it takes long, the process was stalled. */
export const largeStepBytes = 16_384;
/** After a large step, its caller rests for this multiple of the time beyond `iterationMs`. */
const restFactor = 3;
/** Half the time after which a client presumes a silent connection dead. */
const restMsMax = 1_000;
/** A caller rests only if another has sent something within this time. */
const contentionMs = 2_000;

/** Whose time an input uses. The keys are compared by identity. */
export interface Account {
  readonly tenant: unknown;
  readonly caller: unknown;
  readonly holder?: Caller | undefined;
  /** Set for what the HTTP API passes on. That caller has been counted at its own connection, and does not compete with itself. */
  readonly isRelayed?: boolean;
}

/** `source` is the connection. It stands for the caller unless the token names a subject in one tenant. All visitors count as one tenant. */
export const accountOf = (caller: Caller | undefined, source: unknown, isRelayed = false): Account => ({
  tenant: caller?.isVisitor === true ? 'visitors' : (caller?.tenantId ?? 'all'),
  caller:
    caller === undefined || caller.subject === null || (caller.tenantId === 'all' && caller.isVisitor !== true)
      ? source
      : subjectKey(caller),
  holder: caller,
  isRelayed,
});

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
interface Lane {
  readonly key: unknown;
  readonly tenant: Tenant;
  readonly holder: Caller | undefined;
  first: Job | null;
  last: Job | null;
}

interface Tenant {
  readonly key: unknown;
  readonly lanes: Map<unknown, Lane>;
  /** The lanes that can run. */
  readonly ready: Turns<Lane>;
  /** No large step of any of its callers starts before this time. */
  restUntilMs: number;
}

/**
 * Shares the time for decoding, validating and admitting inputs: round-robin between tenants, and between a tenant's
 * callers. It bounds that time per event-loop iteration, so that heartbeats and commits go on.
 *
 * A step cannot be interrupted, so its caller pays for a long one afterwards, by resting. The senders must bound the
 * inputs that wait.
 */
export class InputScheduler {
  /** The time that inputs have taken since the start. */
  totalMs = 0;
  private readonly options: InputSchedulerOptions;
  private readonly tenants = new Map<unknown, Tenant>();
  /** The tenants with a lane that can run. */
  private readonly ready = new Turns<Tenant>();
  /** What this iteration has used. Null until it has run a step; after that, the next iteration is scheduled. */
  private used: { inputs: number; ms: number } | null = null;
  private isWorking = false;
  /** The latest caller, and when one last followed a different one. */
  private latest: unknown;
  private switchedMs = Number.NEGATIVE_INFINITY;

  constructor(options: InputSchedulerOptions = {}) {
    this.options = options;
  }

  /** Starts at once if no earlier input waits and this iteration has time left. `bytes` is the size of the first step. */
  add(account: Account, steps: Iterator<Step, unknown>, bytes = 0): void {
    const job: Job = { steps, bytes, next: null };
    const lane = this.laneOf(account);
    if (lane.last === null) lane.first = job;
    else lane.last.next = job;
    lane.last = job;
    if (account.isRelayed !== true) {
      if (this.latest !== undefined && this.latest !== account.caller) this.switchedMs = performance.now();
      this.latest = account.caller;
    }
    this.work();
  }

  /** Resolves with what the steps return, and rejects if one throws. */
  run<T>(account: Account, steps: Steps<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      function* settle(): Steps {
        try {
          resolve(yield* steps);
        } catch (error) {
          reject(error);
        }
      }
      this.add(account, settle());
    });
  }

  private laneOf(account: Account): Lane {
    let tenant = this.tenants.get(account.tenant);
    if (tenant === undefined) {
      tenant = { key: account.tenant, lanes: new Map(), ready: new Turns(), restUntilMs: 0 };
      this.tenants.set(account.tenant, tenant);
    }
    let lane = tenant.lanes.get(account.caller);
    if (lane === undefined) {
      lane = { key: account.caller, tenant, holder: account.holder, first: null, last: null };
      tenant.lanes.set(account.caller, lane);
      tenant.ready.add(lane, true);
      this.ready.add(tenant, tenant.lanes.size === 1);
    }
    return lane;
  }

  /** Queues the lane behind the others, or removes it if it is empty. */
  private requeue(lane: Lane): void {
    const { tenant } = lane;
    if (lane.first !== null) {
      tenant.ready.add(lane);
      this.ready.add(tenant);
      return;
    }
    tenant.lanes.delete(lane.key);
    if (tenant.lanes.size === 0) this.tenants.delete(tenant.key);
  }

  private work(): void {
    if (this.isWorking || this.ready.size === 0) return;
    if (this.used === null) setImmediate(this.nextIteration);
    const used = (this.used ??= { inputs: 0, ms: 0 });
    this.isWorking = true;
    try {
      while (this.ready.size > 0 && used.inputs < inputsPerIteration && used.ms < iterationMs) {
        const tenant = this.ready.take();
        const lane = tenant.ready.take();
        const pause = this.runSlot(lane, used);
        if (typeof pause !== 'number') void pause.then(() => this.wake(lane));
        else if (pause > 0) this.rest(lane, pause);
        else this.requeue(lane);
        if (tenant.ready.size > 0) this.ready.add(tenant);
      }
    } finally {
      this.isWorking = false;
    }
    if (this.ready.size > 0) this.options.congested?.();
  }

  private readonly nextIteration = (): void => {
    this.used = null;
    this.work();
  };

  /** Returns how long the lane must rest, in milliseconds, or what it waits for. */
  private runSlot(lane: Lane, used: { inputs: number; ms: number }): number | Promise<unknown> {
    const startedMs = performance.now();
    let nowMs = startedMs;
    let restMs = 0;
    let awaited: Promise<unknown> | undefined;
    while (lane.first !== null && restMs === 0 && nowMs - startedMs < slotMs && used.inputs < inputsPerIteration) {
      const job = lane.first;
      const isLarge = job.bytes >= largeStepBytes;
      if (isLarge && lane.tenant.restUntilMs > nowMs) {
        restMs = lane.tenant.restUntilMs - nowMs;
        break;
      }
      if (isLarge) this.options.beforeLargeStep?.(job.bytes);
      const step = job.steps.next();
      if (step.done === true) {
        used.inputs += 1;
        lane.first = job.next;
        if (job.next === null) lane.last = null;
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
    this.ready.charge(tookMs);
    lane.tenant.ready.charge(tookMs);
    if (tookMs >= slotMs && lane.holder !== undefined) this.options.used?.(lane.holder, tookMs);
    return awaited ?? restMs;
  }

  /** The tenant rests too, though less: otherwise its callers could take turns at blocking the node. */
  private charge(tenant: Tenant, tookMs: number, nowMs: number): number {
    const overMs = tookMs - iterationMs;
    if (overMs <= 0 || nowMs - tookMs - this.switchedMs > contentionMs) return 0;
    tenant.restUntilMs = nowMs + Math.min(restMsMax, overMs);
    return Math.min(restMsMax, restFactor * overMs);
  }

  private rest(lane: Lane, ms: number): void {
    this.options.rested?.(ms);
    setTimeout(() => this.wake(lane), Math.ceil(ms)).unref();
  }

  private wake(lane: Lane): void {
    this.requeue(lane);
    this.work();
  }
}

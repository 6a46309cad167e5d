import type { ActionCaller, ActionEnd } from '@kimberlite/adapter';

export type { ActionEnd };

/** One attempt of a started action, whose lease is committed. */
export interface ActionAttempt {
  readonly tenantId: number;
  readonly name: string;
  /** JSON text. */
  readonly input: string;
  /** Identifies the run. It is the same in all of its attempts. */
  readonly runId: string;
  /** The log time at which the action was started. It distinguishes this run from others that used the same `runId`. */
  readonly startedAt?: number;
  /** Counts from 1. */
  readonly attempt: number;
  /** The caller of the mutation that started it. */
  readonly caller: ActionCaller;
}

/** The limits of one action's attempts, in all tenants together. */
export interface ActionLimits {
  readonly concurrency?: number | undefined;
  readonly perSecond?: number | undefined;
}

/** Runs an application's actions. */
export interface ActionPort {
  /** The actions of the loaded module. Others are never leased. */
  readonly names: () => readonly string[];
  /** Undefined for an action without limits. */
  readonly limits?: (name: string) => ActionLimits | undefined;
  /** How many more attempts could begin now. It is called only when a tenant may have ready actions. */
  readonly free: () => number;
  /**
   * Begins an attempt, and returns a function that aborts it. Unless it is aborted, it must call `done` within a
   * bounded time.
   */
  readonly run: (attempt: ActionAttempt, done: (end: ActionEnd) => void) => () => void;
}

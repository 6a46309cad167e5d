import { AsyncResource } from 'node:async_hooks';
import { type Owner, type Resource, runAs, type Task, taskKey } from './application-code.ts';
import { type LateBudget, waitingMax } from './late-budget.ts';
import { isShared, trackResource } from './stoppable-resources.ts';

// Wraps the callbacks that the application schedules, so that they can be delayed and cancelled. The fields are those
// of Node's `Timeout`, `Immediate` and `TickObject`, which covers every way to create one.

type Callback = (this: unknown, ...args: unknown[]) => void;

interface Scheduled extends Resource {
  /** Null or undefined once the timer has been cleared. */
  _onTimeout?: Callback | null | undefined;
  _onImmediate?: Callback;
  callback?: Callback;
  runInAsyncScope?: Callback;
}

export interface LateResourceOptions {
  readonly budget: LateBudget;
  readonly report: (owner: Owner, error: unknown) => void;
}

const runInTick = (task: Task, run: () => void): void => runAs(task, () => process.nextTick(run));

/**
 * What to do in the next tick for all the timers that were postponed or dropped in this one. The work is batched so
 * that a flood of timers stays cheap.
 */
let afterTimers: { readonly restores: (() => void)[]; readonly dropped: Map<Owner, number> } | null = null;

function finishTimers({ report }: LateResourceOptions): void {
  const { restores = [], dropped = [] } = afterTimers ?? {};
  afterTimers = null;
  for (const restore of restores) restore();
  for (const [owner, count] of dropped) {
    const text = `${count} timers were dropped, because ${waitingMax} others are overdue; do less work in timers`;
    report(owner, new Error(text));
  }
}

function postpone(options: LateResourceOptions, task: Task, run: () => void, restore?: () => void): boolean {
  // Run this as the node's own code, so that it cannot be terminated halfway.
  return runAs(null, () => {
    // Capture the application's `AsyncLocalStorage` context for the postponed callback.
    const context = new AsyncResource('LateCallback');
    const isWaiting = options.budget.postpone(() => context.runInAsyncScope(runInTick, null, task, run));
    if (afterTimers === null) process.nextTick(finishTimers, options);
    const { restores, dropped } = (afterTimers ??= { restores: [], dropped: new Map<Owner, number>() });
    if (!isWaiting) dropped.set(task.owner, (dropped.get(task.owner) ?? 0) + 1);
    else if (restore !== undefined) restores.push(restore);
    return isWaiting;
  });
}

/** The application's timer whose callback is running, or has been terminated. */
let runningTimer: Scheduled | null = null;

function runTimer(timer: Scheduled, callback: Callback | null | undefined, args: unknown[]): void {
  runningTimer = timer;
  try {
    callback?.apply(timer, args);
  } finally {
    runningTimer = null;
  }
}

/**
 * Call it when terminating a callback. Node would count a terminated timer as pending for good, and with a wrong count
 * later timers do not keep the process alive.
 */
export function clearRunningTimer(): void {
  if (runningTimer !== null) clearTimeout(runningTimer as NodeJS.Timeout);
  runningTimer = null;
}

function adoptTimer(timer: Scheduled, parent: Task, options: LateResourceOptions): void {
  const task: Task = { owner: parent.owner, isTimer: true, terminations: 0, lifetime: parent.lifetime };
  const { _onTimeout: callback } = timer;
  const { terminations } = parent;
  // Also stop a timer if the callback that set it has since been terminated. One that sets its next timer and then
  // loops would otherwise repeat forever.
  const isStopped = (): boolean => task.terminations > 0 || (parent.isTimer && parent.terminations !== terminations);
  let isWaiting = false;
  timer[taskKey] = task;
  const onTimeout: Callback = (...args) => {
    const run = (): void => {
      isWaiting = false;
      if (isStopped() || task.lifetime?.isStopped) clearTimeout(timer as NodeJS.Timeout);
      else if (timer._onTimeout) runTimer(timer, callback, args);
    };
    if (isWaiting) return;
    if (options.budget.isOpen) return run();
    // `restore` puts the timer's callback back while it waits. Node removes it once the timer has fired, and a later
    // `clearTimeout` could then not be detected.
    isWaiting = postpone(options, task, run, restore);
  };
  const restore = (): void => {
    timer._onTimeout = onTimeout;
  };
  restore();
}

/**
 * Moves the callback of a `setImmediate` into a tick. Terminating it inside Node's loop over the immediates would lose
 * the node's own immediates too.
 */
function adoptImmediate(immediate: Scheduled, task: Task, options: LateResourceOptions): void {
  const { _onImmediate: callback } = immediate;
  const { terminations } = task;
  immediate._onImmediate = (...args) => {
    if (task.terminations !== terminations || task.lifetime?.isStopped) return;
    const run = (): void => callback?.apply(immediate, args);
    if (options.budget.isOpen || task.owner.failLoad !== null) runInTick(task, run);
    else postpone(options, task, run);
  };
}

/**
 * Drops a `nextTick` callback if its task has been terminated since. Otherwise ticks that each schedule several more
 * would survive the termination of one.
 */
function adoptTick(tick: Scheduled, task: Task): void {
  const { callback } = tick;
  const { terminations } = task;
  tick.callback = (...args) => {
    if (task.terminations === terminations) callback?.(...args);
  };
}

/**
 * Catches a microtask's error and reports it under its owner. Node would report it only after leaving the microtask's
 * async resource, so it would look like an error of the node itself.
 */
function adoptMicrotask(microtask: Scheduled, { owner }: Task, { report }: LateResourceOptions): void {
  const { runInAsyncScope } = microtask;
  microtask.runInAsyncScope = (...args) => {
    try {
      runInAsyncScope?.apply(microtask, args);
    } catch (error) {
      report(owner, error);
    }
  };
}

function assign(type: string, resource: Resource, task: Task, options: LateResourceOptions): void {
  if (type === 'Timeout') return adoptTimer(resource, task, options);
  if (type === 'Immediate') return adoptImmediate(resource, task, options);
  resource[taskKey] = task;
  if (type === 'TickObject') adoptTick(resource, task);
  else if (type === 'Microtask') adoptMicrotask(resource, task, options);
}

/** Gives a new asynchronous resource to the task that has created it. */
export function adopt(type: string, resource: Resource, task: Task, options: LateResourceOptions): void {
  // Assign a resource only once. Node calls the async hook again for a timer that is refreshed.
  if (resource[taskKey] === undefined) {
    // Call `isShared` only if the answer matters, because it reads the stack, which costs more than creating a timer.
    const outlivesRelease = task.lifetime?.isStoppable === true && isShared(type, adopt, task.lifetime);
    assign(type, resource, outlivesRelease ? { ...task, lifetime: undefined } : task, options);
  }
  if (type !== 'PROMISE') trackResource(type, resource, resource[taskKey]);
}

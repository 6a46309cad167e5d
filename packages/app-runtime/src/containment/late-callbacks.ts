import { getHeapStatistics } from 'node:v8';
import { activity, kinds, publishActivity, publishOwner, words } from './activity.ts';
import { currentTask, isInsideCall, type Owner, runAs, type Task } from './application-code.ts';
import type { LateBudget } from './late-budget.ts';
import { clearRunningTimer } from './late-resources.ts';
import { closeGates, openGates, SafePointSearch } from './safe-points.ts';
import { threadCpuMs } from './thread-time.ts';
import { sampleMs, type Watchdog } from './watchdog.ts';

// A late callback is application code, such as a timer, that runs after the node's call into the application has
// returned. It has no frames of the node beneath it on the stack, so it can be terminated without harm to the replica.
// The limits count this thread's CPU time, so that a paused or starved process terminates no harmless callback.

/**
 * One task's callbacks count as endless if they run for this long in one iteration of the event loop. The same limit
 * applies to a file's top-level code.
 */
export const endlessMsDefault = 5_000;
/**
 * The time limit of a callback whose module names an edition, that fills the memory, or whose owner has had a callback
 * terminated before. It is short, because a primary that is silent for 200 ms is replaced.
 */
const suspectMsMax = 100;
/** A callback fills the memory if it grows the process by this much, or takes half of the free heap. */
const growthBytesMax = 256 * 1_048_576;
/**
 * For `lastsMs` after a callback was terminated, the callbacks of the same function or module may run for only
 * `limitMs`.
 */
const probation = { lastsMs: 60_000, limitMs: 30 } as const;
/** The limit while a module or package loads. A package whose load was terminated stays broken until a restart. */
export const loadingMsMax = 15_000;

/** Frames that load a package or a part of Node, such as `fetch`. */
const loadingFrame = /node:internal\/(bootstrap\/realm|modules\/)/;
/** Innermost frames that block without using the CPU. */
const blockingFrame = /^.*\n.*(Atomics\.wait|Sync )/;
const framesMax = 100;
/** Passing these as arguments tests whether 128 KiB of stack are left. V8 needs 40 KiB to compile a function. */
const stackProbe: readonly unknown[] = Array.from({ length: 16_384 });

const terminations = new WeakSet<object>();

/** Whether the error reports a terminated callback. Unlike `instanceof`, it runs no code of a thrown value. */
export const isTermination = (error: unknown): boolean => terminations.has(error as object);

/**
 * What one task has used in this iteration of the event loop. Each timer is a separate task, so many short timers are
 * not terminated; `LateBudget` delays them instead.
 */
interface Usage {
  runningMs: number;
  loadingMs: number;
  /** Set once the task is overdue. */
  search: SafePointSearch | null;
  /** The thread's CPU time at the last interrupt. */
  cpuMs: number;
  /** The size of the process at which the task counts as filling the memory. */
  readonly rssBytesMax: number;
}

/**
 * Starts a task's usage at its first interrupt. That follows the watchdog's second sample, so the task has already run
 * for one interval.
 */
const newUsage = (): Usage => ({
  runningMs: sampleMs,
  loadingMs: 0,
  search: null,
  cpuMs: threadCpuMs(),
  rssBytesMax: process.memoryUsage.rss() + Math.min(growthBytesMax, getHeapStatistics().total_available_size / 2),
});

/** Times the application's late callbacks, and terminates those that keep the event loop from turning. */
export class LateCallbacks {
  private readonly budget: LateBudget;
  private readonly watchdog: Watchdog;
  private readonly endlessMs: number;
  private readonly usages = new Map<Task, Usage>();
  private running: Task | undefined;
  private startedMs = 0;
  private isTurnOpen = false;
  /** `Error.stackTraceLimit` as the application's latest callback found it. */
  private stackTraceLimit = Error.stackTraceLimit;
  private wasTerminated = false;

  constructor(budget: LateBudget, watchdog: Watchdog, endlessMs: number) {
    this.endlessMs = endlessMs;
    this.budget = budget;
    this.watchdog = watchdog;
  }

  /** Call it before each callback of this thread. The application's callback is charged until the next one starts. */
  readonly before = (): void => {
    if (isInsideCall()) return;
    if (this.wasTerminated) this.finishTermination();
    const task = currentTask();
    if (task !== undefined) this.stackTraceLimit = Error.stackTraceLimit;
    else if (this.running === undefined) return;
    const nowMs = performance.now();
    if (this.running?.owner.failLoad === null) this.budget.charge(nowMs - this.startedMs);
    this.running = task;
    this.startedMs = nowMs;
    publishActivity(task === undefined ? kinds.node : kinds.late, task?.owner.id ?? 0, suspectMsMax);
    if (this.isTurnOpen || task === undefined) return;
    runAs(null, () => setImmediate(this.closeTurn));
    this.isTurnOpen = true;
  };

  private readonly closeTurn = (): void => {
    this.isTurnOpen = false;
    activity[words.isUrgent] = 0;
    if (this.usages.size === 0) return;
    this.usages.clear();
    openGates();
  };

  /** The watchdog interrupts whatever code is running to call this. */
  readonly interrupted = (): void => {
    const task = currentTask();
    if (task === undefined || isInsideCall() || !hasStackLeft()) return;
    const { owner } = task;
    publishOwner(owner.id);
    const usage = this.usages.get(task) ?? newUsage();
    this.usages.set(task, usage);
    const frames = this.interruptedFrames();
    const isLoading = owner.failLoad !== null || loadingFrame.test(frames);
    const isFilling = process.memoryUsage.rss() > usage.rssBytesMax;
    const limitMs = isLoading ? loadingMsMax : limitOf(owner, isFilling ? suspectMsMax : this.endlessMs);
    const account = isLoading ? 'loadingMs' : 'runningMs';
    usage[account] += takeElapsedMs(usage, frames);
    if (usage[account] < limitMs) return;
    activity[words.isUrgent] = 1;
    usage.search ??= new SafePointSearch();
    if (!usage.search.isOver(this.watchdog.onInterrupt)) {
      closeGates(() => currentTask() === task && !isInsideCall());
      return;
    }
    openGates();
    this.usages.delete(task);
    const also = isFilling && !isLoading ? ', was filling the memory' : '';
    const error = new Error(`it ran for more than ${limitMs} ms without a pause${also} and was terminated`);
    error.stack = `${error.message}\n${frames}`;
    this.terminate(task, error);
  };

  /** The stack of the interrupted code. Its first line is the expression that the watchdog evaluated. */
  private interruptedFrames(): string {
    const { stackTraceLimit, prepareStackTrace } = Error;
    const holder = { stack: '' };
    Object.assign(Error, { stackTraceLimit: framesMax, prepareStackTrace: undefined });
    Error.captureStackTrace(holder, this.watchdog.onInterrupt);
    const { stack } = holder;
    Object.assign(Error, { stackTraceLimit, prepareStackTrace });
    return stack.slice(stack.indexOf('\n') + 1);
  }

  private terminate(task: Task, error: Error): void {
    if (!this.watchdog.terminate()) return;
    terminations.add(error);
    task.terminations += 1;
    clearRunningTimer();
    task.owner.terminatedAtMs = performance.now();
    // If a module was loading, reject its load from a later event-loop iteration, because the termination discards all
    // pending microtasks.
    const { failLoad } = task.owner;
    if (failLoad !== null) runAs(null, () => setImmediate(failLoad, error));
    // As after an uncaught error, this emits `uncaughtException` and resets Node's stack of async ids. Node aborts
    // without that.
    Reflect.get(process, '_fatalException').call(process, error);
    this.wasTerminated = true;
  }

  /** Runs before the next callback, because a terminated one goes on as far as its next function entry or loop. */
  private finishTermination(): void {
    this.wasTerminated = false;
    // If the callback has just reached a gate, the next overdue one would count as waiting there, wherever it is.
    openGates();
    // Node sets the limit to 0 while it creates some errors. Left like that, no later error would have a stack.
    Reflect.set(Error, 'stackTraceLimit', this.stackTraceLimit);
  }
}

/**
 * Whether enough stack is left to terminate a callback. If the termination overflowed the stack halfway, the callback
 * would go on without its owner.
 */
function hasStackLeft(): boolean {
  try {
    Reflect.apply(() => {}, undefined, stackProbe);
    return true;
  } catch {
    return false;
  }
}

/**
 * How long a callback may run before it is terminated. An owner gets the longer `firstMs` only until its first
 * termination, so a recurring fault stalls the node only once for each reload. A module that names an edition never
 * gets it.
 */
export function limitOf({ terminatedAtMs, task }: Owner, firstMs: number): number {
  if (terminatedAtMs === Number.NEGATIVE_INFINITY) return task.lifetime?.hasBriefCallbacks ? suspectMsMax : firstMs;
  return performance.now() - terminatedAtMs < probation.lastsMs ? probation.limitMs : suspectMsMax;
}

/**
 * Returns the CPU time to charge a callback since the last interrupt. It is capped at three sampling intervals, because
 * a longer gap is a garbage collection or a system call. A blocking call is charged at least one interval.
 */
function takeElapsedMs(usage: Usage, frames: string): number {
  const cpuMs = threadCpuMs();
  const usedMs = Math.min(cpuMs - usage.cpuMs, 3 * sampleMs);
  usage.cpuMs = cpuMs;
  return blockingFrame.test(frames) ? Math.max(usedMs, sampleMs) : usedMs;
}

import { createHook } from 'node:async_hooks';
import { repairBuffers } from '@kimberlite/functions/runtime';
import { installAllocationTraps } from './allocation-traps.ts';
import { currentTask, type Owner, type Resource, runAs, taskKey } from './application-code.ts';
import { installExitTraps } from './exit-traps.ts';
import { LateBudget } from './late-budget.ts';
import { endlessMsDefault, isTermination, LateCallbacks } from './late-callbacks.ts';
import { adopt } from './late-resources.ts';
import { describeThrown, isApplicationPlace, placesOf } from './places.ts';
import { containProcessListeners } from './process-listeners.ts';
import { installGates } from './safe-points.ts';
import { watchdog } from './watchdog.ts';

/** An error of the application's code outside any call. The node carries on after it. */
export interface LateFault {
  /**
   * The function or module that caused the error. Undefined if only the stack trace shows that the error is the
   * application's.
   */
  readonly owner: Owner | undefined;
  readonly message: string;
  readonly stack: string | undefined;
}

export interface ContainOptions {
  readonly report: (fault: LateFault, thrown: unknown) => void;
  /** Receives each uncaught error of the node itself, and must end the process. */
  readonly end: (error: unknown) => void;
  readonly warn: (message: string) => void;
  /** The CPU time after which a late callback counts as endless. @default 5000 */
  readonly endlessMs?: number;
}

const stackOverflow = 'Maximum call stack size exceeded';

let isInstalled = false;

/** Whether {@link containApplication} handles this process's uncaught errors. */
export const isContained = (): boolean => isInstalled;

const waitingForTermination: (() => void)[] = [];

/**
 * Resolves after the watchdog next terminates an application callback. A termination discards all pending microtasks,
 * so code that awaits the application can use this to avoid hanging.
 */
export const nextTermination = (): Promise<void> => new Promise((resolve) => waitingForTermination.push(resolve));

/**
 * Judges by the stack whether the application threw an error. That is needed for the few callbacks that Node runs
 * outside any async resource, such as those of a `FinalizationRegistry`.
 */
function wasThrownByApplication(stack: string | undefined): boolean {
  const [innermost] = placesOf(stack);
  return innermost !== undefined && isApplicationPlace(innermost);
}

function catchErrors({ report, end }: ContainOptions): void {
  const terminated = (fault: LateFault, error: unknown): void => {
    repairBuffers();
    report(fault, error);
    for (const resolve of waitingForTermination.splice(0)) resolve();
  };
  const handle = (owner: Owner | undefined, error: unknown): void => {
    const fault = { owner, ...describeThrown(error) };
    if (owner === undefined && !wasThrownByApplication(fault.stack)) runAs(null, () => end(error));
    // Report a termination in a later iteration, because it may have interrupted a write to the logger's stream.
    else if (isTermination(error)) runAs(null, () => setImmediate(terminated, fault, error));
    else runAs(null, () => report(fault, error));
  };
  process.on('uncaughtException', (error) => handle(currentTask()?.owner, error));
  process.on('unhandledRejection', (error, promise) => {
    // A promise that was created on a full stack has no owner, because the async hook could not run. Ignore it: the
    // promises of its callers have owners, and report the overflow.
    if (!(taskKey in promise) && describeThrown(error).message === stackOverflow) return;
    handle((promise as Resource)[taskKey]?.owner, error);
  });
}

/**
 * Keeps an application's errors, exits and late callbacks from ending or hanging this process. It changes the process
 * for good, so only the process's main task may call it, before it loads the application's module.
 */
export function containApplication(options: ContainOptions): void {
  if (isInstalled) return;
  isInstalled = true;
  const report = (owner: Owner, error: unknown): void => {
    const fault = { owner, ...describeThrown(error) };
    runAs(null, () => options.report(fault, error));
  };
  const resourceOptions = { budget: new LateBudget(), report };
  const { endlessMs = endlessMsDefault } = options;
  const late = new LateCallbacks(resourceOptions.budget, watchdog, endlessMs);
  watchdog.interrupted = late.interrupted;
  watchdog.start((error) =>
    options.warn(`endless loops in timers and promises will not be terminated: ${describeThrown(error).message}`),
  );
  catchErrors(options);
  installExitTraps();
  installAllocationTraps();
  installGates();
  containProcessListeners(report, endlessMs);
  createHook({
    init: (_id, type, _trigger, resource: Resource) => {
      const task = currentTask();
      if (task !== undefined) adopt(type, resource, task, resourceOptions);
      else if (type === 'PROMISE') resource[taskKey] = undefined;
    },
    before: late.before,
  }).enable();
}

/**
 * Like {@link containApplication}, but `report` receives only the thrown value. `end` receives the node's own uncaught
 * errors, and must end the process.
 */
export function catchApplicationErrors(report: (error: unknown) => void, end: (error: unknown) => void): void {
  containApplication({ report: (_, thrown) => report(thrown), end, warn: (message) => process.emitWarning(message) });
}

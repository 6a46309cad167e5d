import { syncBuiltinESMExports } from 'node:module';
import { currentTask, type Owner, runAs, type Task } from './application-code.ts';
import { applicationSandbox } from './application-sandbox.ts';
import { isTermination, limitOf } from './late-callbacks.ts';

// Isolates the application's listeners on `process`. They run in the same `emit` calls as Kimberlite's own, so each
// runs in a sandbox. The application also cannot remove Kimberlite's listeners.

type Listener = (...args: unknown[]) => unknown;
/**
 * A sandboxed listener. Its `listener` property holds the original, which `process.listeners()` then returns, as it
 * does for `once`.
 */
type Wrapper = Listener & { readonly listener: Listener };
type Report = (owner: Owner, error: unknown) => void;

/**
 * How long an application's listener may run when the node stops or exits. That lets a logger flush its files without
 * delaying the exit for long.
 */
const exitMsMax = 1_000;
/** The events on which a node stops. */
const stopEvents: readonly unknown[] = ['SIGINT', 'SIGTERM', 'disconnect'];

const wrappers = new WeakSet<object>();
const emitter: NodeJS.EventEmitter = process;

/** Replaces what a method of `process` does for the application. */
function intercept(name: string, forApplication: (task: Task, args: unknown[], original: Listener) => unknown): void {
  const original: Listener = Reflect.get(process, name).bind(process);
  Reflect.set(process, name, (...args: unknown[]) => {
    const task = currentTask();
    return task === undefined ? original(...args) : forApplication(task, args, original);
  });
}

function containAdding(report: Report, endlessMs: number): void {
  const sandbox = applicationSandbox();
  const call = (task: Task, event: unknown, run: () => void): void => {
    const limitMs = event === 'exit' || stopEvents.includes(event) ? exitMsMax : limitOf(task.owner, endlessMs);
    const { exitCode } = process;
    try {
      if (runAs(task, () => sandbox.run(run, limitMs)) === 'done') return;
      task.owner.terminatedAtMs = performance.now();
      report(
        task.owner,
        new Error(`a listener of ${String(event)} ran for more than ${limitMs} ms and was terminated`),
      );
    } catch (error) {
      report(task.owner, error);
    } finally {
      process.exitCode = exitCode;
    }
  };
  const adders = {
    on: 'on',
    addListener: 'on',
    once: 'on',
    prependListener: 'prependListener',
    prependOnceListener: 'prependListener',
  } as const;
  for (const [name, adder] of Object.entries(adders)) {
    intercept(name, (task, [event, listener], original) => {
      if (typeof listener !== 'function') return original(event, listener);
      const wrapper = (...args: unknown[]): void => {
        if (isTermination(args[0])) return;
        if (/once/i.test(name)) runAs(null, () => emitter.off(event as string, wrapper));
        call(task, event, () => Reflect.apply(listener, process, args));
      };
      wrappers.add(Object.assign(wrapper, { listener }));
      // Add the listener as the node's own code. The first listener of a signal creates a handle that the node's
      // listeners share, so the application must not own it.
      runAs(null, () => emitter[adder](event as string, wrapper));
      // Let the listener outlive a module that was loaded from files. It may belong to a package, which loads only once
      // and would not add it again.
      if (task.lifetime?.isOfFiles) return process;
      task.lifetime?.add(wrapper, {
        isActive: () => emitter.rawListeners(event as string).includes(wrapper),
        stop: () => runAs(null, () => void emitter.off(event as string, wrapper)),
      });
      return process;
    });
  }
}

const applicationListeners = (event: unknown): Wrapper[] =>
  emitter.rawListeners(event as string).filter((listener) => wrappers.has(listener)) as Wrapper[];

function remove(event: unknown, found: readonly Wrapper[]): void {
  for (const wrapper of found) runAs(null, () => emitter.off(event as string, wrapper));
}

/** Call it before loading the application's module. */
export function containProcessListeners(report: Report, endlessMs: number): void {
  containAdding(report, endlessMs);
  for (const name of ['off', 'removeListener']) {
    intercept(name, (_task, [event, given]) => {
      const found = applicationListeners(event).filter((wrapper) => wrapper === given || wrapper.listener === given);
      remove(event, found.slice(-1));
      return process;
    });
  }
  intercept('removeAllListeners', (_task, events) => {
    for (const event of events.length > 0 ? events : emitter.eventNames()) remove(event, applicationListeners(event));
    return process;
  });
  intercept('emit', (_task, [event, ...args], original) => {
    if (!stopEvents.includes(event)) return original(event, ...args);
    return applicationListeners(event).map((listener) => listener(...args)).length > 0;
  });
  // Ignore these methods. Their callbacks would receive the node's own errors too, in place of the listener that ends
  // the process.
  for (const verb of ['set', 'add']) intercept(`${verb}UncaughtExceptionCaptureCallback`, () => {});
  syncBuiltinESMExports();
}

import { AsyncResource } from 'node:async_hooks';
import { type Enter, type Sandbox, vmEntry, vmSandbox, withRepairs } from '@kimberlite/functions/runtime';
import { currentTask, runWatched } from './application-code.ts';
import { withoutExits } from './exit-traps.ts';
import { withGates } from './safe-points.ts';
import { threadCpuMs } from './thread-time.ts';
import { watchdog } from './watchdog.ts';
import { enterWatched } from './watched-entry.ts';

/**
 * A timeout of `vm` terminates the code wherever it is. It therefore follows this long after the gates have closed, by
 * when a call that had passed a gate has returned.
 */
const vmGraceMs = 15;

/** Whether a sandbox's timeout is running. The watchdog times only the outermost. */
let isEntered = false;

/** Enters under the watchdog's timeout whenever that is available, and otherwise under that of Node's `vm`. */
function safeEntry(): Enter {
  const enterVm = vmEntry();
  return (work, timeoutMs) => {
    const isNested = isEntered;
    isEntered = true;
    try {
      const end = isNested ? 'unavailable' : withRepairs(() => enterWatched(work, timeoutMs));
      return end === 'unavailable' ? withGates(timeoutMs, () => enterVm(work, timeoutMs + vmGraceMs)) : end;
    } finally {
      isEntered = isNested;
    }
  };
}

/** The sandbox for an application's code. Work inside it may call `enter` to name the function that it runs. */
export function applicationSandbox(enter: Enter = safeEntry()): Sandbox {
  const sandbox = vmSandbox(enter, threadCpuMs);
  return {
    ...sandbox,
    run: (work, timeoutMs) =>
      withoutExits(() => runWatched(currentTask() ?? null, timeoutMs, () => sandbox.run(work, timeoutMs))),
  };
}

/**
 * Lets the watchdog time the handlers of nodes that run inside another program, such as a test. Unlike `vm`, it can wait
 * for a safe point to terminate them.
 */
export const watchEmbeddedHandlers = (): Promise<void> => watchdog.startAsGuest();

/**
 * The sandbox for mutations and queries. Each entry has an async context of its own. Otherwise the store of an
 * `AsyncLocalStorage` that a terminated handler has set would stay in force for other callers' handlers.
 */
export function handlerSandbox(): Sandbox {
  const enter = safeEntry();
  return applicationSandbox((work, timeoutMs) =>
    new AsyncResource('Handlers').runInAsyncScope(enter, null, work, timeoutMs),
  );
}

import { promiseHooks } from 'node:v8';
import { type Sandbox, vmSandbox } from '@kimberlite/functions/runtime';

// Tells an application's errors from the node's own. The node calls the application only inside a sandbox, and catches what it
// throws there. So an uncaught error with a frame of the application comes from a timer or promise that the application left
// behind, and has interrupted nothing of the node's.

const files = new Set<string>();
const promises = new WeakSet<object>();
let isRunning = false;

export const noteApplicationFile = (file: string): void => void files.add(file);

/** The `file:line` of a stack frame, or null. The loader keeps lines but not columns. */
export function placeOf(frame: string): string | null {
  return /^\s*at (?:(?!\/|[A-Z]:\\|file:).*? \(|async )?(.+:\d+):\d+\)?$/.exec(frame)?.[1] ?? null;
}

/** The places of a stack that lie in the application's own files, innermost first. */
export const applicationPlaces = (stack: unknown): readonly string[] =>
  (typeof stack === 'string' ? stack.split('\n') : [])
    .flatMap((frame) => placeOf(frame) ?? [])
    .filter((place) => files.has(place.slice(0, place.lastIndexOf(':'))));

/** The sandbox for all of an application's code. */
export function applicationSandbox(): Sandbox {
  const sandbox = vmSandbox();
  return {
    ...sandbox,
    run: (work, timeoutMs) => {
      const wasRunning = isRunning;
      isRunning = true;
      try {
        return sandbox.run(work, timeoutMs);
      } finally {
        isRunning = wasRunning;
      }
    },
  };
}

const isFromApplication = (error: unknown, promise?: Promise<unknown>): boolean =>
  (promise !== undefined && promises.has(promise)) ||
  (error instanceof Error && applicationPlaces(error.stack).length > 0);

/**
 * Handles this process's uncaught errors and unhandled rejections. Call it before loading the application's module.
 * @param report Receives those that are certainly the application's.
 * @param end Receives the others, and must end the process.
 */
export function catchApplicationErrors(report: (error: unknown) => void, end: (error: unknown) => void): void {
  // The error of a failed `fetch` has no frame of its caller.
  promiseHooks.onInit((promise) => {
    if (isRunning) promises.add(promise);
  });
  const handle = (error: unknown, promise?: Promise<unknown>): void =>
    isFromApplication(error, promise) ? report(error) : end(error);
  process.on('uncaughtException', (error) => handle(error)).on('unhandledRejection', handle);
}

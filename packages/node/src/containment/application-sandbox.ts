import { type Sandbox, vmSandbox } from '@kimberlite/functions/runtime';
import { currentTask, runWatched } from './application-code.ts';
import { withoutExits } from './exit-traps.ts';
import { enterWatched } from './watched-entry.ts';

/** The sandbox for an application's code. Work inside it may call `enter` to name the function that it runs. */
export function applicationSandbox(sandbox: Sandbox = vmSandbox()): Sandbox {
  return {
    ...sandbox,
    run: (work, timeoutMs) =>
      withoutExits(() => runWatched(currentTask() ?? null, timeoutMs, () => sandbox.run(work, timeoutMs))),
  };
}

/**
 * The sandbox for mutations and queries. It is much cheaper to enter than the general one, but must not be entered from
 * another sandbox.
 */
export const handlerSandbox = (): Sandbox => applicationSandbox(vmSandbox(enterWatched));

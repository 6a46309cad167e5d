import { type Sandbox, vmSandbox } from '@kimberlite/functions/runtime';
import { currentTask, runWatched } from './application-code.ts';
import { withoutExits } from './exit-traps.ts';

/** The sandbox for an application's code. Work inside it may call `enter` to name the function that it runs. */
export function applicationSandbox(): Sandbox {
  const sandbox = vmSandbox();
  return {
    ...sandbox,
    run: (work, timeoutMs) =>
      withoutExits(() => runWatched(currentTask() ?? null, timeoutMs, () => sandbox.run(work, timeoutMs))),
  };
}

import { setImmediate as nextIteration } from 'node:timers/promises';
import type { Steps } from '@kimberlite/vsr';

/**
 * How long work runs before it yields to the event loop. It is short because an archiver must keep fetching the log,
 * which takes several event-loop iterations for each batch.
 */
export const sliceMs = 2;

/** Runs the steps beside other tasks. `onSlice` may throw to end them. */
export async function runInSlices<T>(steps: Steps<T>, onSlice: () => void = () => {}): Promise<T> {
  let endMs = performance.now() + sliceMs;
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value;
    if (performance.now() < endMs) continue;
    await nextIteration();
    onSlice();
    endMs = performance.now() + sliceMs;
  }
}

import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { type Execute, type RunResult, runSeed } from '../src/run.ts';
import { shrink, type ShrinkProgress, type Shrunk } from '../src/shrink/shrink.ts';

export const execute: Execute = (seed, options) => runSeed(seed, options, platformHasher);

/** Shrinks a failing run until it cannot get smaller or `enough` returns true. */
export function drive(
  failing: RunResult,
  by: Execute,
  enough: (progress: ShrinkProgress) => boolean = () => false,
): Shrunk {
  let done = false;
  const steps = shrink(failing, by, () => !done);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    done = enough(step.value);
  }
}

import { currentTask, type Resource, taskKey } from '../containment/application-code.ts';
import type { Lifetime } from '../containment/lifetime.ts';

// The active release and one that is being deployed may share a scheduler library with one timer for all jobs. When the
// new release adds a job, the library clears that timer and starts another, which belongs to the new release. If the
// deploy is refused, that timer is stopped, so the active release must be loaded again to get its jobs back.

/**
 * Watches for timers that a release clears while it loads. Call it before the load, and call the returned function
 * afterwards. If the release cleared a timer of a release that is or was active, and is then refused,
 * `lifetime.hasDisplacedWork` is set.
 */
export function watchClearedTimers(lifetime: Lifetime): () => void {
  let hasCleared = false;
  lifetime.onEnd(() => {
    lifetime.hasDisplacedWork ||= hasCleared && !lifetime.wasInForce;
  });
  const restores = (['clearTimeout', 'clearInterval'] as const).map((name) => {
    const clear = globalThis[name];
    const watched = (timer?: NodeJS.Timeout & Resource): void => {
      const isInForce = timer?.[taskKey]?.lifetime?.wasInForce === true && !Reflect.get(timer, '_destroyed');
      hasCleared ||= isInForce && currentTask()?.lifetime === lifetime;
      clear(timer);
    };
    Reflect.set(globalThis, name, watched);
    // Restore the original only if the release has not installed a wrapper of its own.
    return () => Object.is(globalThis[name], watched) && Reflect.set(globalThis, name, clear);
  });
  return () => {
    for (const restore of restores) restore();
  };
}

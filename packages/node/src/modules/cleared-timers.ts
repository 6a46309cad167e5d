import { currentTask, type Resource, taskKey } from '../containment/application-code.ts';
import type { Lifetime } from '../containment/lifetime.ts';

// Releases may share a scheduler that has one timer for all its jobs. A release on trial that adds a job clears that
// timer and starts another. If it is refused, the new timer stops, so the release in force must load again to get its
// jobs back.

/**
 * Call it before a release loads, and its result afterwards. It sets `hasDisplacedWork` if the release is then refused.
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

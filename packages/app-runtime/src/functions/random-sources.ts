import { syncBuiltinESMExports } from 'node:module';
import { isRunShareable, noteRandomDraw } from '@kimberlite/functions/runtime';
import { define, randomSources, watchSource } from '../containment/impure-sources.ts';

// Subscribers to the same live query normally share one run of it, but must not if the run has drawn a random value.
// These wrappers report each draw, and change no result. They are permanent, because a library may keep the function
// that it finds when it loads, as lodash does.

const isWatched = { crypto: false, math: false };

/** Wraps the random functions of `crypto` to notice their use, even by a module that has already imported them. */
export function watchCrypto(): void {
  if (isWatched.crypto) return;
  isWatched.crypto = true;
  for (const source of randomSources()) watchSource(define, source, isRunShareable, noteRandomDraw);
  syncBuiltinESMExports();
}

/** Wraps `Math.random` and the random functions of `crypto` to notice their use. Call it before a module loads. */
export function watchRandomSources(): void {
  watchCrypto();
  if (isWatched.math) return;
  isWatched.math = true;
  const original = Math.random;
  // Wrap it in a function and not a proxy, which V8 could not inline into a hot loop.
  Reflect.set(Math, 'random', function random() {
    noteRandomDraw();
    return original();
  });
}

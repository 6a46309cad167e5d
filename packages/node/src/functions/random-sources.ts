import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { noteRandomDraw } from '@kimberlite/functions/runtime';

// Subscribers to the same live query normally share one run of it, but must not if the run has drawn a random value.
// These wrappers report each draw, and change no result. They are permanent, because a library may keep the function
// that it finds when it loads, as lodash does.

/** The synchronous sources of randomness in `crypto`. A query's handler cannot wait for the asynchronous ones. */
const cryptoSources = [
  ...Object.keys(crypto).filter((name) => name.startsWith('random')),
  'generateKeySync',
  'generateKeyPairSync',
  'generatePrimeSync',
];

const isWatched = { crypto: false, math: false };

function watch(owner: object, names: readonly string[]): void {
  const apply: ProxyHandler<() => unknown>['apply'] = (target, self, args) => {
    noteRandomDraw();
    return Reflect.apply(target, self, args);
  };
  for (const name of names) Reflect.set(owner, name, new Proxy(Reflect.get(owner, name), { apply }));
}

/** Wraps the random functions of `crypto` to notice their use, even by a module that has already imported them. */
export function watchCrypto(): void {
  if (isWatched.crypto) return;
  isWatched.crypto = true;
  watch(crypto, cryptoSources);
  watch(Object.getPrototypeOf(crypto.webcrypto), ['getRandomValues', 'randomUUID']);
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

import type { Lifetime } from '../containment/lifetime.ts';

// A module may keep its interval in a global variable, so that a reload does not start a second one:
// `globalThis.job ??= setInterval(…)`. If a refused release left its stopped interval there, the corrected release
// would start none.

/** Takes a snapshot of the global variables. It calls no getters, because those would load parts of Node.js. */
const globalValues = (): ReadonlyMap<string | symbol, unknown> =>
  new Map(Reflect.ownKeys(globalThis).map((key) => [key, Object.getOwnPropertyDescriptor(globalThis, key)?.value]));

/**
 * The names that the code assigns to as properties, or passes to `Symbol.for`. Only such globals are restored. Those
 * that a package has set must stay, because the package may never run again to set them.
 */
const assignedIn = (source: string): string[] =>
  [...source.matchAll(/[.'"]([\w$]+)(?:['"]\])?\s*(?:\?\?|\|\|)?=(?!=)|Symbol\.for\(['"]([^'"]*)/g)].map(
    ([, name, symbol = '']) => name ?? symbol,
  );

/**
 * Call this before a release loads, and call the returned function afterwards with the source of the release's own
 * files. If the release is then refused while it has active timers or sockets, the globals that those files set get
 * their earlier values back.
 */
export function restoreGlobalsOnRefusal(lifetime: Lifetime): (sources: readonly string[]) => void {
  const before = globalValues();
  return (sources) => {
    const changed = [...globalValues()].flatMap(([key, value]) => (Object.is(before.get(key), value) ? [] : key));
    lifetime.onEnd((wasCutShort) => {
      if (lifetime.wasInForce || !wasCutShort || changed.length === 0) return;
      const assigned = new Set(sources.flatMap(assignedIn));
      for (const key of changed) {
        if (!assigned.has(typeof key === 'symbol' ? (key.description ?? '') : key)) continue;
        const value = before.get(key);
        if (!before.has(key)) Reflect.deleteProperty(globalThis, key);
        else if (value !== undefined) Reflect.defineProperty(globalThis, key, { value });
        // If the global had a value, the refused release may have stopped the running one's work, as in
        // `clearInterval(globalThis.job); globalThis.job = setInterval(…)`.
        lifetime.hasDisplacedWork ||= value !== undefined;
      }
    });
  };
}

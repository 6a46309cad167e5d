import type { Lifetime } from '../containment/lifetime.ts';

// A module may keep its interval in a global variable, so that a reload does not start a second one:
// `globalThis.job ??= setInterval(…)`. If a refused release left its stopped interval there, the corrected release
// would start none.

/** Reads no getters, which would load parts of Node. */
const globalValues = (): ReadonlyMap<string | symbol, unknown> =>
  new Map(Reflect.ownKeys(globalThis).map((key) => [key, Object.getOwnPropertyDescriptor(globalThis, key)?.value]));

/**
 * The names that the code assigns to as properties, or passes to `Symbol.for`. A package's globals must stay, because
 * it may not run again.
 */
const assignedIn = (source: string): string[] =>
  [...source.matchAll(/[.'"]([\w$]+)(?:['"]\])?\s*(?:\?\?|\|\|)?=(?!=)|Symbol\.for\(['"]([^'"]*)/g)].map(
    ([, name, symbol = '']) => name ?? symbol,
  );

/**
 * Call it before a release loads, and its result afterwards, with the release's own files. If the release is then
 * refused and cut short, the globals that those files have set get their earlier values.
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

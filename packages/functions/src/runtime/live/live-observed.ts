import type { CallerOrVisitor } from '../../context.ts';
import type { Reach } from './live-audiences.ts';

const inspect = Symbol.for('nodejs.util.inspect.custom');

/**
 * Watches whether a handler reads its caller or draws random values, in any attempt of one run. That decides which
 * other subscribers may share the result.
 */
export class Observed {
  reach: Reach = 'rights';

  /**
   * Wraps the caller to notice whether the handler reads its identity. Reading the role does not count, because viewers
   * share only within one role.
   */
  caller(caller: CallerOrVisitor): CallerOrVisitor {
    const read = (): CallerOrVisitor => {
      if (this.reach === 'rights') this.reach = 'caller';
      return caller;
    };
    const observed: CallerOrVisitor = {
      get id() {
        return read().id;
      },
      role: caller.role,
      get issuer() {
        return read().issuer;
      },
    };
    const claims = (): CallerOrVisitor['claims'] => {
      // A run that reads the claims cannot be shared, since hardly any two tokens have the same ones. Visitors can
      // still share, because they have no claims.
      if (caller.role !== 'visitor') this.reach = 'none';
      return caller.claims;
    };
    Object.defineProperty(observed, 'claims', { get: claims });
    return Object.freeze(Object.defineProperty(observed, inspect, { value: read }));
  }
}

/** The run whose handler is executing, if other viewers could take its result. */
let current: Observed | null | undefined;

/** Whether other viewers could still take the running handler's result. */
export const isRunShareable = (): boolean => (current?.reach ?? 'none') !== 'none';

/**
 * Marks the running handler's result as not shareable, because it has drawn a random value. Comparing two runs would
 * not be enough: a random choice among few values often gives the same result twice.
 */
export function noteRandomDraw(): void {
  if (current) current.reach = 'none';
}

/**
 * Runs `work`, which executes the handlers of `runs` in order, and must call `starts(index)` before each one after the
 * first. Meanwhile, each use of `Math.random` is attributed to the current run; the node reports other random sources.
 * Call this outside the sandbox, because a termination inside it skips `finally` blocks.
 */
export function observing<T>(runs: readonly (Observed | null)[], work: (starts?: (index: number) => void) => T): T {
  if (runs.every((run) => run === null)) return work();
  [current] = runs;
  const { random } = Math;
  // Use `Reflect.set`, which does not throw if the application has frozen `Math`.
  Reflect.set(Math, 'random', () => {
    noteRandomDraw();
    return random();
  });
  try {
    return work((index) => void (current = runs[index]));
  } finally {
    current = null;
    Reflect.set(Math, 'random', random);
  }
}

import type { CallerOrVisitor } from '../context.ts';
import type { Reach } from './live-audiences.ts';

const inspect = Symbol.for('nodejs.util.inspect.custom');

/** Finds out whether other viewers would have got the result of a run, in all its attempts. */
export class Observed {
  reach: Reach = 'rights';

  /** A caller that notes reads of its identity. Its role is part of the rights. */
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
      // Hardly any two tokens have the same claims. Visitors have none, and rights of their own.
      if (caller.role !== 'visitor') this.reach = 'none';
      return caller.claims;
    };
    Object.defineProperty(observed, 'claims', { get: claims });
    return Object.freeze(Object.defineProperty(observed, inspect, { value: read }));
  }
}

/**
 * Runs `work`, which holds the handlers of these runs and reports the start of each after the first. One that uses `Math.random` is not
 * shared: comparing two runs would often miss a choice between few values. Call it outside the sandbox, whose termination skips `finally`.
 */
export function observing<T>(runs: readonly (Observed | null)[], work: (starts?: (index: number) => void) => T): T {
  if (runs.every((run) => run === null)) return work();
  let [current] = runs;
  const { random } = Math;
  // An application may have frozen `Math`.
  Reflect.set(Math, 'random', () => {
    if (current) current.reach = 'none';
    return random();
  });
  try {
    return work((index) => void (current = runs[index]));
  } finally {
    Reflect.set(Math, 'random', random);
  }
}

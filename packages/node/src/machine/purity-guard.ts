import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';

// The guard is active wherever a machine runs, not only in `dev`. A command that one process rejects and another accepts would
// make replicas and replays differ.

let isGuarding = false;
let isInstalled = false;
/** The first violation under the current guard. The machine may catch it, or an async function turn it into a rejection. */
let violation: Error | null = null;

const useTimestamp = 'use the timestamp that apply receives';
const useInput = 'send the value in the command, or derive it from the position';
const useEffect = 'return an effect instead';

function check(what: string, fix: string): void {
  if (!isGuarding) return;
  violation ??= new Error(`${what} is not deterministic; ${fix}`);
  throw violation;
}

/** Makes each of these functions of `owner` throw while the guard is active. */
function trap(owner: object, prefix: string, names: readonly string[], fix: string): void {
  for (const name of names) {
    const original: unknown = Reflect.get(owner, name);
    if (typeof original !== 'function') continue;
    const what = `${prefix}${name}()`;
    const trapped = new Proxy(original, {
      apply: (target, self, args) => {
        check(what, fix);
        return Reflect.apply(target, self, args);
      },
    });
    Reflect.set(owner, name, trapped);
  }
}

function trapDateConstructor(): void {
  const trapped = new Proxy(Date, {
    apply: (target) => {
      check('Date()', useTimestamp);
      return target();
    },
    construct: (target, args, newTarget) => {
      if (args.length === 0) check('new Date()', useTimestamp);
      return Reflect.construct(target, args, newTarget);
    },
  });
  // Libraries recognize a date by `constructor === Date`.
  Date.prototype.constructor = trapped;
  globalThis.Date = trapped;
}

/** Call it before importing a machine, so that the module cannot keep a reference to an original function. */
export function installPurityGuard(): void {
  if (isInstalled) return;
  isInstalled = true;
  trap(Date, 'Date.', ['now'], useTimestamp);
  trapDateConstructor();
  trap(performance, 'performance.', ['now'], useTimestamp);
  trap(process.hrtime, 'process.hrtime.', ['bigint'], useTimestamp);
  trap(process, 'process.', ['hrtime', 'uptime'], useTimestamp);
  trap(Math, 'Math.', ['random'], useInput);
  trap(globalThis.crypto, 'crypto.', ['getRandomValues', 'randomUUID'], useInput);
  trap(crypto, 'crypto.', ['randomBytes', 'randomFillSync', 'randomInt', 'randomUUID'], useInput);
  trap(globalThis, '', ['setTimeout', 'setInterval', 'fetch'], useEffect);
  syncBuiltinESMExports();
  // A promise that `apply` leaves behind fails on every replica and in every replay, so it must not end the process.
  process.on('unhandledRejection', (reason) => {
    process.emitWarning(
      `a promise was rejected and not handled: ${reason instanceof Error ? reason.stack : typeof reason}`,
    );
  });
}

/** Runs synchronous code under the guard. */
export function guard<T>(run: () => T): T {
  const before = isGuarding;
  isGuarding = true;
  try {
    const result = run();
    if (violation !== null) throw violation;
    return result;
  } finally {
    isGuarding = before;
    if (!before) violation = null;
  }
}

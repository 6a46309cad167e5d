import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { Owner, runAs } from '../containment/application-code.ts';
import { isContained } from '../containment/contain-application.ts';
import { type Replace, trapExits } from '../containment/exit-traps.ts';

// The purity guard makes clocks, randomness and timers throw inside a custom state machine. It is active in every
// process, not only in `kimberlite dev`, because a command that one process rejects and another accepts would make
// replicas and replays differ.

/** The task to which promises and callbacks that a machine's commands create are attributed. */
const { task } = new Owner('the machine');

let isGuarding = false;
let isInstalled = false;
/**
 * The first violation under the current guard. It is rethrown at the end, because the machine may catch it, or an async
 * function may turn it into a rejection.
 */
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
function trap(replace: Replace, owner: object, prefix: string, names: readonly string[], fix: string): void {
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
    replace(owner, name, trapped);
  }
}

function trapDateConstructor(replace: Replace): void {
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
  replace(Date.prototype, 'constructor', trapped);
  replace(globalThis, 'Date', trapped);
}

function setTraps(replace: Replace): void {
  trap(replace, Date, 'Date.', ['now'], useTimestamp);
  trapDateConstructor(replace);
  trap(replace, performance, 'performance.', ['now'], useTimestamp);
  trap(replace, process.hrtime, 'process.hrtime.', ['bigint'], useTimestamp);
  trap(replace, process, 'process.', ['hrtime', 'uptime'], useTimestamp);
  trap(replace, Math, 'Math.', ['random'], useInput);
  trap(replace, globalThis.crypto, 'crypto.', ['getRandomValues', 'randomUUID'], useInput);
  trap(replace, crypto, 'crypto.', ['randomBytes', 'randomFillSync', 'randomInt', 'randomUUID'], useInput);
  trap(replace, globalThis, '', ['setTimeout', 'setInterval', 'fetch'], useEffect);
  trapExits(replace, (message) => (isGuarding ? (violation ??= new Error(message)) : null));
  syncBuiltinESMExports();
}

/**
 * Permanently wraps the nondeterministic globals so that they throw inside `guard`. Call it before importing a machine,
 * so that the module cannot keep a reference to an original function.
 */
export function installPurityGuard(): void {
  if (isInstalled) return;
  isInstalled = true;
  setTraps(Reflect.set);
  if (isContained()) return;
  // Only warn of an unhandled rejection. A promise that `apply` leaves behind fails on every replica and in every
  // replay, so it must not end the process.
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
    const result = runAs(task, run);
    if (violation !== null) throw violation;
    return result;
  } finally {
    isGuarding = before;
    if (!before) violation = null;
  }
}

/**
 * Like {@link guard}, for a process that the node does not own. The traps exist only during `run`, so the process's
 * other code sees its own globals, and may mock them.
 */
export function temporaryGuard<T>(run: () => T): T {
  if (isGuarding) return guard(run);
  const undo: (() => void)[] = [];
  try {
    setTraps((owner, name, value) => {
      const own = Object.getOwnPropertyDescriptor(owner, name);
      undo.push(() => (own ? Reflect.defineProperty(owner, name, own) : Reflect.deleteProperty(owner, name)));
      Reflect.defineProperty(owner, name, own && 'value' in own ? { value } : { value, configurable: true });
    });
    return guard(run);
  } finally {
    for (const restore of undo.reverse()) restore();
    syncBuiltinESMExports();
  }
}

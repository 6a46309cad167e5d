import { syncBuiltinESMExports } from 'node:module';
import {
  type Define,
  define,
  impureSources,
  type Impurity,
  isContained,
  Owner,
  type Replace,
  runAs,
  trapExits,
  watchSource,
} from '@kimberlite/app-runtime';
import { isInForce, protocolVersion } from '@kimberlite/base';

// The purity guard makes clocks, randomness and timers throw inside a custom state machine. It is active in every
// process, not only in `kimberlite dev`, because a command that one process rejects and another accepts would make
// replicas and replays differ.

/** The task to which promises and callbacks that a machine's commands create are attributed. */
const { task } = new Owner('the machine');

let isGuarding = false;
/** Whether the current guard refuses every impure source, and not only the `commonSources`. */
let isWhole = false;
let isInstalled = false;
/**
 * The first violation under the current guard. It is rethrown at the end, because the machine may catch it, or an async
 * function may turn it into a rejection.
 */
let violation: Error | null = null;

const fixes: Readonly<Record<Impurity, string>> = {
  clock: 'use the timestamp that apply receives',
  random: 'send the value in the command, or derive it from the position',
  effect: 'return an effect instead',
};

/**
 * The sources that every protocol version refuses. An op from before `whole-purity-guard` may have used any other, for
 * example to log it, and must have the same outcome when it is replayed.
 */
const commonSources: ReadonlySet<string> = new Set([
  'Date.now()',
  'performance.now()',
  'process.hrtime()',
  'process.hrtime.bigint()',
  'process.uptime()',
  'Math.random()',
  'crypto.getRandomValues()',
  'crypto.randomBytes()',
  'crypto.randomFillSync()',
  'crypto.randomInt()',
  'crypto.randomUUID()',
  'setTimeout()',
  'setInterval()',
  'fetch()',
]);

function check(what: string, fix: string): void {
  if (!isGuarding) return;
  violation ??= new Error(`${what} is not deterministic; ${fix}`);
  throw violation;
}

function trapDateConstructor(replace: Replace): void {
  const trapped = new Proxy(Date, {
    apply: (target) => {
      check('Date()', fixes.clock);
      return target();
    },
    construct: (target, args, newTarget) => {
      if (args.length === 0) check('new Date()', fixes.clock);
      return Reflect.construct(target, args, newTarget);
    },
  });
  // Libraries recognize a date by `constructor === Date`.
  replace(Date.prototype, 'constructor', trapped);
  replace(globalThis, 'Date', trapped);
}

/** The files whose `lastModified` is the time of their creation. */
const undatedFiles = new WeakSet<object>();

/** A `File` without a date reads the clock. That matters only if the machine then reads the date. */
function trapFileDates(replace: Replace, redefine: Define): void {
  const { prototype } = File;
  const { get } = Object.getOwnPropertyDescriptor(prototype, 'lastModified') ?? {};
  if (get === undefined) return;
  const trapped = new Proxy(File, {
    construct: (target, args, newTarget) => {
      const file = Reflect.construct(target, args, newTarget);
      if (args[2]?.lastModified === undefined) undatedFiles.add(file);
      return file;
    },
  });
  replace(prototype, 'constructor', trapped);
  replace(globalThis, 'File', trapped);
  redefine(prototype, 'lastModified', {
    get(this: object) {
      if (isWhole && undatedFiles.has(this)) check('lastModified of a File without a date', fixes.clock);
      return get.call(this);
    },
  });
}

function setTraps(redefine: Define): void {
  const replace: Replace = (owner, name, value) => redefine(owner, name, { value, writable: true });
  for (const source of impureSources()) {
    const isCommon = commonSources.has(source.label);
    const isRefused = (): boolean => isGuarding && (isCommon || isWhole);
    watchSource(redefine, source, isRefused, () => check(source.label, fixes[source.impurity]));
  }
  trapDateConstructor(replace);
  trapFileDates(replace, redefine);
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
  setTraps(define);
  if (isContained()) return;
  // Only warn of an unhandled rejection. A promise that `apply` leaves behind fails on every replica and in every
  // replay, so it must not end the process.
  process.on('unhandledRejection', (reason) => {
    process.emitWarning(
      `a promise was rejected and not handled: ${reason instanceof Error ? reason.stack : typeof reason}`,
    );
  });
}

/** Runs synchronous code under the guard of a protocol version. */
export function guard<T>(run: () => T, version: number = protocolVersion): T {
  const before = isGuarding;
  const wasWhole = isWhole;
  isGuarding = true;
  isWhole = isInForce('whole-purity-guard', version);
  try {
    const result = runAs(task, run);
    if (violation !== null) throw violation;
    return result;
  } finally {
    isGuarding = before;
    isWhole = wasWhole;
    if (!before) violation = null;
  }
}

/**
 * Like {@link guard}, for a process that the node does not own. The traps exist only during `run`, so the process's
 * other code sees its own globals, and may mock them.
 */
export function temporaryGuard<T>(run: () => T, version?: number): T {
  if (isGuarding) return guard(run, version);
  const undo: (() => void)[] = [];
  try {
    setTraps((owner, name, descriptor) => {
      const own = Object.getOwnPropertyDescriptor(owner, name);
      undo.push(() => (own ? Reflect.defineProperty(owner, name, own) : Reflect.deleteProperty(owner, name)));
      define(owner, name, descriptor);
    });
    return guard(run, version);
  } finally {
    for (const restore of undo.reverse()) restore();
    syncBuiltinESMExports();
  }
}

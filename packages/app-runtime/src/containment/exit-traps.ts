import { syncBuiltinESMExports } from 'node:module';
import { currentTask } from './application-code.ts';

/** Replaces a member of a global object. */
export type Replace = (owner: object, name: string, value: unknown) => void;

/**
 * Whether a call of `process.kill` would reach the node. Process 0 is the caller's group, and -1 is every process. The
 * parent counts too, because a node stops when its parent exits.
 */
const signalsNode = ([pid, signal]: readonly unknown[]): boolean =>
  signal !== 0 && [0, 1, process.pid, process.ppid].includes(Math.abs(Number(pid)));

const always = (): boolean => true;

/** The methods of `process` that can end a node, and the arguments with which they do. */
const exits: Readonly<Record<string, (args: readonly unknown[]) => boolean>> = {
  exit: always,
  reallyExit: always,
  abort: always,
  execve: always,
  disconnect: always,
  kill: signalsNode,
  _kill: signalsNode,
};

/** Makes each way to end the process call `refusal` first, and throw the error that it returns. */
export function trapExits(replace: Replace, refusal: (message: string) => Error | null): void {
  for (const [name, ends] of Object.entries(exits)) {
    const original: unknown = Reflect.get(process, name);
    if (typeof original !== 'function') continue;
    const trapped = (...args: unknown[]): unknown => {
      const error = ends(args) ? refusal(`process.${name}() would end the node; throw an error instead`) : null;
      if (error === null) return Reflect.apply(original, process, args);
      Error.captureStackTrace(error, trapped);
      throw error;
    };
    replace(process, name, trapped);
  }
}

const refuseApplication = (message: string): Error | null => (currentTask() === undefined ? null : new Error(message));

let isInstalled = false;

/**
 * Makes the application's attempts to end this process throw. Call it before the application can keep an original
 * function.
 */
export function installExitTraps(): void {
  isInstalled = true;
  trapExits(Reflect.set, refuseApplication);
  syncBuiltinESMExports();
}

/**
 * Calls `run` with `process.exit` and similar methods trapped. Unless `installExitTraps` has trapped them for good, the
 * originals are restored afterwards.
 */
export function withoutExits<T>(run: () => T): T {
  if (isInstalled) return run();
  const originals: [string, unknown][] = [];
  trapExits((owner, name, value) => {
    originals.push([name, Reflect.get(owner, name)]);
    Reflect.set(owner, name, value);
  }, refuseApplication);
  try {
    return run();
  } finally {
    for (const [name, original] of originals) Reflect.set(process, name, original);
  }
}

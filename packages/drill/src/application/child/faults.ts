// Any fault of the module ends its process at once, so that no `catch` in the module can hide one.
import { writeSync } from 'node:fs';
import { relative } from 'node:path';
import { Worker } from 'node:worker_threads';
import { applicationPlaces } from '@kimberlite/node';
import { faultDescriptor, type Settings } from '../channel.ts';
import { describe, shorten } from './context.ts';

export function fault(message: string): never {
  try {
    writeSync(faultDescriptor, message);
  } finally {
    process.kill(process.pid, 'SIGKILL');
  }
  throw new Error(message);
}

/** Where the module made the call that failed with an error. */
export const callSites = new WeakMap<object, Error>();

/** The innermost line of the module that led to an error. */
export function placeOf(error: unknown, otherwise: string): string {
  const [place] = applicationPlaces((callSites.get(Object(error)) ?? Object(error)).stack);
  return place === undefined ? otherwise : relative('', place);
}

export function threw(what: string, error: unknown, place: string): never {
  const { code, name, message } = Object(error);
  const text =
    error instanceof Error ? `${typeof code === 'string' ? code : name}: ${shorten(message)}` : describe(error);
  return fault(`${what} threw ${text} (${placeOf(error, place)})`);
}

/**
 * Counts a workload's calls to the cluster. Waiting for such a call is not treated as a hang, because the call has its
 * own timeout.
 */
export class Activity {
  pending = 0;
  begun = 0;

  async during<T>(call: () => Promise<T>): Promise<T> {
    this.pending++;
    this.begun++;
    try {
      return await call();
    } finally {
      this.pending--;
    }
  }
}

/**
 * The number of timer ticks in `hangMs`. Hangs are measured in ticks and not by the clock, so that suspending the drill
 * does not look like a hang.
 */
const ticksPerHang = 20;
/**
 * Workload code that keeps calling the cluster is not hanging, but must still finish within this multiple of `hangMs`.
 */
const hangsPerRun = 20;

export interface Part {
  /** Names the code in error messages, such as `the workload's step`. */
  readonly what: string;
  readonly place: string;
  readonly hangMs: number;
  readonly activity?: Activity;
}

/** Runs a part of the module, and reports a fault if it does not end. */
export async function watched<T>(
  { what, place, hangMs, activity = new Activity() }: Part,
  run: () => T,
): Promise<Awaited<T>> {
  let [ticks, idleTicks, begun] = [0, 0, activity.begun];
  const timer = setInterval(() => {
    idleTicks = activity.pending > 0 || activity.begun > begun ? 0 : idleTicks + 1;
    begun = activity.begun;
    if (idleTicks >= ticksPerHang)
      fault(`${what} hangs: it has waited ${hangMs / 1000} s for something other than the cluster (${place})`);
    if (++ticks >= ticksPerHang * hangsPerRun)
      fault(`${what} has not ended after ${(hangMs * hangsPerRun) / 1000} s (${place})`);
  }, hangMs / ticksPerHang);
  try {
    return await run();
  } finally {
    clearInterval(timer);
  }
}

/**
 * Finds a blocked main thread, and asks the debugger where it is. It also ends a blocked process whose drill has died.
 */
const watchdog = `
const { parentPort, workerData: { beats, file, hangMs, parent } } = require('node:worker_threads');
const end = (place) => {
  try {
    require('node:fs').writeSync(${faultDescriptor}, 'the workload has computed for ' + hangMs / 1000 + ' s without a pause; look for an endless loop (' + place + ')');
  } finally {
    process.kill(process.pid, 'SIGKILL');
  }
};
let files = null;
parentPort.on('message', (loaded) => (files = loaded));
const locate = () => {
  const session = new (require('node:inspector').Session)();
  const paths = new Map();
  session.connectToMainThread();
  session.on('Debugger.scriptParsed', ({ params: { scriptId, url } }) =>
    paths.set(scriptId, url.startsWith('file:') ? require('node:url').fileURLToPath(url) : url));
  session.on('Debugger.paused', ({ params }) => {
    const own = params.callFrames.find(({ location }) => files?.includes(paths.get(location.scriptId)))?.location;
    if (own) end(paths.get(own.scriptId) + ':' + (own.lineNumber + 1));
    else session.post('Debugger.stepInto');
  });
  session.post('Debugger.enable', () => session.post('Debugger.pause'));
};
setInterval(() => {
  if (process.ppid !== parent) process.kill(process.pid, 'SIGKILL');
  // Loading packages blocks the thread too.
  if (Atomics.add(beats, 0, 1) !== ${ticksPerHang} * (files ? 1 : ${hangsPerRun})) return;
  // The debugger cannot interrupt native code, and Node may be built without it.
  setTimeout(end, 10000, file);
  try { locate(); } catch {}
}, hangMs / ${ticksPerHang});
`;

/**
 * Installs process-wide handlers that report the workload module's uncaught errors, exits and blocking code. Call the
 * returned function with the module's files once it has loaded.
 */
export function guardProcess({ file, hangMs }: Settings): (files: readonly string[]) => void {
  Error.stackTraceLimit = 30;
  process.on('uncaughtException', (error) => threw('a callback of the workload', error, file));
  process.on('unhandledRejection', (error) => threw('a promise that the workload does not await', error, file));
  process.on('exit', (code) =>
    fault(`the workload called process.exit(${code}); remove that call (${placeOf(new Error(), file)})`),
  );
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
  // Ignore Ctrl-C. The terminal sends it to the whole process group, and the parent drill decides when this process
  // ends.
  process.on('SIGINT', () => {});
  const beats = new Int32Array(new SharedArrayBuffer(4));
  setInterval(() => Atomics.store(beats, 0, 0), hangMs / ticksPerHang);
  const workerData = { beats, file, hangMs, parent: process.ppid };
  const thread = new Worker(watchdog, { eval: true, workerData, execArgv: [], env: {} });
  return (files) => {
    Atomics.store(beats, 0, 0);
    thread.postMessage(files, []);
  };
}

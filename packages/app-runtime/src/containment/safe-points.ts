import { AsyncResource } from 'node:async_hooks';
import { syncBuiltinESMExports } from 'node:module';
import { performance } from 'node:perf_hooks';
import { Duplex, Writable } from 'node:stream';
import timers from 'node:timers';
import { type Callee, callersOf, ownCode, prepareStackReader } from './call-sites.ts';

// A termination skips the rest of every function on the stack, including Node's. If Node was changing its lists of
// timers or writing to stdout, those stay broken for the whole process. Overdue code is therefore terminated at a safe
// point, which is found in two ways:
//
// - The watchdog interrupts the code, and the interrupt reads the stack. If Node is at work, it tries again shortly.
// - The functions that most often change shared state have a gate. Once the gates are closed, a caller waits there for
//   its termination. A loop that hardly ever leaves Node's code thus reaches a safe point at its next call.
//
// A gate is a proxy, which V8 does not inline. That matters because a termination takes effect only at the next
// function entry or loop, and an inlined function has no entry.

/**
 * What a termination could damage: a module that is `loading`, state that Node has `shared` with the replica, or
 * whatever else `node` is working on.
 */
type Hazard = 'loading' | 'shared' | 'node';

/**
 * How long a termination waits for a safe point. Shared state is changed only briefly, so that limit counts interrupts,
 * which a pause of the host does not use up. The limit for Node's other code is short, because an endless loop inside a
 * listener has such frames beneath it for good.
 */
const patience = { loadingMs: 2_000, sharedInterrupts: 100, nodeMs: 5 } as const;
/** How long a caller waits at a gate. The gates then open, because the termination must have been lost. */
const gateWaitMsMax = 1_000;
const framesMax = 100;

const sharedFile = new RegExp(
  '^node:(timers|net|dgram|async_hooks|internal/(timers|priority_queue|linkedlist|fixed_queue|async_hooks|' +
    'process/task_queues|streams/|stream_base_commons|fs/sync_write_stream))',
);
/** Node's functions that call async hooks. Node counts the running hooks, and enables no other while one runs. */
const hookCaller = /^(emitInitNative|emitHook)$/;
/** The constructors of `node:zlib`. Node aborts when it collects a stream that one of them has left halfway. */
const isZlibConstructor = ({ file, name }: Frame): boolean => file === 'node:zlib' && /^[A-Z]\w*$/.test(name);
/** Node's functions that run a module's code. A module that they have left halfway never loads again. */
const loader = /^(compileForInternalLoader|(Module\.)?load)$/;
const loaderFile = /^node:internal\/(bootstrap\/realm|modules\/cjs\/loader)/;
/** The frames through which a sandbox enters the application's code. A termination unwinds nothing beneath them. */
const entryFile = /^node:(inspector|vm)$/;

// Capture the clock now, because the application can replace it.
const nowMs = performance.now.bind(performance);

interface Frame {
  readonly file: string;
  readonly name: string;
}

const isOfNode = ({ file }: Frame): boolean => file.startsWith('node:');

export const isGate = (site: NodeJS.CallSite): boolean => site.getFunctionName() === passGate.name;

/**
 * The frames beneath `callee` that a termination would unwind, innermost first. Built-in functions and Kimberlite's own
 * are left out, because they are as safe as their caller.
 */
function unwoundFrames(callee: Callee): readonly Frame[] {
  const frames = callersOf(callee, framesMax)
    .map((site) => ({ file: site.getFileName() ?? '', name: site.getFunctionName() ?? '' }))
    .filter(({ file }) => file !== '' && !file.startsWith(ownCode));
  const entry = frames.findIndex(({ file }) => entryFile.test(file));
  return entry === -1 ? frames : frames.slice(0, entry);
}

/** The frames of the call into Node that is running. There are none if other code is innermost. */
function runningCall(frames: readonly Frame[]): readonly Frame[] {
  const caller = frames.findIndex((frame) => !isOfNode(frame));
  return caller === -1 ? frames : frames.slice(0, caller);
}

function hazardOf(frames: readonly Frame[]): Hazard | null {
  const ofNode = frames.filter(isOfNode);
  if (ofNode.some(({ file, name }) => loaderFile.test(file) && loader.test(name))) return 'loading';
  if (ofNode.some(({ name }) => hookCaller.test(name))) return 'shared';
  if (runningCall(frames).some((frame) => sharedFile.test(frame.file) || isZlibConstructor(frame))) return 'shared';
  return ofNode.length > 0 ? 'node' : null;
}

/** Decides, at each interrupt of one overdue piece of code, whether to terminate it there. */
export class SafePointSearch {
  private readonly startedMs = nowMs();
  private readonly dueMs: number;
  private interrupts = 0;

  /** @param dueMs When the code became overdue, by `performance.now`. */
  constructor(dueMs: number = nowMs()) {
    this.dueMs = dueMs;
  }

  /** @param interrupt The function that the interrupt has called. */
  isOver(interrupt: Callee): boolean {
    if (isAtGate) return true;
    const frames = unwoundFrames(interrupt);
    // The first interrupt is late after a pause of the host, but also after a long call such as `scryptSync`. Do not
    // wait for another of those.
    const isSlow = runningCall(frames).some(({ name }) => name.endsWith('Sync'));
    const waitedMs = nowMs() - (isSlow ? this.dueMs : this.startedMs);
    switch (hazardOf(frames)) {
      case 'loading':
        return waitedMs >= patience.loadingMs;
      case 'shared':
        return ++this.interrupts > patience.sharedInterrupts;
      case 'node':
        return waitedMs >= patience.nodeMs;
      case null:
        return true;
    }
  }
}

/** Whether the gates are closed to the running code. Null while they are open to all. */
let isClosed: (() => boolean) | null = null;
let isAtGate = false;

/** Spins instead of sleeping, because an attempt that has used little CPU time would count as stalled. */
function waitAtGate(): void {
  isAtGate = true;
  for (const untilMs = nowMs() + gateWaitMsMax; nowMs() < untilMs;);
  openGates();
}

/** Whether the caller of a gate may be terminated. It may not if Node itself calls the gate, except for `console`. */
function mayWait(): boolean {
  const frames = unwoundFrames(passGate);
  const hazard = hazardOf(frames);
  if (hazard === 'loading' || hazard === 'shared') return false;
  return runningCall(frames).every(({ file }) => file.startsWith('node:internal/console/'));
}

function passGate(target: Callee, self: unknown, args: unknown[]): unknown {
  if (isClosed?.() === true && mayWait()) waitAtGate();
  return Reflect.apply(target, self, args);
}

const timerFunctions = ['Timeout', 'Interval', 'Immediate'].flatMap((kind) => [`set${kind}`, `clear${kind}`]);
const writeMethods = ['write', 'end', 'uncork'];
const zlibFunction = /^(deflate|inflate|gzip|gunzip|unzip|brotli|zstd)/;

const sampleTimer = timers.setTimeout(() => {});
timers.clearTimeout(sampleTimer);

/** The functions that get a gate, by the object that holds them. */
const gated: readonly (readonly [object, readonly string[]])[] = [
  [globalThis, timerFunctions],
  [timers, timerFunctions],
  [Object.getPrototypeOf(sampleTimer), ['refresh', 'close']],
  [process, ['nextTick']],
  [AsyncResource.prototype, ['runInAsyncScope']],
  [Writable.prototype, writeMethods],
  [Duplex.prototype, writeMethods],
];

/** Each function's gate, so that `setTimeout` stays equal to that of `node:timers`. A gate maps to itself. */
const gates = new WeakMap<Callee, Callee>();
let isInstalled = false;
let areImportsGated = false;
/** The functions whose gates `openGates` removes again. */
const replaced: (readonly [owner: object, name: string, original: Callee])[] = [];

function addGates(owners: typeof gated, isLasting: boolean): void {
  for (const [owner, names] of owners) {
    for (const name of names) {
      const original: Callee | undefined = Reflect.get(owner, name);
      if (typeof original !== 'function') continue;
      if (!gates.has(original)) {
        const gate = new Proxy(original, { apply: passGate });
        gates.set(original, gate).set(gate, gate);
      }
      if (!isLasting) replaced.push([owner, name, original]);
      Reflect.set(owner, name, gates.get(original));
    }
  }
  if (isLasting) syncBuiltinESMExports();
}

/**
 * Adds the gates for good. Call it before the application can keep an original function.
 *
 * A node also gates the functions of `node:zlib`. V8 can inline one as far as the native constructor. A termination
 * then takes effect in the node's async hook, after the stream was created and before it was set up.
 */
export function installGates(): void {
  isInstalled = true;
  const zlib = process.getBuiltinModule('node:zlib');
  addGates([...gated, [zlib, Object.keys(zlib).filter((name) => zlibFunction.test(name))]], true);
}

/**
 * Makes callers for which `isOverdue` holds wait at the gates. Unless `installGates` has added the gates for good, they
 * exist only until `openGates`.
 */
export function closeGates(isOverdue: () => boolean): void {
  if (!isInstalled && replaced.length === 0) addGates(gated, false);
  isClosed = isOverdue;
}

export function openGates(): void {
  isClosed = null;
  isAtGate = false;
  for (const [owner, name, original] of replaced.splice(0)) {
    if (Reflect.get(owner, name) === gates.get(original)) Reflect.set(owner, name, original);
  }
}

/** Calls `run`, and closes the gates after `openMs`. */
export function withGates<T>(openMs: number, run: () => T): T {
  // The gates of `node:timers` stay, because updating what modules have imported is too slow for each call.
  if (!isInstalled && !areImportsGated) addGates([[timers, timerFunctions]], true);
  areImportsGated = true;
  prepareStackReader();
  const [outer, untilMs] = [isClosed, nowMs() + openMs];
  closeGates(() => nowMs() >= untilMs);
  try {
    return run();
  } finally {
    openGates();
    if (outer !== null) closeGates(outer);
  }
}

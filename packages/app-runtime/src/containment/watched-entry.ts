import type { Session } from 'node:inspector';
import { performance } from 'node:perf_hooks';
import { tapOutput } from '../output/handler-output.ts';
import { activity, entryDeadlineMs, entryStates, overdueKey, words } from './activity.ts';
import { runAs } from './application-code.ts';
import { closeGates, openGates, SafePointSearch } from './safe-points.ts';
import { watchdog } from './watchdog.ts';

// The timeout of `vm` starts and joins a thread for each entry into the application's code. Here the watchdog keeps the
// time instead, and interrupts an overdue entry through the inspector until it can be terminated at a safe point. Two
// rules keep that termination from the node's own code:
//
// - The entry runs inside `Runtime.evaluate` of a session on this thread. V8 unwinds the stack as far as that call, and
//   cancels the termination there (see `V8InspectorImpl::EvaluateScope`).
// - The entry and the watchdog compete for one shared word. If the entry releases it first, the watchdog sends nothing.
//   If a termination is asked for first, the entry stays inside the evaluation until it arrives, even if its work has
//   ended.

const entryKey = 'kimberlite.entry';
const evaluation = { expression: `this['${entryKey}']()`, allowUnsafeEvalBlockedByCSP: false };
const entryIdMax = 2 ** 30;
/**
 * How to wait for a termination that has been sent. It arrives at V8's next check for interrupts, and each short wait
 * causes such a check.
 */
const arrival = { waits: 20, eachMs: 1 } as const;

// Capture these functions now, because the application can replace globals.
const { compareExchange, load, store, wait } = Atomics;
const nowMs = performance.now.bind(performance);
/**
 * The offset from `nowMs` to the clock that all threads share. It is the smallest of three measurements, because a
 * stall between reading the two clocks would enlarge it and make deadlines late.
 */
const clockOffsetMs = Math.min(...[1, 2, 3].map(() => -nowMs() + Number(process.hrtime.bigint()) / 1e6));

interface Entry {
  readonly work: () => void;
  readonly timeoutMs: number;
  state: 'new' | 'running' | 'returned' | 'threw';
  error: unknown;
  /** Set once the entry is overdue. */
  search: SafePointSearch | null;
}

const inspector = process.features.inspector ? process.getBuiltinModule('node:inspector') : null;
let session: Session | null | undefined;
let current: Entry | null = null;
let lastId = 0;
let hasPrinted = false;
/**
 * Set if a termination was due but did not unwind the handler. V8 then refuses further terminations until the stack has
 * been empty.
 */
let hasLostTermination = false;

/** Whether the watchdog is about to send a termination. */
function isUnsent(): boolean {
  const state = load(activity, words.entry);
  return (state === entryStates.asked || state === entryStates.claimed) && load(activity, words.isTiming) === 1;
}

/**
 * Blocks until the watchdog's termination unwinds the stack. It returns only if the watchdog could not send the
 * termination, or if a `vm` timeout inside the handler has cancelled it.
 */
function awaitTermination(): void {
  while (isUnsent()) wait(activity, words.entry, entryStates.claimed, arrival.eachMs);
  for (let i = 0; i < arrival.waits; i++) wait(activity, words.entry, entryStates.sent, arrival.eachMs);
  hasLostTermination = true;
}

function runCurrent(): void {
  const entry = current;
  if (entry?.state !== 'new') return;
  const id = (lastId = (lastId % entryIdMax) + 1);
  entry.state = 'running';
  entryDeadlineMs[0] = clockOffsetMs + nowMs() + entry.timeoutMs;
  store(activity, words.entry, id);
  try {
    entry.work();
    entry.state = 'returned';
  } catch (error) {
    entry.error = error;
    entry.state = 'threw';
  }
  if (compareExchange(activity, words.entry, id, entryStates.none) !== id) awaitTermination();
}

function terminateAtSafePoint(entry: Entry, id: number): void {
  const dueMs = (entryDeadlineMs[0] ?? 0) - clockOffsetMs;
  if (nowMs() < dueMs) return;
  entry.search ??= new SafePointSearch(dueMs);
  closeGates(() => true);
  if (!entry.search.isOver(interruptOverdue)) return;
  compareExchange(activity, words.entry, id, entryStates.asked);
  // Return only once the termination has been sent, or the handler would move on from the safe point. Spin, because the
  // handler may be inside `Atomics.wait`, which cannot be nested.
  while (isUnsent());
}

/** The watchdog interrupts whatever code is running to call this. The entry that it meant may have ended since. */
function interruptOverdue(): true {
  const id = load(activity, words.entry);
  if (current !== null && id > entryStates.none) terminateAtSafePoint(current, id);
  store(activity, words.isInterruptingEntry, 0);
  return true;
}

/**
 * Frees the console messages that the inspector has stored. While a session is connected, V8 keeps the arguments of the
 * last thousand calls of `console`, however large they are.
 */
function discardPrinted(): void {
  hasPrinted = current !== null;
  if (hasPrinted || inspector?.url() !== undefined) return;
  runAs(null, () => session?.post('Runtime.discardConsoleEntries'));
}

/** The session opens no port, and Node does not wait for it at the exit. Null if the permission model forbids it. */
function connect({ Session }: NonNullable<typeof inspector>): Session | null {
  try {
    const connected = new Session();
    connected.connect();
    Object.defineProperty(globalThis, entryKey, { value: runCurrent });
    Object.defineProperty(globalThis, overdueKey, { value: interruptOverdue });
    if (!watchdog.isGuest) tapOutput(discardPrinted);
    return connected;
  } catch {
    return null;
  }
}

/**
 * The inspector session, unless it cannot be used now. An attached debugger rules it out: a termination could hit the
 * debugger's own evaluations, and it would be notified of every entry.
 */
function usableSession(): Session | null {
  if (inspector === null || load(activity, words.isTiming) === 0) return null;
  if (hasLostTermination || inspector.url() !== undefined) return null;
  if (session === undefined) session = connect(inspector);
  return session;
}

/**
 * Runs `work` under the watchdog's timeout, or returns `unavailable` without running it. Call it inside `runWatched`,
 * which wakes the watchdog, and never inside another timeout, which could end the evaluation before the watchdog's
 * termination has arrived.
 */
export function enterWatched(work: () => void, timeoutMs: number): 'done' | 'terminated' | 'unavailable' {
  const usable = usableSession();
  if (usable === null) return 'unavailable';
  const entry: Entry = { work, timeoutMs, state: 'new', error: undefined, search: null };
  current = entry;
  try {
    usable.post('Runtime.evaluate', evaluation);
  } finally {
    current = null;
    store(activity, words.entry, entryStates.none);
    if (entry.search !== null || entry.state === 'running') openGates();
  }
  if (hasPrinted) discardPrinted();
  if (hasLostTermination) runAs(null, () => setImmediate(() => (hasLostTermination = false)));
  if (entry.state === 'threw') throw entry.error;
  return entry.state === 'returned' ? 'done' : entry.state === 'running' ? 'terminated' : 'unavailable';
}

import { getHeapStatistics } from 'node:v8';
import { runInThisContext } from 'node:vm';
import { isMainThread, Worker } from 'node:worker_threads';
import { hasName } from '@kimberlite/node-base/certificate-name';
import { collectAtOnce } from '@kimberlite/node-base/collect';
import { oldSpaceLimitBytes } from '@kimberlite/node-base/heap-limit';
import { activity, entryDeadlineMs, entryStates, kinds, overdueKey, steps, words } from './activity.ts';
import { noticeLinks } from './notice-thread.ts';
import { type CrashMarkers, type WatchdogData, type WatchdogReport, watchdogThread } from './watchdog-thread.ts';
import type { NoticeSender, NoticeTarget, RelayedNotice } from '../ports/peer-notices.ts';

/** How often the watchdog samples the main thread while the application's code is in use. */
export const sampleMs = 10;

/** How long the main thread waits for the watchdog to take up a termination. */
const answerMsMax = 1_000;
/**
 * A run counts as a crash risk once it grows the process by `bytes`, or by `heapShare` of the heap if that is less.
 * Both thresholds are reached before V8 dies: a fatal allocation first takes more than `bytes`, and a node keeps more
 * than `heapShare` of its heap free.
 */
const dangerousGrowth = { bytes: 96 * 1_048_576, heapShare: 0.25 } as const;
/**
 * If this fraction of the heap is in use after a risky run, a garbage collection is forced to find out whether the
 * process survives.
 */
const doubtfulHeapShare = 0.9;
const interruptKey = 'kimberlite.interrupt';

/**
 * A thread that watches the application's code. It terminates overdue handlers and asynchronous callbacks through
 * Node's inspector, without opening a port. While a function might crash V8, it records that function on disk and
 * reports it to the peers. Under TLS it also sends the notices that warn peers of a pause.
 */
export class Watchdog implements NoticeSender {
  /**
   * Called in the main thread when the watchdog interrupts a long-running application callback, which is still on the
   * stack.
   */
  interrupted: () => void = () => {};
  private thread: Worker | undefined;
  private guestStart: Promise<void> | undefined;
  private isWatching = false;
  private startsWatching: () => void = () => {};
  private readonly linkClosed = new Map<number, (wasOpen: boolean) => void>();

  /**
   * Starts the thread, unless it is already running.
   * @param failed Receives the error if the thread cannot run, as under Node's permission model.
   */
  start(failed: (error: unknown) => void): void {
    this.guestStart = undefined;
    if (this.thread !== undefined) return;
    Object.defineProperty(globalThis, Symbol.for(interruptKey), { value: this.onInterrupt });
    const expression = `globalThis[Symbol.for('${interruptKey}')]()`;
    const growthBytesMax = Math.min(dangerousGrowth.bytes, dangerousGrowth.heapShare * oldSpaceLimitBytes());
    const source = `(${watchdogThread})((closed) => (${noticeLinks})(${hasName}, closed))`;
    const shared = { activity, words, kinds, steps, entryStates, entryDeadlineMs, overdueKey };
    const workerData: WatchdogData = { ...shared, sampleMs, growthBytesMax, expression };
    try {
      // Without the process's options and environment, the thread runs no preloaded module.
      this.thread = new Worker(source, { eval: true, workerData, execArgv: [], env: {} });
      this.thread.on('message', (report: WatchdogReport) => this.onReport(report));
      // Clear the flag from here, because a thread that runs out of memory cannot do so itself.
      this.thread.on('exit', () => Atomics.store(activity, words.isTiming, 0));
      this.thread.on('error', failed).unref();
    } catch (error) {
      failed(error);
    }
  }

  /** Whether the thread runs in a process that belongs to another program, such as a test. */
  get isGuest(): boolean {
    return this.guestStart !== undefined;
  }

  /** The thread, if it also serves a node's crash markers and peers. */
  private get worker(): Worker | undefined {
    return this.isGuest ? undefined : this.thread;
  }

  /**
   * Starts the thread in a process that belongs to another program, only to time handlers. Resolves once it does so, or
   * has failed. The inspector reaches only the main context of the main thread, and serves one copy of this module, so
   * anywhere else this does nothing.
   */
  async startAsGuest(): Promise<void> {
    const isReachable = isMainThread && runInThisContext('globalThis') === globalThis;
    if (!isReachable || Symbol.for(interruptKey) in globalThis) return this.guestStart;
    this.start(() => {});
    const { thread } = this;
    if (thread === undefined) return;
    thread.ref();
    const started = new Promise((resolve) => thread.once('message', resolve).once('exit', resolve));
    this.guestStart = started.then(() => void thread.unref());
    return this.guestStart;
  }

  private onReport(report: WatchdogReport): void {
    if ('isTiming' in report) return;
    if ('peer' in report) return this.linkClosed.get(report.peer)?.(report.wasOpen);
    if (getHeapStatistics().used_heap_size > doubtfulHeapShare * oldSpaceLimitBytes()) collectAtOnce();
    this.worker?.postMessage({ survived: report.ended });
  }

  readonly onInterrupt = (): void => {
    // Handle only the first of several interrupts, which may have piled up during a system call.
    if (Atomics.exchange(activity, words.isInterrupting, 0) === 0) return;
    // Do nothing while a debugger can attach, because the callback may only be stopped at a breakpoint.
    if (process.getBuiltinModule('node:inspector').url() === undefined) this.interrupted();
  };

  /**
   * Asks the watchdog to terminate the interrupted callback as soon as the interrupt handler returns. Its `catch` and
   * `finally` blocks do not run. A termination that the main thread sent itself could end the interrupt handler
   * instead.
   * @returns False if the watchdog does not answer.
   */
  terminate(): boolean {
    const untilMs = performance.now() + answerMsMax;
    Atomics.store(activity, words.termination, steps.asked);
    Atomics.notify(activity, words.termination);
    // Spin instead of calling `Atomics.wait`: the interrupted callback may itself be inside that call, which cannot be
    // nested.
    while (Atomics.load(activity, words.termination) !== steps.none) {
      if (performance.now() < untilMs) continue;
      if (Atomics.compareExchange(activity, words.termination, steps.asked, steps.none) === steps.asked) return false;
    }
    return true;
  }

  /** Replaces the functions that the watchdog may report as the cause of a crash. */
  setMarkers(markers: CrashMarkers): void {
    this.worker?.postMessage(markers);
    if (this.isWatching || this.worker === undefined) return;
    this.isWatching = true;
    this.startsWatching();
  }

  /** Calls `callback` once `setMarkers` has given the thread functions to watch. */
  whenWatching(callback: () => void): void {
    if (this.isWatching) callback();
    else if (this.worker !== undefined) this.startsWatching = callback;
  }

  /** Replaces the thread's connection to a peer, or with null closes it. */
  dial(peer: number, target: NoticeTarget | null, closed: (wasOpen: boolean) => void): void {
    if (this.worker === undefined) return;
    this.linkClosed.set(peer, closed);
    this.worker.postMessage({ peer, target });
  }

  /** Sends a pause notice to the peers, even if this thread stays blocked. */
  announcePause(pauseMs: number): void {
    this.worker?.postMessage({ pauseMs });
  }

  /** Passes one peer's notice on to the others. */
  relay(relayed: RelayedNotice): void {
    this.worker?.postMessage({ relayed });
  }
}

/** The watchdog of this process. It does nothing until it is started. */
export const watchdog: Watchdog = new Watchdog();

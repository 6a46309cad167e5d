import { Worker } from 'node:worker_threads';
import { activity, kinds, steps, words } from './activity.ts';
import { type CrashMarkers, type WatchdogData, watchdogThread } from './watchdog-thread.ts';

/** How often the watchdog samples the main thread while the application's code is in use. */
export const sampleMs = 10;

/** How long the main thread waits for the watchdog to take up a termination. */
const answerMsMax = 1_000;
const interruptKey = 'kimberlite.interrupt';

/**
 * A thread that watches the application's code. It interrupts late callbacks through Node's inspector, which opens no port for that,
 * and it names a function on disk while V8 may be about to die in it.
 */
export class Watchdog {
  /** Called on top of a late callback that has been running for a while. */
  interrupted: () => void = () => {};
  private worker: Worker | undefined;

  /** @param failed Receives the error if the thread cannot run, as under Node's permission model. */
  start(failed: (error: unknown) => void): void {
    Object.defineProperty(globalThis, Symbol.for(interruptKey), { value: this.onInterrupt });
    const expression = `globalThis[Symbol.for('${interruptKey}')]()`;
    const workerData: WatchdogData = { activity, words, kinds, steps, sampleMs, expression };
    try {
      // Without the process's options and environment, the thread runs no preloaded module.
      this.worker = new Worker(`(${watchdogThread})()`, { eval: true, workerData, execArgv: [], env: {} });
      this.worker.on('error', failed).unref();
    } catch (error) {
      failed(error);
    }
  }

  readonly onInterrupt = (): void => {
    // Repeated interrupts may have piled up during a system call.
    if (Atomics.exchange(activity, words.isInterrupting, 0) === 0) return;
    // A callback may be stopped at a breakpoint.
    if (process.getBuiltinModule('node:inspector').url() === undefined) this.interrupted();
  };

  /**
   * Has the interrupted callback terminated as soon as the interrupt returns, without its `catch` and `finally` blocks. The watchdog
   * sends the request, because one from this thread could end the interrupt instead.
   * @returns False if the watchdog does not answer.
   */
  terminate(): boolean {
    const untilMs = performance.now() + answerMsMax;
    Atomics.store(activity, words.termination, steps.asked);
    Atomics.notify(activity, words.termination);
    // The callback may itself be in `Atomics.wait`, which cannot be nested.
    while (Atomics.load(activity, words.termination) !== steps.none) {
      if (performance.now() < untilMs) continue;
      if (Atomics.compareExchange(activity, words.termination, steps.asked, steps.none) === steps.asked) return false;
    }
    return true;
  }

  /** Replaces the functions that the watchdog may name. */
  setMarkers(markers: CrashMarkers): void {
    this.worker?.postMessage(markers);
  }
}

/** The watchdog of this process. It does nothing until it is started. */
export const watchdog: Watchdog = new Watchdog();

import type { kinds, steps, words } from './activity.ts';

/** What the thread starts with. */
export interface WatchdogData {
  readonly activity: Int32Array;
  readonly words: typeof words;
  readonly kinds: typeof kinds;
  readonly steps: typeof steps;
  readonly sampleMs: number;
  /** Evaluated in the main thread to interrupt a late callback. */
  readonly expression: string;
}

/** The file that names a function while it endangers the process, and the line for each owner's id. */
export interface CrashMarkers {
  readonly path: string;
  readonly lines: ReadonlyMap<number, string>;
}

/** The watchdog's thread. It runs from its source text, which works in every bundle, so it may use nothing else of this file. */
export function watchdogThread(): void {
  const fs = process.getBuiltinModule('node:fs');
  const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads');
  const { activity, words, kinds, steps, sampleMs, expression } = workerData as WatchdogData;
  /** A run that has computed for this long beyond its limit is inside V8, which would otherwise have terminated it. */
  const overrunMs = 200;
  /** The allocations that end V8 at once need more than this before they fail. */
  const growthBytesMax = 96 * 1_048_576;
  /** The thread sleeps after this many samples without the application's code. */
  const idleSamplesMax = 100;
  /** An interrupt is repeated after this many samples, because one that finds the stack full is lost. */
  const unansweredMax = 5;

  let markers: CrashMarkers | null = null;
  let unmark: (() => void) | null = null;
  let run = { serial: 0, samples: 0, cpu: process.cpuUsage(), rssBytes: 0 };
  let wasLate = false;
  let unanswered = 0;
  let terminatedSerial: number | null = null;
  const read = (word: number): number => Atomics.load(activity, word);

  function endangersProcess(): boolean {
    if (process.memoryUsage.rss() - run.rssBytes > growthBytesMax) return true;
    const { user, system } = process.cpuUsage(run.cpu);
    return Math.min(run.samples * sampleMs, (user + system) / 1000) > read(words.limitMs) + overrunMs;
  }

  /** The line needs no sync: it has to outlive the process, but not the machine. */
  function mark(): void {
    const line = markers?.lines.get(read(words.owner));
    if (markers === null || line === undefined || read(words.serial) !== run.serial) return;
    const { path } = markers;
    const bytes = fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0;
    unmark = () => (bytes === 0 ? fs.rmSync(path) : fs.truncateSync(path, bytes));
    fs.appendFileSync(path, line, { mode: 0o600 });
  }

  function judgeRun(isRunning: boolean): void {
    const serial = read(words.serial);
    if (serial === run.serial) {
      run.samples += 1;
      if (isRunning && unmark === null && endangersProcess()) mark();
      return;
    }
    run = { serial, samples: 0, cpu: process.cpuUsage(), rssBytes: isRunning ? process.memoryUsage.rss() : Infinity };
    const undo = unmark;
    unmark = null;
    undo?.();
  }

  /** A session that stayed connected would make Node wait for it at the exit. */
  function send(method: string, params?: object): void {
    const session = new (process.getBuiltinModule('node:inspector').Session)();
    session.connectToMainThread();
    session.post(method, params);
    session.disconnect();
  }

  function interrupt(): void {
    // An interrupt that followed a termination at once would be terminated in place of the callback.
    if (!process.features.inspector || read(words.serial) === terminatedSerial) return;
    if (Atomics.exchange(activity, words.isInterrupting, 1) === 1 && ++unanswered < unansweredMax) return;
    unanswered = 0;
    send('Runtime.evaluate', { expression, silent: true });
  }

  function terminateIfAsked(withinMs: number): void {
    Atomics.wait(activity, words.termination, steps.none, withinMs);
    if (Atomics.compareExchange(activity, words.termination, steps.asked, steps.sending) !== steps.asked) return;
    terminatedSerial = read(words.serial);
    try {
      send('Runtime.terminateExecution');
    } finally {
      Atomics.store(activity, words.termination, steps.none);
    }
  }

  function sample(): void {
    const kind = read(words.kind);
    try {
      judgeRun(kind !== kinds.node);
    } catch {
      // A full or failing disk costs only the marker.
    }
    const isUrgent = read(words.isUrgent) === 1;
    if (kind === kinds.late && (wasLate || isUrgent)) interrupt();
    wasLate = kind === kinds.late;
    if (kind === kinds.node && run.samples >= idleSamplesMax) {
      Atomics.store(activity, words.isAsleep, 1);
      if (read(words.serial) === run.serial) Atomics.wait(activity, words.isAsleep, 1);
    } else terminateIfAsked(isUrgent ? 1 : sampleMs);
    setImmediate(sample);
  }

  parentPort?.on('message', (message: CrashMarkers) => {
    markers = message;
  });
  sample();
}

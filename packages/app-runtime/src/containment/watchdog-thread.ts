import type { Session } from 'node:inspector';
import type { entryStates, kinds, steps, words } from './activity.ts';
import type { CrashNotice, NoticeTarget, RelayedNotice } from '../ports/peer-notices.ts';
import type { NoticeLinks } from './notice-thread.ts';

/** What the thread starts with. */
export interface WatchdogData {
  readonly activity: Int32Array;
  readonly words: typeof words;
  readonly kinds: typeof kinds;
  readonly steps: typeof steps;
  readonly entryStates: typeof entryStates;
  readonly entryDeadlineMs: Float64Array;
  readonly overdueKey: string;
  readonly sampleMs: number;
  /**
   * A function that grows the process by more than this in one run is recorded as the likely cause of any crash that
   * follows.
   */
  readonly growthBytesMax: number;
  /** Evaluated in the main thread to interrupt a late callback. */
  readonly expression: string;
}

/**
 * Tells the watchdog how to record a function that might crash the process: the file to write, and the line that
 * identifies each function, by `Owner` id.
 */
export interface CrashMarkers {
  readonly path: string;
  readonly lines: ReadonlyMap<number, string>;
  /** The lines of the functions in which earlier processes have died. */
  readonly died: readonly string[];
}

/** What the main thread sends to the watchdog. */
export type WatchdogOrder =
  | CrashMarkers
  | { readonly peer: number; readonly target: NoticeTarget | null }
  | { readonly relayed: RelayedNotice }
  | { readonly pauseMs: number }
  | { readonly survived: number };

/**
 * What the watchdog sends to the main thread: that it has started, that a connection has closed, or that a run which it
 * had recorded as a crash risk has ended. `ended` is that run's `words.serial`.
 */
export type WatchdogReport =
  { readonly isTiming: true } | { readonly peer: number; readonly wasOpen: boolean } | { readonly ended: number };

/**
 * The watchdog's thread. It runs from its source text, which works in every bundle, so it may use nothing else of this
 * file.
 */
export function watchdogThread(createLinks: (closed: (peer: number, wasOpen: boolean) => void) => NoticeLinks): void {
  const fs = process.getBuiltinModule('node:fs/promises');
  const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads');
  const { activity, words, kinds, steps, entryStates, entryDeadlineMs, sampleMs, growthBytesMax, expression } =
    workerData as WatchdogData;
  const { overdueKey } = workerData as WatchdogData;
  /**
   * A run that exceeds its time limit by this much must be stuck in a V8 built-in, because JavaScript code would have
   * been terminated by then.
   */
  const overrunMs = 200;
  /**
   * A run that lasts `afterMs` may cause a failover, so the peers are told about it at a smaller growth of memory than
   * usual.
   */
  const early = { afterMs: 100, growthBytes: growthBytesMax / 4 };
  /** The thread sleeps after this many samples without the application's code. */
  const idleSamplesMax = 100;
  /** An interrupt is repeated after this many samples, because one that finds the stack full is lost. */
  const unansweredMax = 5;
  /** How long an overdue handler runs between two interrupts. */
  const overdueRetryMs = 0.2;

  const links = createLinks((peer, wasOpen) => parentPort?.postMessage({ peer, wasOpen }));
  let markers: CrashMarkers | null = null;
  let unmark: (() => Promise<void>) | null = null;
  /** The latest crash notice, until it has been written to the marker file and sent to the peers. */
  let unpublished: CrashNotice | null = null;
  /** The run that was last reported to the peers as a crash risk, or null. */
  let named: { readonly serial: number; readonly isBlamed: boolean } | null = null;
  let run = { serial: 0, samples: 0, cpu: process.cpuUsage(), rssBytes: 0 };
  let wasLate = false;
  let unanswered = 0;
  let terminatedSerial: number | null = null;
  /** The overdue handler, and the session through which it is interrupted. */
  let overdue: { readonly id: number; readonly session: Session } | null = null;
  const read = (word: number): number => Atomics.load(activity, word);
  const clockMs = (): number => Number(process.hrtime.bigint()) / 1e6;

  function judgeDanger(): void {
    const grownBytes = process.memoryUsage.rss() - run.rssBytes;
    if (grownBytes > growthBytesMax) return name(true);
    // If an earlier run is still recorded as the crash risk, keep that record. The current run may only be slow because
    // V8 is collecting the earlier run's garbage.
    if (named?.isBlamed === true) return;
    const { user, system } = process.cpuUsage(run.cpu);
    const [tookMs, limitMs] = [run.samples * sampleMs, read(words.limitMs)];
    if (Math.min(tookMs, (user + system) / 1000) > limitMs + overrunMs) name(true);
    else if (tookMs > limitMs || (tookMs >= early.afterMs && grownBytes > early.growthBytes)) name(false);
  }

  function name(isBlamed: boolean): void {
    const { serial } = run;
    if (named?.serial === serial && named.isBlamed === isBlamed) return;
    const line = markers?.lines.get(read(words.owner));
    if (markers === null || line === undefined || read(words.serial) !== serial) return;
    named = { serial, isBlamed };
    void publish({ running: line, isBlamed });
  }

  function clearName(): void {
    named = null;
    void publish({ running: null });
  }

  /**
   * Writes a notice to the marker file and sends it to the peers, replacing any notice that still waits. The write is
   * asynchronous, because only this thread can end an endless handler, so it must never block.
   */
  async function publish(latest: CrashNotice): Promise<void> {
    const isPublishing = unpublished !== null;
    unpublished = latest;
    if (isPublishing) return;
    while (unpublished !== null) {
      const notice: CrashNotice = unpublished;
      // Write the file before notifying the peers, because after a restart this node sends them the file's content,
      // which overrides earlier notices.
      await mark(notice.isBlamed === true ? (notice.running ?? null) : null);
      links.send(notice);
      if (unpublished === notice) unpublished = null;
    }
  }

  /**
   * Replaces or removes this process's line in the crash marker file. It needs no fsync, because the line must survive
   * only a crash of the process, not of the machine.
   */
  async function mark(line: string | null): Promise<void> {
    const undo = unmark;
    unmark = null;
    try {
      await undo?.();
      if (markers === null || line === null) return;
      const { path } = markers;
      const bytes = await fs.stat(path).then(
        ({ size }) => size,
        (error: NodeJS.ErrnoException) => (error.code === 'ENOENT' ? 0 : Promise.reject(error)),
      );
      unmark = () => (bytes === 0 ? fs.unlink(path) : fs.truncate(path, bytes));
      // The first line break ends any line that a power failure has cut short.
      await fs.appendFile(path, `\n${line}\n`, { mode: 0o600 });
    } catch {
      // Ignore a full or failing disk, which loses only the marker.
    }
  }

  function judgeRun(isRunning: boolean): void {
    const serial = read(words.serial);
    if (serial === run.serial) {
      run.samples += 1;
      if (isRunning) judgeDanger();
      return;
    }
    // The run has ended. If it was recorded as the likely cause of a crash, keep that record until the main thread has
    // checked the heap: memory that the run retained can still crash V8 in the next collection.
    if (named?.isBlamed === false) clearName();
    else if (named?.serial === run.serial) parentPort?.postMessage({ ended: run.serial });
    run = { serial, samples: 0, cpu: process.cpuUsage(), rssBytes: isRunning ? process.memoryUsage.rss() : Infinity };
  }

  /** Disconnect the session soon, because Node would wait for an open one at its exit. */
  function connect(): Session {
    const session = new (process.getBuiltinModule('node:inspector').Session)();
    session.connectToMainThread();
    return session;
  }

  /** Sends one inspector command to the main thread. */
  function send(method: string, params?: object): void {
    const session = connect();
    session.post(method, params);
    session.disconnect();
  }

  function interrupt(): void {
    // Send no interrupt right after a termination, which would then hit the interrupt instead of the callback.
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

  /** Terminates the running handler, unless `words.entry` has changed from `seen`. */
  function terminateEntry(seen: number): void {
    if (Atomics.compareExchange(activity, words.entry, seen, entryStates.claimed) !== seen) return;
    try {
      send('Runtime.terminateExecution');
    } finally {
      Atomics.compareExchange(activity, words.entry, entryStates.claimed, entryStates.sent);
    }
  }

  /** Interrupts an overdue handler, so that the main thread can ask for its termination if it is at a safe point. */
  function interruptEntry(id: number): void {
    if (Atomics.exchange(activity, words.isInterruptingEntry, 1) === 1) return;
    overdue ??= { id, session: connect() };
    overdue.session.post('Runtime.evaluate', { expression: `this['${overdueKey}']()`, silent: true }, (_, reply) => {
      // The interrupt fails if the handler has filled the stack. Terminate it wherever it is.
      if (reply?.result.value !== true) terminateEntry(id);
    });
  }

  /** Interrupts the running handler if it is overdue, and returns the time until the next check. See watched-entry.ts. */
  function enforceDeadline(): number {
    const id = read(words.entry);
    if (id === entryStates.asked) terminateEntry(id);
    if (overdue !== null && overdue.id !== id) {
      overdue.session.disconnect();
      overdue = null;
      Atomics.store(activity, words.isInterruptingEntry, 0);
    }
    if (id <= entryStates.none) return Infinity;
    // The deadline may already belong to a later entry. That is harmless, because the main thread checks it again.
    const leftMs = (entryDeadlineMs[0] ?? 0) - clockMs();
    if (leftMs > 0) return leftMs;
    interruptEntry(id);
    return overdueRetryMs;
  }

  /**
   * Sleeps for `ms`, waking in between to enforce a handler's deadline. It always sleeps the remainder too, because
   * `judgeDanger` measures time by counting these pauses.
   */
  function pause(ms: number): void {
    const untilMs = clockMs() + ms;
    do terminateIfAsked(Math.min(untilMs - clockMs(), enforceDeadline()));
    while (clockMs() < untilMs);
  }

  function sample(): void {
    const kind = read(words.kind);
    try {
      judgeRun(kind !== kinds.node);
    } catch {
      // Skip this sample: reading the size of the process fails without a free file descriptor.
    }
    const isUrgent = read(words.isUrgent) === 1;
    if (kind === kinds.late && (wasLate || isUrgent)) interrupt();
    wasLate = kind === kinds.late;
    if (kind === kinds.node && run.samples >= idleSamplesMax) {
      Atomics.store(activity, words.isAsleep, 1);
      // Wait asynchronously, so that this thread's event loop keeps serving the connections to the peers.
      const sleep = read(words.serial) === run.serial ? Atomics.waitAsync(activity, words.isAsleep, 1) : null;
      if (sleep?.async === true) return void sleep.value.then(sample);
    } else if (unpublished !== null) {
      // Use a timer instead of a blocking pause, because writing the crash marker needs this thread's event loop.
      pause(0);
      return void setTimeout(sample, isUrgent || overdue !== null ? 1 : sampleMs);
    } else pause(isUrgent ? 1 : sampleMs);
    setImmediate(sample);
  }

  parentPort?.on('message', (order: WatchdogOrder) => {
    if ('peer' in order) return links.dial(order.peer, order.target);
    if ('relayed' in order) return links.relay(order.relayed);
    if ('pauseMs' in order) return links.broadcast(order);
    if ('survived' in order) return named?.serial === order.survived ? clearName() : undefined;
    markers = order;
    links.send({ died: order.died });
  });
  process.on('exit', () => Atomics.store(activity, words.isTiming, 0));
  Atomics.store(activity, words.isTiming, 1);
  parentPort?.postMessage({ isTiming: true });
  sample();
}

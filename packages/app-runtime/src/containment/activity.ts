// The main thread publishes what it is running in shared memory, which the watchdog's thread samples. That takes no
// system call, unless the watchdog has to be woken.

/** The index of each word of {@link activity}. */
export const words = {
  /** One of {@link kinds}. */
  kind: 0,
  /** The id of the `Owner` (an application function or module) whose code is running, or 0. */
  owner: 1,
  /** Changes whenever the main thread makes progress in the application's code. */
  serial: 2,
  /** How long the main thread may go without changing `serial`. */
  limitMs: 3,
  /** 1 while the watchdog waits to be woken. */
  isAsleep: 4,
  /** 1 from the watchdog's interrupt until the main thread has handled it. */
  isInterrupting: 5,
  /** 1 if the main thread wants the next interrupt soon. */
  isUrgent: 6,
  /** One of {@link steps}. */
  termination: 7,
  /** 1 while the watchdog's thread runs, and so enforces {@link entryDeadlineMs}. */
  isTiming: 8,
  /** The positive id of the timed handler invocation that is running, or one of {@link entryStates}. */
  entry: 9,
  /** 1 from the watchdog's interrupt of an overdue handler until the main thread has handled it. */
  isInterruptingEntry: 10,
} as const;

/**
 * What the main thread is running: the node's own code, a call from the node into the application, or a late callback.
 * That is application code, such as a timer, that runs after the call has returned.
 */
export const kinds = { node: 0, call: 1, late: 2 } as const;

/**
 * The stages of a termination that the main thread requests for its running callback: it sets `asked`, and the watchdog
 * then sets `sending`.
 */
export const steps = { none: 0, asked: 1, sending: 2 } as const;

/**
 * The values of `words.entry` other than an id. The main thread sets `asked` when an overdue handler is at a safe point.
 * The watchdog then sets `claimed`, sends the termination, and sets `sent`.
 */
export const entryStates = { none: 0, asked: -1, claimed: -2, sent: -3 } as const;

/** The global function that the watchdog calls to interrupt an overdue handler. It returns true. */
export const overdueKey = 'kimberlite.overdue';

/** The deadline of the running handler, by `process.hrtime`. The main thread writes it before `words.entry`. */
export const entryDeadlineMs: Float64Array = new Float64Array(new SharedArrayBuffer(8));

export const activity: Int32Array = new Int32Array(new SharedArrayBuffer(4 * Object.keys(words).length));

export function publishOwner(id: number): void {
  activity[words.owner] = id;
  Atomics.add(activity, words.serial, 1);
}

export function publishActivity(kind: number, ownerId: number, limitMs: number): void {
  activity[words.kind] = kind;
  activity[words.limitMs] = limitMs;
  publishOwner(ownerId);
  if (activity[words.isAsleep] === 0) return;
  Atomics.store(activity, words.isAsleep, 0);
  Atomics.notify(activity, words.isAsleep);
}

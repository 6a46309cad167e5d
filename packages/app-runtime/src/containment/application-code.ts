import { executionAsyncResource } from 'node:async_hooks';
import { activity, publishActivity, publishOwner, words, kinds } from './activity.ts';
import type { Lifetime } from './lifetime.ts';

// Tracks whose code is running. The node names the owner when it calls the application. Each promise, timer, socket or
// other asynchronous resource then inherits the owner of the code that created it, so late callbacks have one too.

let lastId = 0;

/**
 * The part of the application to which running code is attributed: one function, one query of a custom state machine,
 * or the rest of a module.
 */
export class Owner {
  readonly id: number = ++lastId;
  readonly module: 'the functions module' | 'the machine';
  /** The name of the function or query. */
  readonly name: string | undefined;
  /** The stack frame that defined it. */
  readonly site: string | undefined;
  /** The task to which this owner's code belongs, except for timer callbacks, which get their own tasks. */
  readonly task: Task;
  /** Set while the module loads. Receives the error if the load has to be terminated. */
  failLoad: ((error: Error) => void) | null = null;
  /** When one of this owner's asynchronous callbacks or `process` listeners was last terminated. */
  terminatedAtMs: number = Number.NEGATIVE_INFINITY;

  constructor(module: Owner['module'], name?: string, site?: string, lifetime?: Lifetime) {
    this.task = { owner: this, isTimer: false, terminations: 0, lifetime };
    this.module = module;
    this.name = name;
    this.site = site;
  }
}

/** The callbacks that one termination cancels together. Each timer starts a task of its own. */
export interface Task {
  readonly owner: Owner;
  readonly isTimer: boolean;
  terminations: number;
  /**
   * Tracks the timers and sockets that the task opens, to close them when its module is replaced. Set only for a
   * functions module.
   */
  readonly lifetime: Lifetime | undefined;
}

export const taskKey: unique symbol = Symbol('kimberlite.task');

/** An asynchronous resource. Those of the node have no task. */
export interface Resource {
  [taskKey]?: Task | undefined;
}

/** Overrides the task of the running callback. Null stands for the node. */
let entered: Task | null | undefined;

/** Undefined if the node's own code is running. */
export const currentTask = (): Task | undefined =>
  entered === undefined ? (executionAsyncResource() as Resource)[taskKey] : (entered ?? undefined);

/**
 * Whether the running code was called through {@link runAs}, which means that the node's own frames are on the stack.
 */
export const isInsideCall = (): boolean => entered !== undefined;

/** Runs synchronous code as part of a task, or with null as the node's own. */
export function runAs<T>(task: Task | null, run: () => T): T {
  const before = entered;
  entered = task;
  try {
    return run();
  } finally {
    entered = before;
  }
}

/**
 * Calls `run`, and assigns the timers and sockets that it opens to `lifetime` instead of the current module's. With
 * undefined, replacing a module never closes them.
 */
export function runWithin<T>(lifetime: Lifetime | undefined, run: () => T): T {
  const task = currentTask();
  return task?.lifetime === undefined ? run() : runAs({ ...task, lifetime }, run);
}

/** Like {@link runAs}, and lets the watchdog notice if `run` takes far longer than `limitMs`. */
export function runWatched<T>(task: Task | null, limitMs: number, run: () => T): T {
  const kind = activity[words.kind] ?? kinds.node;
  const ownerId = activity[words.owner] ?? 0;
  const outerLimitMs = activity[words.limitMs] ?? 0;
  publishActivity(kinds.call, task?.owner.id ?? 0, limitMs);
  try {
    return runAs(task, run);
  } finally {
    publishActivity(kind, ownerId, outerLimitMs);
  }
}

/** Inside {@link runWatched}, attributes the code that follows to this owner. */
export function enter(owner: Owner): void {
  entered = owner.task;
  publishOwner(owner.id);
}

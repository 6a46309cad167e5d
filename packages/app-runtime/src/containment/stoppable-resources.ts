import type { EventEmitter } from 'node:events';
import { type Resource, runAs, type Task, taskKey } from './application-code.ts';
import { type Callee, callersOf, ownCode } from './call-sites.ts';
import type { Lifetime } from './lifetime.ts';
import { isApplicationFile } from './places.ts';
import { isGate } from './safe-points.ts';

// Adds timers and Node's handles to the lifetime of the release that creates them.

/** The object that the application holds for a handle, such as a `Socket`, `Server`, `FSWatcher` or `ChildProcess`. */
interface Holder extends Partial<Pick<EventEmitter, 'emit' | 'prependListener'>> {
  readonly _isStdio?: boolean;
  readonly _handle?: Resource | null;
}

/**
 * For each type of native handle, the method that closes the object which owns it, followed by that method's arguments.
 */
const closers: ReadonlyMap<string, readonly [string, ...string[]]> = new Map([
  ['TCPWRAP', ['destroy']],
  ['PIPEWRAP', ['destroy']],
  ['TCPSERVERWRAP', ['close']],
  ['PIPESERVERWRAP', ['close']],
  ['UDPWRAP', ['close']],
  ['FSEVENTWRAP', ['close']],
  ['PROCESSWRAP', ['kill', 'SIGKILL']],
  ['WORKER', ['stopThread']],
]);

/** The wrapper that `adoptTick` puts around a tick of the application, in which Node may open a server. */
const tickFrame = /^tick\d*\.callback$/;
const schedulingPlace = /^node:(timers|internal\/(timers|async_hooks))/;
/** Enough frames to reach a resource's creator from the async hook, through Node's code and a gate. */
const framesMax = 11;

/**
 * Whether Kimberlite or Node is creating the resource for itself. Both do so while they serve the application's code: a
 * log may start its timer during a handler, and the first `fetch` starts the clock of all later ones. Such a resource
 * must outlive the release. So must a resource of an npm package if the module is loaded from local files, because the
 * next load reuses that package.
 * @param hook The function that the async hook has called. The resource's creator is found among its callers.
 */
export function isShared(type: string, hook: Callee, { isOfFiles }: Lifetime): boolean {
  const isHandle = closers.has(type);
  if (!isHandle && type !== 'Timeout' && type !== 'Immediate') return false;
  try {
    // The first frame is the async hook.
    const places = callersOf(hook, framesMax)
      .slice(1)
      .filter((frame) => !isGate(frame) && !tickFrame.test(frame.getFunctionName() ?? ''))
      .flatMap((frame) => frame.getFileName() || []);
    const creator = places.find((place) => !(isHandle ? /^node:/ : schedulingPlace).test(place));
    if (isOfFiles) return creator === undefined || !isApplicationFile(creator);
    return creator === undefined ? places.length === 0 : creator.startsWith('node:') || creator.startsWith(ownCode);
  } catch {
    // Treat the resource as shared instead of throwing. The stack may be full, and an error in an async hook would end
    // the process.
    return true;
  }
}

/**
 * The object, such as a socket, that owns a native handle. A worker's handle has no owner, and can end the thread
 * itself.
 */
function holderOf(handle: object): Holder {
  const key = Object.getOwnPropertySymbols(handle).find(({ description }) => description === 'owner_symbol');
  return (key && Reflect.get(handle, key)) ?? handle;
}

/**
 * Runs `run` in the next tick, attributed to the application's task. The delay is needed because a new handle is
 * attached to its socket or server only after the async hook. The attribution is needed because closing it may run the
 * application's listeners.
 */
const soon = (task: Task, run: () => void): void => runAs(task, () => process.nextTick(run));

function trackHandle(type: string, handle: object, task: Task, lifetime: Lifetime): void {
  const [method, ...args] = closers.get(type) ?? [];
  if (method === undefined) return;
  // A weak reference is enough, because Node keeps an open handle alive.
  const [reference, isLate] = [new WeakRef(handle), lifetime.isStopped];
  const holder = (): Holder => holderOf(reference.deref() ?? {});
  // Assume that a UDP socket is open, because reading its `_handle` is deprecated.
  const isOpen = (): boolean => reference.deref() !== undefined && (type === 'UDPWRAP' || holder()._handle !== null);
  // Never close stdout or stderr. Node opens them for the first code that uses them, which may be the application's.
  const isActive = (): boolean => isOpen() && !holder()._isStdio;
  const close = (): void => {
    if (!isActive()) return;
    // Silence a socket that was opened after the release had stopped. Otherwise a client that reconnects on every close
    // would loop forever.
    if (isLate) holder().emit = () => false;
    try {
      Reflect.get(holder(), method).apply(holder(), args);
    } catch {
      // It was closed already.
    }
  };
  lifetime.add(reference, { isActive, stop: () => soon(task, close) });
  if (!type.endsWith('SERVERWRAP')) return;
  // Node creates an accepted connection outside any task, so give it the task of its server.
  const accept = ({ _handle: accepted }: Holder): void => {
    if (!accepted) return;
    accepted[taskKey] ??= task;
    trackHandle('TCPWRAP', accepted, task, lifetime);
  };
  soon(task, () => holder().prependListener?.('connection', accept));
}

/** Lets the task's lifetime stop the resource, if it is a timer or a handle. */
export function trackResource(type: string, resource: object, task: Task | undefined): void {
  if (task?.lifetime === undefined) return;
  if (type !== 'Timeout') return trackHandle(type, resource, task, task.lifetime);
  task.lifetime.add(resource, {
    isActive: () => Reflect.get(resource, '_destroyed') !== true,
    // Clear it only in the next tick, because a timer that is just being created is not yet in Node's lists.
    stop: () => soon(task, () => clearTimeout(resource as NodeJS.Timeout)),
  });
}

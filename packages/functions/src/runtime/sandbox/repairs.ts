import { executionAsyncId, executionAsyncResource } from 'node:async_hooks';
import type { Writable } from 'node:stream';
import { runInThisContext } from 'node:vm';

// Some of Node's state is wrong after a termination even at a safe point, because a `finally` block would have restored
// it. A timeout of `vm` cannot wait for a safe point at all. This file puts that state right afterwards.

/** The internal fields of a `Writable` that a write changes. */
interface WriteState {
  readonly writing: boolean;
  readonly bufferedRequestCount: number;
  readonly onwrite: () => void;
  /** True until `_write` has returned. */
  sync: boolean;
  bufferProcessing: boolean;
  length: number;
}

/** Ends a write that was cut short. The stream would otherwise queue all later output behind it. */
function repairOutput(stream: Writable): void {
  const state: WriteState | undefined = Reflect.get(stream, '_writableState');
  if (state === undefined) return;
  // Node itself ends a write that libuv has queued.
  const isQueued = Reflect.get(stream, '_handle')?.writeQueueSize > 0;
  state.bufferProcessing = false;
  if (state.writing && state.sync) {
    state.sync = false;
    if (!isQueued) state.onwrite();
  }
  while (stream.writableCorked > 0) stream.uncork();
  if (!state.writing && state.bufferedRequestCount === 0) state.length = 0;
}

/**
 * Empties Node's stack of async contexts. Node ends the process if a callback returns with another context on top than
 * its own, but accepts an empty stack. Only its handler of uncaught errors empties the stack, so this calls that
 * handler, and hides the call from the listeners.
 */
function leaveAsyncContexts(): void {
  // Jest gives its tests a copy of `process`.
  const process: object = runInThisContext('process');
  const own = Object.getOwnPropertyDescriptor(process, 'emit');
  Object.defineProperty(process, 'emit', { value: () => true, configurable: true });
  try {
    Reflect.get(process, '_fatalException').call(process, new Error('a handler was terminated in an async context'));
  } finally {
    if (own === undefined) Reflect.deleteProperty(process, 'emit');
    else Object.defineProperty(process, 'emit', own);
  }
}

/** Repairs the buffers of stdout and stderr, and Node's pool of small buffers. Call it outside any write. */
export function repairBuffers(): void {
  repairOutput(process.stdout);
  repairOutput(process.stderr);
  // Node aligns the pool after each allocation.
  Buffer.allocUnsafe(1);
}

/** Calls `enter`, and repairs Node's state if it returns `terminated`. */
export function withRepairs<End extends string>(enter: () => End): End {
  const asyncId = executionAsyncId();
  const resource = executionAsyncResource();
  const { stackTraceLimit } = Error;
  const end = enter();
  if (end !== 'terminated') return end;
  // Compare both, because Node may have been stopped between restoring the one and the other.
  if (executionAsyncId() !== asyncId || executionAsyncResource() !== resource) leaveAsyncContexts();
  // Node sets the limit to 0 while it creates some errors.
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  repairBuffers();
  return end;
}

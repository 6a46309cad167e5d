import { runInNewContext } from 'node:vm';

/** Any function, as a marker on the stack. */
export type Callee = (...args: never[]) => unknown;

/**
 * The URL prefix of all of Kimberlite's packages. A stack trace names their files by URL, and an application's by path.
 */
export const ownCode: string = new URL('../../../', import.meta.url).href;

/** Runs in a context of its own, where neither source maps nor the application's settings of `Error` change a stack. */
const stackReader = `
Error.prepareStackTrace = (_error, frames) => frames;
(callee, framesMax) => {
  const holder = {};
  Error.stackTraceLimit = framesMax;
  Error.captureStackTrace(holder, callee);
  return holder.stack;
}`;
let read: typeof callersOf | undefined;

/** Creates the context in which stacks are read. Call it beforehand where a termination could hit the first reading. */
export const prepareStackReader = (): typeof callersOf => (read ??= runInNewContext(stackReader) as typeof callersOf);

/** The frames beneath the running call of `callee`, innermost first. */
export function callersOf(callee: Callee, framesMax: number): readonly NodeJS.CallSite[] {
  return prepareStackReader()(callee, framesMax);
}

import { setFlagsFromString } from 'node:v8';

/**
 * V8 counts new buffers towards its next full collection, but sizes that allowance by the heap alone. With rows outside
 * the heap it is then a few MiB, and a busy node collects several times a second. This selects the largest growth that
 * V8 uses.
 */
const fewerCollections = '--heap-growing-percent=300';

/**
 * Turns off pretenuring. After one burst, V8 would otherwise allocate the objects of all later requests in the old
 * generation, although they are short-lived.
 */
const youngRequests = '--no-allocation-site-pretenuring';

/**
 * Keeps the bytecode of unused functions. On a backup, V8 would otherwise discard the code for view changes and for the
 * primary's role, and compile it again during a failover.
 */
const keptCode = '--no-flush-bytecode';

/**
 * Compiles a function after fewer calls. Most of the request path runs once per op, so by default it is interpreted for
 * thousands of ops.
 */
const earlyCompilation = ['--invocation-count-for-maglev=50', '--invocation-count-for-turbofan=500'];

/** By V8's major version. V8 prints an error for an option that it does not know, so later versions keep their defaults. */
const optionsByVersion: Readonly<Record<string, readonly string[]>> = {
  14: [fewerCollections, keptCode, youngRequests, ...earlyCompilation],
};

export const v8Options = (v8Version: string): readonly string[] =>
  optionsByVersion[Number.parseInt(v8Version, 10)] ?? [];

/** Tunes V8 for a node. Call it before the code that should benefit has run. */
export function tuneV8(): void {
  for (const option of v8Options(process.versions.v8)) setFlagsFromString(option);
}

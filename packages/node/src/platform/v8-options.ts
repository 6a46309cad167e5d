import { setFlagsFromString } from 'node:v8';

/**
 * V8 counts new buffers towards its next full collection, but sizes that allowance by the heap alone. With rows outside
 * the heap it is then a few MiB, and a busy node collects several times a second. This selects the largest growth that
 * V8 uses.
 */
const fewerCollections = '--heap-growing-percent=300';

/**
 * After one burst, V8 would allocate the records of all later requests in the old generation, although they die young.
 */
const youngRequests = '--no-allocation-site-pretenuring';

/** V8 would discard the code of view changes and of the primary on a backup, and compile it again while writes wait. */
const keptCode = '--no-flush-bytecode';

/**
 * Options by V8's major version. Those written out here compile a function after fewer calls: most of the request path
 * runs once per op, so by default it is interpreted for thousands of ops. Version 11 gets only baseline code early,
 * because its one optimizer is slow: after a failover or a move, it would take the cores that the backlog needs. V8
 * prints an error for an option that it does not know, so later versions keep their defaults.
 */
const optionsByVersion: Readonly<Record<string, readonly string[]>> = {
  11: [fewerCollections, keptCode, youngRequests, '--always-sparkplug'],
  12: [fewerCollections, keptCode],
  13: [fewerCollections, keptCode, '--invocation-count-for-maglev=50', '--invocation-count-for-turbofan=500'],
};

export const v8Options = (v8Version: string): readonly string[] =>
  optionsByVersion[Number.parseInt(v8Version, 10)] ?? [];

/** Tunes V8 for a node. Call it before the code that should benefit has run. */
export function tuneV8(): void {
  for (const option of v8Options(process.versions.v8)) setFlagsFromString(option);
}

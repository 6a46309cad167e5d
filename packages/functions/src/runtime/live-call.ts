import { err, ok } from '@kimberlite/base';
import { type KernelState, validateQuery } from '@kimberlite/kernel';
import { type LiveCalls, readQueryCall, unpackViews } from '@kimberlite/wire';
import { FollowedFunction } from './live-function.ts';
import { FollowedQuery } from './live-query.ts';
import type { FunctionRunner } from './runner.ts';

const unsupported = 'a live query cannot read a system table, or have at, cursor or explain; use a query';

/** Lets watchers follow queries and the runner's query functions. */
export const liveCalls = (runner: FunctionRunner): LiveCalls<KernelState> => ({
  openInSet: (body, caller, ranHandler) => {
    const call = readQueryCall(body);
    if (call !== null) return ok(new FollowedFunction(runner, call, { caller, ranHandler }, false));
    const decoded = unpackViews(body);
    if (!decoded.ok) return decoded;
    const query = validateQuery(decoded.value.value);
    if (!query.ok) return query;
    const { table, at, cursor, explain } = query.value;
    if (table.startsWith('$') || (at ?? cursor ?? explain) !== undefined) return err({ message: unsupported });
    return ok(new FollowedQuery(runner, query.value, decoded.value.heapBytes, caller));
  },
  open: (body, caller, ranHandler) => {
    const call = readQueryCall(body);
    return call && new FollowedFunction(runner, call, { caller, ranHandler }, true);
  },
  codeVersion: () => runner.loads,
});

import { type Caller, encodeUtf8, err, type Hasher, ok } from '@kimberlite/base';
import { type KernelState, validateQuery } from '@kimberlite/kernel';
import { type LiveCalls, readQueryCall, unpackViews } from '@kimberlite/wire';
import { callerOf, isInternal } from '../callers/callers.ts';
import { ChannelRooms } from './channel-rooms.ts';
import { Audiences, Viewer, type ViewerKeys } from './live-audiences.ts';
import { Subscription } from './live-channel.ts';
import { FollowedFunction } from './live-function.ts';
import { GuardedFunction } from './live-guarded.ts';
import { FollowedQuery } from './live-query.ts';
import type { FunctionRunner } from '../runner/runner.ts';

/** The longest parameters of a channel as JSON text. They name a room, and each subscription keeps them. */
const parametersLengthMax = 1_024;

const unsupported = 'a live query cannot read a system table, or have at, cursor or explain; use a query';

/**
 * Hashes the parts into a short key. Unhashed, the parts from a token could take several KB, which the live query's
 * memory accounting does not include.
 */
const keyOf = (hasher: Hasher, ...parts: readonly unknown[]): string => hasher(encodeUtf8(JSON.stringify(parts)));

/**
 * The keys under which viewers share a query on a table. Only the token's list of tables matters, because admission has
 * checked the tenant and the role.
 */
const queryKeys = (hasher: Hasher, query: Uint8Array, caller: Caller | undefined): ViewerKeys => ({
  rights: keyOf(hasher, hasher(query), caller?.tables),
  caller: null,
});

/**
 * The keys under which viewers share a query function. They cover each member of the runner's `Call` on which a result
 * or a rejection can depend.
 *
 * The token's list matters only to a batch, which always reads its caller, so the list is in the `caller` key. Claims
 * are left out, because a run that reads them is not shared. So is `isRevoked`, which is always false: a watch has the
 * token of its connection, and a revocation closes that connection.
 */
function functionKeys(hasher: Hasher, call: Uint8Array, caller: Caller | undefined): ViewerKeys {
  const { id, role, issuer } = callerOf(caller);
  return {
    rights: keyOf(hasher, hasher(call), role, isInternal(caller)),
    caller: keyOf(hasher, id, issuer, caller?.internalTables ?? caller?.tables),
  };
}

/** Lets watchers follow queries and the runner's query functions. */
export function liveCalls(runner: FunctionRunner): LiveCalls<KernelState> {
  const audiences = new Audiences();
  const rooms = new ChannelRooms();
  return {
    subscribe: (body, since, caller, ranHandler) => {
      const call = readQueryCall(body);
      if (call?.name == null) return err({ message: 'a subscription must name a channel' });
      const { length } = call.input;
      if (length <= parametersLengthMax)
        return ok(new Subscription(runner, rooms, call, { caller, ranHandler }, since));
      return err({
        message: `the channel's parameters have ${length} characters; the limit is ${parametersLengthMax}`,
      });
    },
    usePresence: (presentIn) => {
      runner.presentIn = presentIn;
    },
    openInSet: (body, caller, ranHandler) => {
      const call = readQueryCall(body);
      const viewer = (keys: typeof queryKeys): Viewer => new Viewer(audiences, keys(runner.hasher, body, caller));
      if (call !== null) return ok(new GuardedFunction(runner, call, { caller, ranHandler }, viewer(functionKeys)));
      const decoded = unpackViews(body);
      if (!decoded.ok) return decoded;
      const query = validateQuery(decoded.value.value);
      if (!query.ok) return query;
      const { table, at, cursor, explain } = query.value;
      if (table.startsWith('$') || (at ?? cursor ?? explain) !== undefined) return err({ message: unsupported });
      return ok(new FollowedQuery(runner, query.value, decoded.value.heapBytes, caller, viewer(queryKeys)));
    },
    open: (body, caller, ranHandler) => {
      const call = readQueryCall(body);
      return call && new FollowedFunction(runner, call, { caller, ranHandler }, null);
    },
    codeVersion: () => runner.loads,
  };
}

import { Owner, type Refusals, runWatched, withoutExits } from '@kimberlite/app-runtime';
import { type Program, versionsOf } from '@kimberlite/machine/runtime';
import type { LoadedMachine } from './load-machine.ts';

/**
 * A custom state machine's query has no time limit. But if the process dies after a query has run for this long, that
 * query is recorded as the cause.
 */
const stuckMs = 5_000;

/**
 * Attributes each run of a custom state machine's query to that query's name, so that a query which has crashed the
 * node can be refused afterwards.
 */
export function withWatchedQueries({ machine, guard, code }: LoadedMachine, refusals: Refusals): Program {
  const names = new Set(versionsOf(machine).flatMap(({ queries = {} }) => Object.keys(queries)));
  const owners = new Map([...names].map((name) => [name, new Owner('the machine', name)]));
  refusals.start(code.module, [...owners.values()]);
  const guardQuery = <T>(name: string, run: () => T): T => {
    const owner = owners.get(name) ?? new Owner('the machine', name);
    const reason = refusals.reason(owner);
    if (reason !== null) throw new Error(reason);
    return withoutExits(() => runWatched(owner.task, stuckMs, run));
  };
  const holdsQuery = (name: string): boolean => {
    const owner = owners.get(name);
    return owner !== undefined && refusals.isHeld(owner);
  };
  return { machine, guard, guardQuery, holdsQuery };
}

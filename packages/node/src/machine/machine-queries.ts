import { type Program, versionsOf } from '@kimberlite/machine/runtime';
import { Owner, runWatched } from '../containment/application-code.ts';
import { withoutExits } from '../containment/exit-traps.ts';
import type { Refusals } from '../containment/refusals.ts';
import type { LoadedMachine } from './load-machine.ts';

/** A query has no time limit. One that has computed for this long counts as the cause if the process ends. */
const stuckMs = 5_000;

/** Makes a machine's queries run under their own names, so that one in which the node has died is refused. */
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

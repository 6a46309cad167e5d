import { features } from '@kimberlite/base';
import { countWork, type KernelState, withWorkHeld, type WorkCount } from '@kimberlite/kernel';
import type { NodeConfig } from '@kimberlite/node';
import { counted, UsageFailure } from '@kimberlite/tooling';

/** The pending timers and actions of a restored or forked state. This host's clock decides which count as due. */
export interface RestoredWork {
  readonly timers: WorkCount;
  readonly actions: WorkCount;
  readonly held: boolean;
}

/**
 * Throws if `--hold`, which suspends timers and actions, cannot be used with the new cluster's state machine or
 * protocol version.
 */
export function checkHold(hasMachine: boolean, configs: readonly NodeConfig[] = []): void {
  if (hasMachine) throw new UsageFailure('--hold does not apply to the timers of a custom state machine. Remove it.');
  const needed = features['held-work'];
  const limit = Math.min(...configs.map(({ protocolVersionMax }) => protocolVersionMax ?? needed));
  if (limit < needed)
    throw new UsageFailure(
      `--hold needs protocol version ${needed}, but protocolVersionMax is ${limit}. Remove either.`,
    );
}

/** Counts a state's pending work, and holds it if asked. */
export const prepareWork = (
  state: KernelState,
  version: number,
  held = false,
): { readonly state: KernelState; readonly version: number; readonly work: RestoredWork } => ({
  // Holding work raises the protocol version, because older releases could not read the held state.
  version: held ? Math.max(version, features['held-work']) : version,
  work: { ...countWork(state, Math.max(Date.now() * 1000, state.timestamp)), held },
  state: held ? withWorkHeld(state) : state,
});

/** Tells the operator how much is due, and what will become of it. */
export function describeWork({ timers, actions, held }: RestoredWork): readonly string[] {
  const both = (when: keyof WorkCount): string =>
    `${counted(timers[when], 'timer')} and ${counted(actions[when], 'started action')}`;
  const counts = `Due now: ${both('due')}. Due later: ${both('later')}.`;
  if (held)
    return [
      counts,
      'All timers and actions are held until `kimberlite work release`. Before that, `kimberlite work cancel` drops those that are due.',
    ];
  if (timers.due + timers.later + actions.due + actions.later === 0) return [];
  return [
    counts,
    'They are not held, and the original cluster may have run them already. To review them first, repeat this with --hold.',
  ];
}

import { type Inject, killAll, killTwo, pausePrimary, pauseThenKill } from './faults.ts';

export interface Scenario {
  readonly inject: Inject;
  /** The smallest cluster that the scenario supports. */
  readonly nodesMin: 3 | 5;
  /** Whether the drill must start the nodes itself, so that the scenario cannot run on an existing cluster. */
  readonly needsOwnCluster: boolean;
  readonly about: string;
}

const signals = (inject: Inject, about: string, nodesMin: 3 | 5 = 3): Scenario => ({
  inject,
  nodesMin,
  needsOwnCluster: false,
  about,
});

export const scenarios = {
  'kill-primary': signals(pauseThenKill, 'depose the primary by pausing it, then kill -9 its successor'),
  'kill-all': signals(killAll, 'kill -9 all nodes at once'),
  'kill-two': signals(killTwo, 'kill -9 the primary and the next node (needs five nodes)', 5),
  'pause-primary': signals(pausePrimary, 'pause the primary for ten seconds'),
} as const satisfies Record<string, Scenario>;

export type ScenarioName = keyof typeof scenarios;

export const isScenario = (name: string): name is ScenarioName => Object.hasOwn(scenarios, name);

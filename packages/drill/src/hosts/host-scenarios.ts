import type { DrillNode, HostFault } from '@kimberlite/tooling';
import type { ScenarioName } from '../scenario-table.ts';

export interface HostScenario {
  readonly fault: HostFault;
  /**
   * Chooses the nodes that get the fault. `nodes` lists the primary first, then the backups in the order in which they
   * would succeed it.
   */
  readonly targets: (nodes: readonly DrillNode[]) => readonly DrillNode[];
  /** Whether each node gets the fault in turn, the primary last. */
  readonly isRolling?: true;
  readonly about: string;
}

/** How many of this many voters a cluster can lose. */
export const minorityOf = (voters: number): number => (voters - 1) >> 1;

const primary: HostScenario['targets'] = (nodes) => nodes.slice(0, 1);

/** What the scenarios do on real hosts, in the order of `--all`: the mildest first. */
export const hostScenarios = {
  'rolling-restart': {
    fault: 'stop',
    targets: primary,
    isRolling: true,
    about: 'stop and start each node in turn, the primary last',
  },
  'kill-backup': {
    fault: 'kill',
    targets: (nodes) => nodes.slice(1, 2),
    about: 'kill -9 a backup, which systemd restarts',
  },
  'kill-primary': { fault: 'kill', targets: primary, about: 'kill -9 the primary, which systemd restarts' },
  'kill-two': {
    fault: 'kill',
    targets: (nodes) => nodes.slice(0, 2),
    about: 'kill -9 the primary and its successor, which systemd restarts',
  },
  'pause-primary': { fault: 'pause', targets: primary, about: 'pause the primary and its actions for ten seconds' },
  'partition-minority': {
    fault: 'partition',
    targets: (nodes) => nodes.slice(1, 1 + minorityOf(nodes.length)),
    about: 'cut off as many backups as the cluster can lose from the other nodes',
  },
  'partition-primary': {
    fault: 'partition',
    targets: primary,
    about: 'cut the primary off from the other nodes, but not from clients',
  },
  'one-way-partition': {
    fault: 'one-way',
    targets: primary,
    about: 'let the primary send to the other nodes, but not receive',
  },
  'lost-zone': {
    fault: 'silence',
    targets: (nodes) =>
      nodes.filter(({ zone }, place) => place === 0 || (zone !== undefined && zone === nodes[0]?.zone)),
    about: "cut the primary's zone, or its host if it has none, off from nodes, clients and browsers",
  },
  'kill-all': { fault: 'kill', targets: (nodes) => nodes, about: 'kill -9 all nodes, which systemd restarts' },
} as const satisfies Partial<Record<ScenarioName, HostScenario>>;

export type HostScenarioName = keyof typeof hostScenarios;

export const isHostScenario = (name: string): name is HostScenarioName => Object.hasOwn(hostScenarios, name);

/** The nodes that get the fault together while `replica` is the primary. */
export const targetsOf = (name: HostScenarioName, nodes: readonly DrillNode[], replica: number): readonly DrillNode[] =>
  hostScenarios[name].targets([
    ...nodes.filter((node) => node.replica >= replica),
    ...nodes.filter((node) => node.replica < replica),
  ]);

/**
 * Returns a set of nodes that the scenario could disable together and whose loss leaves no majority, or undefined if
 * there is none. It tries each node as the primary.
 */
export const outageOf = (name: HostScenarioName, nodes: readonly DrillNode[]): readonly DrillNode[] | undefined =>
  nodes.map(({ replica }) => targetsOf(name, nodes, replica)).find(({ length }) => length > minorityOf(nodes.length));

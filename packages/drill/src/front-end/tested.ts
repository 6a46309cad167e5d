import { isScenario, scenarios } from '../index.ts';
import type { DrillEnvironment } from './environment.ts';
import type { DrillFlags, DrillName } from './flags.ts';

/** The cluster that a drill ran on. */
export type Tested =
  | {
      readonly cluster: 'scratch';
      readonly nodes: number;
      /** KIMBERLITE_ENDPOINTS names a cluster, which the drill left alone. */
      readonly ignoredEndpoints: boolean;
    }
  | {
      readonly cluster: 'running';
      readonly endpoints: readonly string[];
      /** Present if the drill reached the hosts over ssh. */
      readonly hosts?: readonly string[];
      /** Whether the load went through ssh too. */
      readonly isTunnelled?: boolean;
    };

/** How many nodes a drill runs on. With --all, the number is raised for the scenarios that need five. */
export const nodesFor = (name: DrillName, { nodes = 3 }: DrillFlags): number =>
  Math.max(nodes, isScenario(name) ? scenarios[name].nodesMin : 3);

/**
 * Whether KIMBERLITE_ENDPOINTS is set but ignored. Only a flag selects a running cluster, because a variable left in a
 * shell must never cause faults in production.
 */
export const ignoresEndpoints = ({ env }: DrillEnvironment, flags: DrillFlags): boolean =>
  flags.endpoints === undefined && Boolean(env['KIMBERLITE_ENDPOINTS']?.trim());

export const notTested = 'the cluster in KIMBERLITE_ENDPOINTS';

/** How to drill the user's own cluster instead. */
export function ownClusterAdvice(names: readonly DrillName[]): string {
  const needsScratch = names.some((name) => isScenario(name) && scenarios[name].needsOwnCluster);
  const flag = '--endpoints "$KIMBERLITE_ENDPOINTS"';
  return `To test that cluster, ${needsScratch ? `run \`kimberlite drill transfer ${flag}\`` : `add ${flag}`}.`;
}

/** The last lines of a scenario's text report. */
export function describeTested(tested: Tested): string {
  if (tested.cluster === 'running' && tested.hosts !== undefined)
    return `  tested: the running cluster on ${tested.hosts.join(', ')}${tested.isTunnelled === true ? ', with the load through ssh' : ''}`;
  if (tested.cluster === 'running') return `  tested: the running cluster at ${tested.endpoints.join(', ')}`;
  const scratch = `  tested: a scratch cluster of ${tested.nodes} nodes that the drill started`;
  return tested.ignoredEndpoints ? `${scratch}\n  NOT tested: ${notTested}` : scratch;
}

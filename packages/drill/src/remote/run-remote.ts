import { Recorder } from '../page/recorder.ts';
import type { CheckedReport } from '../report.ts';
import {
  acknowledgedMinDefault,
  inOwnTenant,
  roundsDefault,
  type RunningDrillOptions,
  type RunningDrillResult,
} from '../run-drill.ts';
import { type CustomScenario, drillCluster } from '../scenario.ts';
import { Observation, type ObserveOptions } from './observation.ts';
import { RemoteCluster } from './remote-cluster.ts';

/** Calls a second. It leaves a production cluster most of its capacity, and measures a gap to about 3 ms. */
export const remoteRateDefault = 500;

/** Under a rate limit, the load runs for about three seconds before and after each fault. */
export const acknowledgedAtRate = (rate: number | undefined): number =>
  Math.min(acknowledgedMinDefault, rate ?? acknowledgedMinDefault);

/**
 * Whether the drill has found wrong data. Other failures, such as a missed objective or a failed command, leave nothing
 * in the tenant to inspect.
 */
const hasBadData = ({ lost, duplicated, linearizable, diverged, kinds }: CheckedReport): boolean =>
  lost + duplicated + diverged > 0 || !linearizable || kinds.some(({ violations }) => violations > 0);

function withDefaults(options: RunningDrillOptions) {
  const { rate = remoteRateDefault, rounds = roundsDefault, acknowledgedMin = acknowledgedAtRate(rate) } = options;
  return { ...options, rate, rounds, acknowledgedMin };
}

/** Runs a scenario that needs only client endpoints, such as `transferScenario`, on a cluster of two or more voters. */
export function runDrillOnRemote(scenario: CustomScenario, given: RunningDrillOptions): Promise<RunningDrillResult> {
  const options = withDefaults(given);
  const recorder = new Recorder(options);
  return inOwnTenant(scenario.name, options, {
    find: () => RemoteCluster.find({ ...options, nodesMin: 2 }),
    run: async (cluster, tenantId) =>
      recorder.finish(await drillCluster(scenario, cluster, { ...options, observe: recorder.observe, tenantId })),
    keepsTenant: hasBadData,
  });
}

/** Runs load and checks while the operator or a command causes faults. `rounds` needs a command, and defaults to 1. */
export function observeCluster(given: RunningDrillOptions & ObserveOptions): Promise<RunningDrillResult> {
  const isManual = given.command === undefined;
  // The observation reports its own progress: the round runner knows only rounds.
  const { onProgress: _, ...options } = withDefaults({ ...given, rounds: isManual ? 1 : (given.rounds ?? 1) });
  const recorder = new Recorder(options);
  const observation = new Observation(given, recorder);
  return inOwnTenant(observation.name, given, {
    find: () => RemoteCluster.find({ ...options, nodesMin: 1, mayLoseNodes: isManual }),
    run: async (cluster, tenantId) => {
      try {
        const report = await drillCluster(observation, cluster, { ...options, observe: recorder.observe, tenantId });
        return recorder.finish(observation.revise(report));
      } finally {
        await observation.idle();
      }
    },
    keepsTenant: hasBadData,
  });
}

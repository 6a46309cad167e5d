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

/**
 * The default load on a remote cluster, in calls per second. It leaves a production cluster most of its capacity, and
 * measures a gap in writes to about 3 ms.
 */
export const remoteRateDefault = 500;

/**
 * How many acknowledged reads and writes to wait for before and after each fault. A rate limit lowers the number, so
 * that each wait takes at most about three seconds.
 */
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
  // Do not pass `onProgress` to the round runner, which would report only whole rounds. `Observation` reports each
  // event as it sees it.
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

import { type Scenario, ScenarioRunner, Stage } from '../nemesis/scenario.ts';
import type { Harness } from './harness.ts';

/**
 * How often the phase may be extended by half its planned length. A few clients on a slow network, with two nodes that
 * any fault stops, can need over five times that length to reach the plan's minimum of commands.
 */
const extensionsMax = 16;
/** The virtual seconds that a scenario may continue after the planned faults. */
const scenarioSecondsMax = 20;

/** Runs the workload under faults, and the scenario if there is one. Returns the scenario's runner. */
export function runFaultPhase(harness: Harness, scenario: Scenario | undefined): ScenarioRunner | null {
  const { cluster, workload, nemesis } = harness;
  nemesis.start();
  const runner = scenario === undefined ? null : new ScenarioRunner(scenario, new Stage(cluster, workload));
  if (runner !== null) harness.afterEvent = () => runner.advance();
  injectFaults(harness);
  if (runner !== null) {
    harness.within(scenarioSecondsMax, () => runner.ended);
    harness.afterEvent = null;
    cluster.network.intercept = null;
  }
  if (cluster.failure === null) nemesis.calm();
  return runner;
}

/** Runs for the planned time, and longer while too few commands are acknowledged or a selected fault has not fired. */
function injectFaults(harness: Harness): void {
  const { cluster, workload, plan, nemesis } = harness;
  const enough = (): boolean => workload.history.acknowledged >= plan.acknowledgedMin && nemesis.struckAll;
  harness.within(plan.seconds, () => false);
  for (let round = 0; round < extensionsMax && !nemesis.isCalm && cluster.failure === null && !enough(); round++) {
    nemesis.extend(plan.seconds / 2);
    harness.within(plan.seconds / 2, enough);
  }
}

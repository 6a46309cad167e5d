import type { DrillHosts } from '@kimberlite/tooling';
import { runDrillOnRemote } from '../remote/run-remote.ts';
import type { RunningDrillOptions, RunningDrillResult } from '../run-drill.ts';
import type { CustomScenario } from '../scenario.ts';
import { awaitHealth, HostFaults } from './host-faults.ts';
import type { HostScenarioName } from './host-scenarios.ts';

/** Runs one scenario on a cluster's own hosts. The caller has the operator's consent, also to any outage. */
export async function runDrillOnHosts(
  name: HostScenarioName,
  hosts: DrillHosts,
  options: RunningDrillOptions,
): Promise<RunningDrillResult> {
  const faults = new HostFaults(name, hosts);
  // End the fault as soon as the drill is aborted, because deleting its tenants may need the affected nodes.
  const end = (): void => void faults.end();
  options.signal?.addEventListener('abort', end);
  try {
    return await runDrillOnRemote(faults, options);
  } finally {
    options.signal?.removeEventListener('abort', end);
    await faults.end();
  }
}

/** Makes each round of a scenario that needs no ssh wait for a healthy cluster too. */
export const whenHealthy = ({ name, inject }: CustomScenario, hosts: DrillHosts): CustomScenario => ({
  name,
  inject: (stage, round) => awaitHealth(hosts, 'before the fault', stage).then(() => inject(stage, round)),
});

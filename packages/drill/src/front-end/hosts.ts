// What a drill on a cluster's own hosts may do, and what it tells the operator first.
import {
  type DrillHosts,
  fail,
  faultLeaseSeconds,
  faultSecondsMax,
  type HostFault,
  UsageFailure,
} from '@kimberlite/tooling';
import { awaitHealth } from '../hosts/host-faults.ts';
import { hostScenarios, isHostScenario, outageOf } from '../hosts/host-scenarios.ts';
import { roundsDefault } from '../index.ts';
import { probeEveryMs } from '../probe.ts';
import { aboutOf, type DrillFlags, type DrillName, rateOf } from './flags.ts';

/** How long to wait for the cluster to be healthy, because even a healthy node can lag for a moment. */
const healthMsMax = 5000;

export const faultsOf = (names: readonly DrillName[]): readonly HostFault[] =>
  names.filter(isHostScenario).map((name) => hostScenarios[name].fault);

export async function requireHealth(hosts: DrillHosts): Promise<void> {
  await awaitHealth(hosts, 'enough for a drill', { timeoutMs: healthMsMax }).catch(({ message }: Error) => {
    throw fail('DrillFailed', `The drill was not started, because ${message}.`, 'See `kimberlite status`.');
  });
}

type Nodes = Pick<DrillHosts, 'nodes'>;

/** Why the scenario stops all writes on these hosts, or null if it keeps a majority. */
function describeOutage(name: DrillName, { nodes }: Nodes): string | null {
  const lost = isHostScenario(name) ? outageOf(name, nodes) : undefined;
  if (lost === undefined) return null;
  return `${name === 'lost-zone' ? `zone ${lost[0]?.zone} has` : 'it takes'} ${lost.length} of ${nodes.length} nodes`;
}

/**
 * Without `--allow-outage`, `--all` skips a scenario that leaves no majority, and one that was asked for by name is an
 * error.
 */
export function allowedScenarios(
  names: readonly DrillName[],
  flags: DrillFlags,
  hosts: Nodes,
  note: (text: string) => void,
): readonly DrillName[] {
  return names.filter((name) => {
    const outage = describeOutage(name, hosts);
    if (outage === null || flags.allowOutage === true) return true;
    if (flags.all !== true)
      throw new UsageFailure(
        `${name} stops the cluster for all users, because ${outage}. Add --allow-outage to run it anyway.`,
      );
    note(`${name} is skipped without --allow-outage, because ${outage}`);
    return false;
  });
}

/** The plan that the operator sees before being asked to confirm the drill. */
export function describeHostPlan(
  names: readonly DrillName[],
  flags: DrillFlags,
  hosts: Pick<DrillHosts, 'nodes' | 'isTunnelled'>,
): readonly string[] {
  const { rounds = roundsDefault } = flags;
  const where = hosts.nodes.map(({ host, zone }) => (zone === undefined ? host : `${host} (zone ${zone})`)).join(', ');
  const steps = names.map((name) => {
    const outage = describeOutage(name, hosts);
    return `  ${name}: ${aboutOf(name, flags)}${outage === null ? '' : `. OUTAGE for all users: ${outage}`}`;
  });
  const ending = `A host ends its fault by itself ${faultLeaseSeconds} s after it last hears from this command, and after ${faultSecondsMax} s at most.`;
  return [
    `On the live cluster of ${where}, this drill will do the following ${rounds === 1 ? 'once' : `${rounds} times`}:`,
    ...steps,
    `Real users meet the same faults. In a tenant of its own, the drill makes up to ${rateOf('', flags)} calls a second, and ${1000 / probeEveryMs} reads at each node.`,
    ...(faultsOf(names).length > 0 ? [ending] : []),
    ...(hosts.isTunnelled
      ? ['The client ports cannot be reached from here, so the load goes through ssh, whose delay counts in the gaps.']
      : []),
  ];
}

import {
  type FileSystem,
  isScenario,
  observedCallsMax,
  obstacleToVolumes,
  remoteRateDefault,
  type ScenarioName,
  scenarios,
} from '../index.ts';
import { fail, UsageFailure } from '@kimberlite/tooling';
import { hostScenarios, isHostScenario } from '../hosts/host-scenarios.ts';
import { whyNoApplication } from '../stage/scratch-setup.ts';
import { type ApplicationFlags, applicationScenario, hasApplication, rateBesideApplication } from './application.ts';

export interface DrillFlags extends ApplicationFlags {
  readonly endpoints?: string;
  readonly cluster?: string;
  /** The absolute path of `--cluster`, if the drill reaches its hosts over ssh. `endpoints` is then set too. */
  readonly hostsDirectory?: string;
  readonly allowOutage?: boolean;
  readonly tokenFile?: string;
  readonly ca?: string;
  readonly nodes?: 3 | 5;
  readonly rounds?: number;
  readonly acknowledged?: number;
  readonly rate?: number;
  readonly noise?: number;
  readonly dataMib?: number;
  readonly cacheMib?: number;
  readonly out?: string;
  readonly secure?: boolean;
  readonly from?: string;
  readonly fileSystem?: FileSystem;
  readonly report?: string;
  readonly maxGapMs?: number;
  readonly duration?: number;
  readonly command?: string;
  readonly repairCommand?: string;
  readonly all?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

/** The scenarios that need only client endpoints. */
const remoteScenarios = {
  transfer: 'move the primary role to the next node',
  observe: 'run load and checks while you or a command cause the fault',
} as const;

export type DrillName = ScenarioName | keyof typeof remoteScenarios;

const tableNames = Object.keys(scenarios).filter(isScenario);
const hostNames: readonly DrillName[] = ['transfer', ...Object.keys(hostScenarios).filter(isHostScenario)];
const isRemote = (name: string): name is keyof typeof remoteScenarios => Object.hasOwn(remoteScenarios, name);

export function aboutOf(name: DrillName, flags?: DrillFlags): string {
  if (isRemote(name)) return remoteScenarios[name];
  return (flags?.hostsDirectory !== undefined && isHostScenario(name) ? hostScenarios[name] : scenarios[name]).about;
}

/** The scenarios, grouped by the clusters on which they run. */
export function scenarioHelp(): string {
  const groups: readonly (readonly [string, readonly DrillName[]])[] = [
    ['Scenarios for a new cluster', tableNames.filter((name) => scenarios[name].needsOwnCluster)],
    [
      'For a new cluster, or with --endpoints for one on this machine',
      tableNames.filter((name) => !scenarios[name].needsOwnCluster),
    ],
    ['With --endpoints for a cluster anywhere (transfer also for a new one)', ['transfer', 'observe']],
  ];
  const width = Math.max(...tableNames.map((name) => name.length)) + 2;
  return groups
    .map(([title, names]) =>
      [`${title}:`, ...names.map((name) => `  ${name.padEnd(width)}${aboutOf(name)}`)].join('\n'),
    )
    .concat(
      `With --cluster, on your own hosts:\n  ${[...hostNames, 'observe'].join(', ').replace(/(.{70,}?,) /g, '$1\n  ')}`,
    )
    .join('\n\n');
}

function refuseIf(isWrong: boolean, message: string): void {
  if (isWrong) throw new UsageFailure(message);
}

const anyOf = (...values: readonly unknown[]): boolean => values.some((value) => value !== undefined);

/** The scenarios to run. Throws a `UsageFailure` for flags that do not fit them. */
export function chooseScenarios(given: string | undefined, flags: DrillFlags): readonly DrillName[] {
  refuseIf(
    flags.allowOutage === true && flags.hostsDirectory === undefined,
    '--allow-outage applies only to --cluster, with the directory of `kimberlite cluster up`.',
  );
  if (flags.hostsDirectory === undefined) checkCluster(flags);
  else checkHosts(flags);
  // Use a default scenario only on a scratch cluster. An existing cluster must never get a fault that the operator did
  // not name.
  const hasDefault = hasApplication(flags) && flags.endpoints === undefined && flags.all !== true;
  const scenario = given ?? (hasDefault ? applicationScenario : undefined);
  const names = flags.all === true ? allScenarios(scenario, flags) : [oneScenario(scenario, flags)];
  refuseIf(
    flags.from !== undefined && flags.all !== true && scenario !== 'rolling-upgrade',
    '--from applies only to rolling-upgrade and --all.',
  );
  refuseIf(
    flags.from === undefined && scenario === 'rolling-upgrade',
    'rolling-upgrade needs an older build. Pass its bin/kimberlite.js to --from.',
  );
  refuseIf(
    flags.fileSystem !== undefined && !names.includes('power-cut'),
    '--file-system applies only to power-cut and --all.',
  );
  refuseIf(
    flags.noise !== undefined && !names.includes('noisy-tenant'),
    '--noise applies only to noisy-tenant, and to --all on scratch clusters.',
  );
  if (scenario === 'observe') checkObserve(flags);
  else {
    refuseIf(
      anyOf(flags.duration, flags.command, flags.repairCommand),
      '--duration, --command and --repair-command apply only to observe.',
    );
  }
  checkRate(rateOf(scenario ?? '', flags), flags);
  return names;
}

/**
 * Returns the chosen scenarios that this host can run. A scenario that cannot run is skipped with a note under `--all`,
 * and is an error if the user named it.
 */
export async function runnableScenarios(
  chosen: readonly DrillName[],
  flags: DrillFlags,
  note: (text: string) => void,
): Promise<readonly DrillName[]> {
  const names = chosen.filter((name) => {
    const reason = hasApplication(flags) ? whyNoApplication(name) : null;
    if (reason === null) return true;
    refuseIf(flags.all !== true, `${name} cannot run an application, because ${reason}. Choose another scenario.`);
    note(`${name} is skipped, because ${reason}`);
    return false;
  });
  const obstacle = names.includes('power-cut') ? await obstacleToVolumes(flags.fileSystem) : null;
  if (obstacle === null) return names;
  if (flags.all !== true) throw fail('DrillFailed', `power-cut cannot run, because ${obstacle}.`);
  note(`power-cut is skipped, because ${obstacle}`);
  return names.filter((name) => name !== 'power-cut');
}

/** The load's rate limit in calls per second, or undefined if it is unlimited. */
export function rateOf(scenario: string, flags: DrillFlags): number | undefined {
  if (flags.rate !== undefined) return flags.rate;
  if (hasApplication(flags)) return rateBesideApplication;
  if (flags.hostsDirectory !== undefined) return remoteRateDefault;
  return isRemote(scenario) && flags.endpoints !== undefined ? remoteRateDefault : undefined;
}

function checkHosts({ nodes, out, secure, from, fileSystem, dataMib, cacheMib, tokenFile, ca }: DrillFlags): void {
  const forNew = { nodes, out, secure, from, 'file-system': fileSystem, 'data-mib': dataMib, 'cache-mib': cacheMib };
  for (const [name, value] of Object.entries(forNew))
    refuseIf(anyOf(value), `--${name} applies only to a new cluster. Omit it when using --cluster.`);
  refuseIf(
    anyOf(tokenFile, ca),
    "A drill on hosts uses the keys in the cluster's directory. Omit --token-file and --ca.",
  );
}

function checkCluster({ all, nodes, out, secure, endpoints, tokenFile, ca, dataMib, cacheMib }: DrillFlags): void {
  if (endpoints === undefined) {
    refuseIf(
      anyOf(tokenFile, ca),
      '--token-file and --ca apply only to a running cluster. Select it with --endpoints.',
    );
    return;
  }
  refuseIf(anyOf(nodes, out), '--nodes and --out apply only to a new cluster. Omit them when using --endpoints.');
  refuseIf(
    anyOf(dataMib, cacheMib),
    '--data-mib and --cache-mib apply only to a new cluster. Omit them when using --endpoints.',
  );
  refuseIf(anyOf(secure), '--secure applies only to a new cluster. For a running one, use --token-file and --ca.');
  refuseIf(all === true, '--all starts new clusters. With --endpoints, specify one scenario instead.');
}

function allScenarios(scenario: string | undefined, { from, hostsDirectory }: DrillFlags): readonly DrillName[] {
  refuseIf(scenario !== undefined, `--all runs every scenario. Omit either --all or "${scenario}".`);
  if (hostsDirectory !== undefined) return hostNames;
  return [...tableNames.filter((name) => name !== 'rolling-upgrade' || from !== undefined), 'transfer'];
}

function oneScenario(
  scenario: string | undefined,
  { nodes, endpoints, cluster, hostsDirectory }: DrillFlags,
): DrillName {
  if (scenario !== undefined && isRemote(scenario)) return scenario;
  if (hostsDirectory !== undefined) {
    if (scenario !== undefined && isHostScenario(scenario)) return scenario;
    const what = scenario === undefined ? 'Missing scenario' : `There is no scenario "${scenario}" for real hosts`;
    throw new UsageFailure(`${what}. With --cluster, choose ${hostNames.join(', ')}, observe, restore, or --all.`);
  }
  if (scenario === undefined || !isScenario(scenario)) {
    const what = scenario === undefined ? 'Missing scenario' : `Unknown scenario "${scenario}"`;
    throw new UsageFailure(`${what}. Choose ${[...tableNames, ...Object.keys(remoteScenarios)].join(', ')}, or --all.`);
  }
  const { nodesMin, needsOwnCluster } = scenarios[scenario];
  refuseIf(
    nodes !== undefined && nodes < nodesMin,
    `${scenario} needs --nodes ${nodesMin}: a smaller cluster would lose its quorum.`,
  );
  refuseIf(
    needsOwnCluster && cluster !== undefined && isHostScenario(scenario),
    `${scenario} needs ssh. Pass --cluster the directory of \`kimberlite cluster up\`, which has a cluster.yaml, and no --endpoints.`,
  );
  refuseIf(
    needsOwnCluster && endpoints !== undefined,
    `${scenario} needs a cluster that the drill starts itself. Omit --endpoints, or cause the fault yourself with \`drill observe\`.`,
  );
  return scenario;
}

function checkObserve(flags: DrillFlags): void {
  const { endpoints, command, repairCommand, rounds, duration, workload } = flags;
  refuseIf(endpoints === undefined, 'observe watches a running cluster. Select it with --endpoints.');
  refuseIf(
    [command, repairCommand].some((text) => text?.trim() === ''),
    '--command and --repair-command must not be empty.',
  );
  refuseIf(
    command === undefined && anyOf(repairCommand, rounds),
    '--repair-command and --rounds need --command. Without it, observe records every fault that you cause.',
  );
  refuseIf(workload === 'mixed', 'observe runs only the plain workload, whose memory it can limit. Omit --workload.');
  const calls = (rounds ?? 1) * (duration ?? 0) * (rateOf('observe', flags) ?? 0);
  refuseIf(
    calls > observedCallsMax,
    `This drill would make ${calls} calls, but observe can check at most ${observedCallsMax}. Lower --duration, --rate or --rounds.`,
  );
}

/**
 * The most acknowledgements that a round may wait for, as a multiple of the rate per second. A third of the calls are
 * reads, and a drill that waits two minutes for them counts as stalled.
 */
const acknowledgedPerRateMax = 20;
/** Like `acknowledgedPerRateMax`, but smaller, because real hosts end a fault by themselves after a minute. */
const acknowledgedPerRateOnHostsMax = 8;

function checkRate(rate: number | undefined, { acknowledged = 0, hostsDirectory }: DrillFlags): void {
  if (rate === undefined) return;
  const most = rate * (hostsDirectory === undefined ? acknowledgedPerRateMax : acknowledgedPerRateOnHostsMax);
  refuseIf(
    acknowledged > most,
    `--acknowledged ${acknowledged} takes too long at ${rate} calls a second. Lower it to ${most}, or raise --rate.`,
  );
}

import { protocolVersion } from '@kimberlite/base';
import { fail } from '@kimberlite/tooling';
import { installedBuilds, isBuildId, removeInstalled, versionOfBuild } from '../hosts/builds.ts';
import { digestOf, readFile } from '../hosts/files.ts';
import { runningInstallation } from '../hosts/installation.ts';
import { layout } from '../hosts/layout.ts';
import { ownBuild } from '../hosts/own-build.ts';
import { carriedLines, commandFile, generatedNote, unitFiles, unitWord } from '../hosts/units.ts';
import {
  provideBuild,
  reachableTargets,
  softwareOf,
  unitTextOf,
  warnOfBrokenPackages,
  warnOfEndedSupport,
} from './host-software.ts';
import type { Cluster, DesiredFile, Effect, Feature, Step, Target } from './model.ts';
import { dataDirOf } from './node-files.ts';
import { specName } from './spec.ts';
import {
  chooseBuild,
  confirmed,
  heldProtocol,
  isOlder,
  type Pins,
  pinsName,
  readPins,
  wayBack,
  writePins,
} from './upgrade.ts';

type Unpinned = Omit<Cluster, 'build'>;

const { unit } = layout.node;

/**
 * Each host's copy of the file that pins the cluster's builds. If the cluster's directory loses the file, it is
 * recovered from here. Without it, the nodes would no longer be held at the old protocol version, and an unconfirmed
 * upgrade would become irreversible.
 */
const pinsCopy = `${layout.builds}/${pinsName}`;

async function recoverPins(cluster: Unpinned): Promise<Pins | undefined> {
  if (!reachableTargets(cluster).some(({ facts }) => facts?.record)) return undefined;
  for (const { host } of reachableTargets(cluster)) {
    const text = await readFile(host, pinsCopy);
    if (text !== undefined) cluster.directory.write({ name: pinsName, text, isSecret: false });
    const pins = readPins(cluster.directory);
    if (pins !== undefined) return pins;
  }
  throw fail(
    'ConfigInvalid',
    `${cluster.directory.file(pinsName)} is missing, and no reachable host has a copy.`,
    'Put it back.',
  );
}

/** Throws unless every node is running the new build. Rolling back must stay possible until then. */
async function requireRolledOut({ members, status }: Unpinned, { current }: Pins): Promise<void> {
  for (const { name, host, facts, replica } of members) {
    const isUp = facts !== null && status?.replicas.some((row) => row.replica === replica && row.reachable);
    if (isUp && (await runningInstallation(host, unit))?.root.endsWith(`/${current}`)) continue;
    throw fail(
      'UpgradeIncomplete',
      `The upgrade cannot be confirmed, because ${name} does not run ${current}.`,
      'Run `kimberlite cluster up` without --confirm-upgrade first.',
    );
  }
}

/** Throws if an archiver still runs an earlier release, which cannot verify what the new protocol writes. */
async function requireNewArchivers(cluster: Unpinned, { current }: Pins): Promise<void> {
  for (const { name, host } of reachableTargets(cluster)) {
    const archiver = await runningInstallation(host, layout.archiver.unit);
    if (archiver === undefined || !isOlder(archiver.version, current)) continue;
    throw fail(
      'UpgradeIncomplete',
      `The upgrade cannot be confirmed, because the archiver on ${name} runs ${archiver.version}.`,
      `Upgrade ${archiver.root} and restart it, or set \`backup\` in ${specName} and run \`kimberlite cluster up\` first.`,
    );
  }
}

function requireHold({ spec }: Unpinned, held: number): void {
  if (![spec, ...spec.hosts].some(({ settings }) => Number(settings['protocolVersionMax']) > held)) return;
  throw fail(
    'ConfigInvalid',
    `protocolVersionMax in ${specName} is above ${held}, which would prevent a rollback.`,
    'Remove the key.',
  );
}

const directivesDigest = (text: string): string =>
  digestOf(
    text
      .split('\n')
      .filter((line) => !/^\s*([#;]|$)/.test(line))
      .join('\n'),
  );

/** The digests of the units of releases 0.5.0 and 0.6.0. */
const releasedUnits: readonly string[] = [
  '74cbce67bd96dc06fb9b7e0a3730b87ad68cb9e323cae1494a34281aa96b2c96',
  '7007d6e0b1714369ab6e8b540091ee400262156d2da105e18bff1f71987ffcf1',
];

/** Whether an operator wrote or edited the systemd unit before the takeover. Such a unit is left alone. */
export const isOperatorsUnit = (installed: string | undefined, shipped: string): boolean =>
  installed !== undefined &&
  !installed.startsWith(generatedNote) &&
  ![...releasedUnits, directivesDigest(shipped)].includes(directivesDigest(installed));

/**
 * The unit's line that lets the node write to a data directory outside the usual place, which a cluster that was set up
 * by hand may have.
 */
const accessTo = (dataDir: string): readonly string[] =>
  `${dataDir}/`.startsWith(`${layout.node.stateDirectory}/`) ? [] : [`ReadWritePaths=${unitWord(dataDir)}`];

async function buildSteps(cluster: Cluster, pins: Pins, { name, host }: Target): Promise<Step[]> {
  const installed = (await installedBuilds(host)).filter(isBuildId);
  const needed = new Set([pins.builds[0]?.id ?? [], pins.current, pins.archiver ?? []].flat());
  const unused = installed.filter((id) => !needed.has(id) && !pins.builds.some((build) => build.id === id));
  const install = (id: string): Step => ({
    stage: 'software',
    title: `${name}: install Kimberlite ${id}`,
    isParallel: true,
    apply: () => provideBuild(cluster, host, id),
  });
  const prune: Step = {
    stage: 'finish',
    title: `${name}: remove Kimberlite ${unused.join(', ')}`,
    isParallel: true,
    async apply() {
      // Keep any build that a service is still running, because its restart may have been put off to keep the quorum.
      const running = await Promise.all([unit, layout.archiver.unit].map((each) => runningInstallation(host, each)));
      const idle = unused.filter((id) => !running.some((each) => each?.root.endsWith(`/${id}`)));
      await removeInstalled(host, layout.builds, idle);
    },
  };
  return [...[...needed].filter((id) => !installed.includes(id)).map(install), ...(unused.length > 0 ? [prune] : [])];
}

/** What the operator can do next about the version. */
export function versionAdvice({ directory, spec }: Cluster): string | undefined {
  const pins = readPins(directory);
  if (pins === undefined) return undefined;
  const [back, own] = [wayBack(pins), ownBuild()];
  if (back !== undefined) {
    return [
      `The upgrade to ${pins.current} is on trial, and holds protocol version ${heldProtocol(pins)}.`,
      `To roll it back, set \`version: ${back}\` in ${specName}, and run \`kimberlite cluster up\`.`,
      `To make it final, ${spec.backup === undefined ? 'upgrade any archiver of your own, and ' : ''}run \`kimberlite cluster up --confirm-upgrade\`.`,
    ].join('\n');
  }
  if (own.id === pins.current || isOlder(own.id, pins.current)) return undefined;
  const version = own.version === versionOfBuild(pins.current) ? own.id : own.version;
  return `The cluster stays on ${pins.current}. To upgrade it, set \`version: ${version}\` in ${specName}.`;
}

/** Chooses the nodes' build, and records it in the draft of the directory. */
export async function pinBuild(cluster: Unpinned): Promise<Cluster['build']> {
  const { directory, spec, status, isNew, requests, messages } = cluster;
  const before = isNew ? undefined : (readPins(directory) ?? (await recoverPins(cluster)));
  const pins = chooseBuild({
    pins: before,
    version: spec.version,
    own: { id: ownBuild().id, protocol: protocolVersion },
    protocolInForce: Math.max(0, ...(status?.replicas ?? []).map((row) => (row.reachable ? row.versionInForce : 0))),
  });
  const confirms = requests.confirmUpgrade === true && wayBack(pins) !== undefined;
  if (confirms) await requireRolledOut(cluster, pins).then(() => requireNewArchivers(cluster, pins));
  else requireHold(cluster, heldProtocol(pins) ?? Infinity);
  if (confirms) messages.info(`Confirming the upgrade to ${pins.current}. There is no rollback after this.`);
  else if (before !== undefined && before.current !== pins.current)
    messages.info(
      `${wayBack(pins) === undefined ? 'Rolling back' : 'Upgrading'} from ${before.current} to ${pins.current}.`,
    );
  writePins(directory, confirms ? confirmed(pins) : pins);
  return { id: pins.current, version: versionOfBuild(pins.current) };
}

/** The builds on the hosts, the node's unit, and the hold of the protocol version during an upgrade. */
export const software: Feature = {
  settings({ directory }) {
    const pins = readPins(directory);
    const held = pins && heldProtocol(pins);
    return held === undefined ? {} : { protocolVersionMax: String(held) };
  },

  async files(cluster, member) {
    const [runs, shipped] = await Promise.all([softwareOf(cluster, member), unitTextOf(cluster, unit)]);
    const [main, dropIn] = unitFiles(unit, runs, `${generatedNote}\n${shipped}`);
    const desired = ({ path, content, mode }: typeof main, effect: Effect): DesiredFile => ({
      path,
      content,
      group: 'root',
      mode,
      unit,
      effect,
    });
    const listing = (await member.host.run(['systemctl', 'cat', '--', unit])).stdout;
    const isTheirs = isOperatorsUnit(await readFile(member.host, main.path), shipped);
    const added = [
      ...carriedLines(unit, listing),
      // Give an operator's own unit the shipped ExecReload, on which changes of settings, certificates and secrets
      // depend.
      ...(isTheirs ? ['ExecReload=', ...(shipped.match(/^ExecReload=.*/gm) ?? [])] : []),
      ...accessTo(dataDirOf(member.base)),
    ];
    return [
      desired({ ...dropIn, content: dropIn.content + added.map((line) => `${line}\n`).join('') }, 'restart'),
      ...(isTheirs ? [] : [desired(main, 'restart')]),
      // Changing the `kimberlite` command counts as needing a restart, because a unit that was set up by hand may start
      // the node through it.
      desired(commandFile(runs), 'restart'),
      desired({ ...main, path: pinsCopy, content: cluster.directory.read(pinsName) }, 'none'),
    ];
  },

  async plan(observation) {
    await warnOfEndedSupport(observation);
    await warnOfBrokenPackages(observation);
    const pins = readPins(observation.directory);
    if (pins === undefined) return [];
    return (await Promise.all(reachableTargets(observation).map((each) => buildSteps(observation, pins, each)))).flat();
  },
};

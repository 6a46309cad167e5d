import { fail } from '@kimberlite/tooling';
import { reportFindings } from '../checks/finding.ts';
import { adoptBuild, buildFrom, installBuild, installedBuilds } from '../hosts/builds.ts';
import { readFile } from '../hosts/files.ts';
import { locateNode, type NodeCandidate } from '../hosts/find-node.ts';
import type { Host } from '../hosts/host.ts';
import { runningInstallation } from '../hosts/installation.ts';
import { layout, type Software } from '../hosts/layout.ts';
import { describeEndedSupport, installAdvice } from '../hosts/node-support.ts';
import { ownBuild } from '../hosts/own-build.ts';
import { buildDropIn, shippedUnit } from '../hosts/units.ts';
import type { Cluster, Observation, Target } from './model.ts';
import { brokenPackages, rebuildAdvice } from './native-add-ons.ts';
import { dataDirOf } from './node-files.ts';
import { readPins } from './upgrade.ts';

type Pinned = Pick<Cluster, 'directory'>;

const nodes = new WeakMap<Host, Promise<NodeCandidate>>();

export function nodeOf(host: Host): Promise<NodeCandidate> {
  const node = nodes.get(host) ?? locateNode(host);
  nodes.set(host, node);
  return node;
}

const nodeBuild = ({ directory }: Pinned): string => readPins(directory)?.current ?? ownBuild().id;

const archiverBuild = (cluster: Pinned): string => readPins(cluster.directory)?.archiver ?? nodeBuild(cluster);

/**
 * The Node.js executable and the Kimberlite build that a host's node should run. The plan's `software` stage installs
 * the build.
 */
export async function softwareOf(cluster: Pinned, { host }: Pick<Target, 'host'>): Promise<Software> {
  return { node: (await nodeOf(host)).path, build: nodeBuild(cluster) };
}

export async function archiverSoftwareOf(cluster: Pinned, { host }: Pick<Target, 'host'>): Promise<Software> {
  return { node: (await nodeOf(host)).path, build: archiverBuild(cluster) };
}

export const reachableTargets = ({ members, newcomers }: Pick<Cluster, 'members' | 'newcomers'>): readonly Target[] =>
  [...members, ...newcomers].filter(({ facts }) => facts !== null);

/** Warns of the hosts whose Node.js gets no more security fixes. */
export async function warnOfEndedSupport(cluster: Cluster): Promise<void> {
  const { nowMs, messages } = cluster;
  const remedy = `${installAdvice(nowMs)} Then remove the old one, and run \`kimberlite cluster up\`, or \`cluster restart\` if its path is the same.`;
  const findings = reachableTargets(cluster).map(async ({ name, host }) => {
    const problem = describeEndedSupport((await nodeOf(host)).version, nowMs);
    return problem === null ? [] : { isFatal: false, subject: name, problem, remedy };
  });
  reportFindings((await Promise.all(findings)).flat(), messages);
}

/** Warns of hand-installed packages that a running node could not load after a change of its build or its Node.js. */
export async function warnOfBrokenPackages({ reached, messages }: Observation): Promise<void> {
  const dropIn = buildDropIn(layout.node.unit);
  const changing = reached.filter(({ node }) => node.isActive && node.changed.some(({ path }) => path === dropIn));
  const findings = changing.map(async ({ name, host, config }) => {
    const { path, version } = await nodeOf(host);
    const broken = await brokenPackages(host, path, dataDirOf(config));
    const problem = `Node.js ${version} cannot load these native packages: ${broken.join(', ')}`;
    return broken.length === 0 ? [] : { isFatal: false, subject: name, problem, remedy: rebuildAdvice };
  });
  reportFindings((await Promise.all(findings)).flat(), messages);
}

/** A unit as the cluster's own release ships it, so that another release of this command does not change it. */
export async function unitTextOf(cluster: Cluster, unit: string): Promise<string> {
  const build = archiverBuild(cluster);
  for (const { host } of build === ownBuild().id ? [] : reachableTargets(cluster)) {
    const text = await readFile(host, `${layout.builds}/${build}/deploy/systemd/${unit}`);
    if (text !== undefined) return text;
  }
  return shippedUnit(unit);
}

/** The build id for a manual installation of this version, which existed before `cluster up` took over the cluster. */
export const adoptedId = (version: string): string => `${version}-manual`;

/**
 * Whether the host has this build. If the id names the manual installation that the host's node runs, that installation
 * is first copied to make the build.
 */
async function hasOrAdopts(host: Host, id: string): Promise<boolean> {
  if ((await installedBuilds(host)).includes(id)) return true;
  const running = await runningInstallation(host, layout.node.unit);
  if (running === undefined || adoptedId(running.version) !== id) return false;
  await adoptBuild(host, id, running.root);
  return true;
}

/** Brings a build to a host, from this command or from a host that has it. */
export async function provideBuild(cluster: Cluster, host: Host, id: string): Promise<void> {
  if (id === ownBuild().id) return installBuild(host, ownBuild());
  if (await hasOrAdopts(host, id)) return;
  for (const other of reachableTargets(cluster)) {
    if (await hasOrAdopts(other.host, id)) return installBuild(host, buildFrom(other.host, id));
  }
  throw fail(
    'WrongVersion',
    `${host.name} needs the build ${id}, which neither this command nor a reachable host has.`,
    `Run the command from that build, or set \`version: ${ownBuild().id}\` to install this one.`,
  );
}

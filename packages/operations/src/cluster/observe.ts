import { pollUntil } from '@kimberlite/tooling';
import { type ClusterLock, isUnreachable, isWritten, layout } from '../hosts/index.ts';
import type { ConfigValues } from '../init/node-config.ts';
import { addressOf } from './addresses.ts';
import { updateKnownHosts } from './known-hosts.ts';
import type * as model from './model.ts';
import { admitNewcomers } from './newcomers.ts';
import { renewCertificate } from './node-certificates.ts';
import { generateEntries, keepOutOfGit, readEntries } from './node-entries.ts';
import { configOf, configProblems, dataDirOf, nodeFiles } from './node-files.ts';
import type { Ports } from './ports.ts';
import { rowOf } from './quorum.ts';
import { readRecord } from './record.ts';
import { refuseMismatch } from './refusals.ts';
import type { SpecFile } from './spec-file.ts';
import type { HostSpec } from './spec.ts';
import { takeOver } from './takeover.ts';

export interface Observer extends Pick<model.Cluster, 'directory' | 'requests' | 'env' | 'messages'> {
  readonly file: SpecFile;
  readonly ports: Ports;
  readonly lock: ClusterLock;
  readonly features: readonly model.Feature[];
}

/**
 * How long to watch the service of a node that does not answer. If the node fails at each start, systemd calls it active
 * during every attempt. Such a node cannot be reloaded, and must be started with its new files instead.
 */
const silentWatch = { timeoutMs: 5000, everyMs: 250 };

async function observeHost(
  { ports, lock }: Observer,
  spec: HostSpec,
  entries: readonly model.NodeEntry[],
): Promise<model.Target> {
  const target = { name: spec.ssh, address: addressOf(spec), spec, host: lock.guard(ports.host(spec.ssh)) };
  const entry = entries.find(({ address }) => address === target.address);
  const down = lock.unreachable.get(spec.ssh);
  if (down !== undefined) return { ...target, facts: null, problem: down.message };
  try {
    return { ...target, facts: await ports.control(target.host).facts(entry && dataDirOf(entry.base)) };
  } catch (error) {
    if (!isUnreachable(error)) throw error;
    return { ...target, facts: null, problem: error.message };
  }
}

async function observeCluster(observer: Observer): Promise<model.Cluster> {
  const { directory, requests, env, messages, ports, file } = observer;
  const known = readEntries(directory);
  const observeHosts = (nodes: readonly model.NodeEntry[]): Promise<model.Target[]> =>
    Promise.all(file.spec.hosts.map((host) => observeHost(observer, host, nodes)));
  const found = await observeHosts(known);
  const targets = (await takeOver(observer, known, found)) ? await observeHosts(readEntries(directory)) : found;
  keepOutOfGit(directory);
  if (known.length === 0) await generateEntries(directory, file.spec.hosts.map(addressOf));
  const entries = readEntries(directory);
  const members = entries.flatMap((entry) =>
    targets.filter(({ address }) => address === entry.address).map((target) => ({ ...target, ...entry })),
  );
  const clusterId = String(entries[0]?.base['clusterId']);
  const isFounded = ({ facts }: model.Target): boolean =>
    facts?.record?.clusterId === clusterId && facts.record.isFounded;
  const status = known.length === 0 ? '' : await ports.status(members);
  const isUnlisted = ({ address }: { readonly address: string }): boolean =>
    !members.some((member) => member.address === address);
  const cluster = {
    clusterId,
    spec: file.spec,
    directory,
    requests,
    env,
    messages,
    nowMs: ports.nowMs(),
    isNew: readRecord(directory).phase !== 'founded' && !targets.some(isFounded) && typeof status === 'string',
    members,
    newcomers: targets.filter(isUnlisted),
    departed: entries.filter(isUnlisted),
    status: typeof status === 'string' ? null : status,
  };
  const build = await ports.build(cluster);
  if (file.spec.version === undefined) file.set(['version'], build.version);
  return { ...cluster, build };
}

/** Compares what a member should have with what it has. */
async function observeMember(
  { features, ports }: Observer,
  cluster: model.Cluster,
  member: model.Member & { readonly facts: model.HostFacts },
  config: ConfigValues,
): Promise<model.MemberState> {
  const given = await Promise.all(features.map(async (feature) => feature.files?.(cluster, member) ?? []));
  const byPath = new Map([...nodeFiles(cluster, member, config), ...given.flat()].map((file) => [file.path, file]));
  const control = ports.control(member.host);
  const states = await control.fileStates([...byPath.keys()]);
  const differs = ({ content, ...file }: model.DesiredFile): boolean =>
    content === null ? states.has(file.path) : !isWritten({ ...file, content, owner: 'root' }, states.get(file.path));
  const stateOf = async (service: model.DesiredService): Promise<model.ServiceState> => {
    const files = [...byPath.values()].filter(({ unit }) => unit === service.unit);
    const isSilent = service.unit === layout.node.unit && rowOf(cluster.status, member.replica) === undefined;
    const facts = await pollUntil(
      () => control.serviceFacts(service.unit),
      ({ isActive }) => !(isActive && isSilent),
      { ...silentWatch, clock: ports },
    );
    return { ...service, ...facts, files, changed: files.filter(differs) };
  };
  const [node, ...services] = await Promise.all([
    stateOf({ unit: layout.node.unit, isRunning: true }),
    ...features.flatMap((feature) => feature.services?.(cluster, member) ?? []).map(stateOf),
  ]);
  return { ...member, config, node, services };
}

/**
 * Examines the hosts and compares them with their desired state. It changes no host, and its changes to the cluster's
 * directory stay in memory until they are saved.
 */
export async function observe(observer: Observer): Promise<model.Observation> {
  const { features, file } = observer;
  const found = await observeCluster(observer);
  refuseMismatch(found);
  const cluster = await admitNewcomers(found);
  updateKnownHosts(cluster);
  for (const feature of features) await feature.prepare?.(cluster);
  const configured = cluster.members.map((member) => ({ member, config: configOf(cluster, member, features) }));
  const problems = configured.flatMap(({ member, config }) => configProblems(cluster, member, config));
  if (problems.length > 0) throw file.failure(problems);
  for (const { member, config } of configured) await renewCertificate(cluster, member, config);
  const states = configured.flatMap(({ member: { facts, ...member }, config }) =>
    facts === null ? [] : [observeMember(observer, cluster, { ...member, facts }, config)],
  );
  return { ...cluster, reached: await Promise.all(states) };
}

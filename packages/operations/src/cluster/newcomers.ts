import { posix } from 'node:path';
import { replicasMax } from '@kimberlite/base';
import { fail } from '@kimberlite/tooling';
import { ClusterDirectory } from '../directory/cluster-directory.ts';
import { pairName } from '../directory/credential-files.ts';
import { layout } from '../hosts/index.ts';
import { nodeConfigFile } from '../init/node-config.ts';
import { memberConfig } from '../member/member-config.ts';
import { memberCertificate } from '../member/member-files.ts';
import type { Cluster, Member, NodeEntry, Target } from './model.ts';
import { specName } from './spec.ts';
import { ownAddressIn } from './vacate.ts';

/**
 * Refuses a new host that is already in use. Only a removed member of this cluster may bring data, which is then set
 * aside.
 */
function refuseOccupied({ name, facts }: Target, entries: readonly NodeEntry[]): void {
  const entry = entries.find(({ address }) => address === ownAddressIn(facts?.config));
  if (entry !== undefined) {
    const fix = `List it in ${specName} as { ssh: ${name}, address: ${entry.address} }, or use another host.`;
    throw fail('WrongHost', `${name} is already the host of replica ${entry.replica}.`, fix);
  }
  if (facts?.hasData === true && facts.config === null) {
    const problem = `${name} already has data in ${layout.node.stateDirectory}.`;
    throw fail('DirectoryNotEmpty', problem, 'Move it away, or use another host.');
  }
}

/**
 * The `replicas` setting of a new node: the peer addresses, indexed by replica number. A number that is no longer in
 * use keeps its last address. That is harmless, because the membership in the log overrides this setting.
 */
function replicasWith(entries: readonly NodeEntry[], own: number, address: string): readonly string[] {
  const length = Math.max(own, ...entries.map(({ replica }) => replica)) + 1;
  return Array.from({ length }, (_, replica) => {
    const ownFirst = [...entries.filter((entry) => entry.replica === replica), ...entries];
    const known = ownFirst.flatMap(({ base }) => [base['replicas']].flat()[replica] ?? []);
    return replica === own ? address : (known[0] ?? '');
  });
}

async function admit(
  cluster: Cluster,
  target: Target,
  replica: number,
  entries: readonly NodeEntry[],
): Promise<Member> {
  const saved = new ClusterDirectory(cluster.directory.path);
  const roster = {
    isMember: (n: number) => n !== replica,
    replicasFor: (own: number, peer: string) => replicasWith(entries, own, peer),
  };
  const { values, warnings } = memberConfig(saved, roster, { replica, host: target.address, zone: target.spec.zone });
  for (const warning of warnings) cluster.messages.warn(`warning: ${target.name}: ${warning}`);
  // Do not inherit the zone, which cluster.yaml supplies. Use the default paths, because the new host may lack paths
  // that an operator chose for the other members.
  const { zone: _zone, ...shared } = values;
  const [prefix, pair] =
    'tlsPeerCert' in values ? ['tlsPeer', pairName(replica, 'peer')] : ['tls', pairName(replica, 'node')];
  const base = {
    ...shared,
    dataDir: posix.join(layout.node.stateDirectory, `node-${replica}`),
    [`${prefix}Cert`]: `${pair}.pem`,
    [`${prefix}Key`]: `${pair}-key.pem`,
  };
  const { file, config } = nodeConfigFile(base, target.address);
  cluster.directory.write(...(await memberCertificate(saved, config)), file);
  return { ...target, replica, base };
}

/**
 * Gives each newly listed host a free replica number, if there is one, and prepares its files. If any new host is
 * unreachable, none is admitted: its name may just be a mistyped name of an existing member.
 */
export async function admitNewcomers(cluster: Cluster): Promise<Cluster> {
  const { status, departed } = cluster;
  if (status === null || cluster.newcomers.some(({ facts }) => facts === null)) return cluster;
  const members = [...cluster.members];
  const newcomers: Target[] = [];
  for (const target of cluster.newcomers.toSorted((a, b) => (a.address < b.address ? -1 : 1))) {
    const entries = [...members, ...departed];
    refuseOccupied(target, entries);
    const taken = [...entries, ...status.replicas].map(({ replica }) => replica);
    const free = Array.from({ length: replicasMax }, (_, replica) => replica).find((each) => !taken.includes(each));
    const isAllFiled = new Set(taken).size === entries.length;
    if (free === undefined || !isAllFiled) newcomers.push(target);
    else members.push(await admit(cluster, target, free, entries));
  }
  return { ...cluster, members: members.toSorted((a, b) => a.replica - b.replica), newcomers };
}

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '@kimberlite/base';
import { checkConfig, explainProblems, type NodeConfig } from '@kimberlite/node';
import { type ArmedFault, type DrillHosts, fail, type HostFault, isNetworkFault } from '@kimberlite/tooling';
import { addressOf } from '../cluster/addresses.ts';
import { DraftDirectory } from '../cluster/draft.ts';
import type { Cluster, Member } from '../cluster/model.ts';
import { readEntries } from '../cluster/node-entries.ts';
import type { Ports } from '../cluster/ports.ts';
import { allEnded } from '../cluster/session.ts';
import { SpecFile } from '../cluster/spec-file.ts';
import { specName } from '../cluster/spec.ts';
import { sshPorts } from '../cluster/ssh-ports.ts';
import { type ClusterLock, layout } from '../hosts/index.ts';
import { HostCustody } from './custody.ts';
import { FaultUnit, networkScripts, processScripts } from './fault-unit.ts';
import { type Listeners, listenersOf, obstacleToRules, rulesFor } from './firewall.ts';
import { troublesOf } from './health.ts';

export interface DrillHostsOptions {
  /** The cluster's directory, which a drill only reads. */
  readonly directory: string;
  readonly env: Cluster['env'];
  /**
   * The name of this command, shown to another operator who finds the hosts locked. With null, the hosts are not
   * locked, and no fault may be injected.
   */
  readonly purpose: string | null;
  /** The faults that the hosts must be ready for. */
  readonly faults: readonly HostFault[];
}

type Listed = Omit<Member, 'facts'>;
type Running = Member & { readonly config: NodeConfig };

const runUp = 'Run `kimberlite cluster up` first.';

/**
 * Whether the directory has a cluster.yaml, which says how to reach the hosts over ssh. A directory made by
 * `kimberlite init` has none.
 */
export const managesHosts = (directory: string): boolean => existsSync(join(directory, specName));

/** Locks the hosts. Rejects unless all of them answer, run this cluster, and can cause the faults. */
export async function openDrillHosts({ directory, env, purpose, faults }: DrillHostsOptions): Promise<DrillHosts> {
  const draft = new DraftDirectory(directory);
  const ports = sshPorts(draft, env);
  let lock: ClusterLock | undefined;
  let custody: HostCustody | undefined;
  const close = async (): Promise<void> => {
    custody?.close();
    await lock?.release();
    await ports.close();
  };
  try {
    const listed = listedMembers(draft, ports);
    const hosts = listed.map(({ host }) => host);
    if (purpose !== null) lock = await ports.lock(hosts, { purpose });
    const down = [...(lock?.unreachable.values() ?? [])].map(({ message }) => message);
    if (down.length > 0) throw fail('HostUnreachable', ['A drill needs every host.', ...down].join('\n'));
    const members = await Promise.all(listed.map((member) => examine(member, ports)));
    const listeners = faults.some(isNetworkFault) ? await checkFirewalls(members) : new Map<number, Listeners>();
    const nodes = members.map(({ replica, name, config }) => ({ replica, host: name, zone: config.zone }));
    const direct = await ports.endpoints(members);
    // Request the status for its side effect: if the nodes answer only through ssh, the next call of `endpoints`
    // returns tunnelled endpoints.
    await ports.status(members);
    const endpoints = await ports.endpoints(members);
    custody = new HostCustody(hosts, direct);
    return {
      nodes,
      endpoints,
      isTunnelled: endpoints.urls.join() !== direct.urls.join(),
      custody,
      troubles: async () => troublesOf(await ports.status(members), nodes),
      arm: (fault, replicas) => {
        assert(lock !== undefined, 'a fault needs the lock');
        return arm(
          fault,
          members.filter(({ replica }) => replicas.includes(replica)),
          lock,
          listeners,
        );
      },
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

function listedMembers(directory: DraftDirectory, ports: Ports): readonly Listed[] {
  const entries = readEntries(directory);
  const members = new SpecFile(directory).spec.hosts.map((spec) => {
    const entry = entries.find(({ address }) => address === addressOf(spec));
    if (entry === undefined)
      throw fail('HostsNotReady', `${specName} lists ${spec.ssh}, which has no node yet.`, runUp);
    return { name: spec.ssh, spec, host: ports.host(spec.ssh), ...entry };
  });
  return members.sort((a, b) => a.replica - b.replica);
}

/**
 * Checks that a host is ready for a drill, and returns its configuration. The ports must come from the host, because
 * the directory may have changes that are not yet applied.
 */
async function examine(member: Listed, ports: Ports): Promise<Running> {
  const { name, host, base, replica } = member;
  const control = ports.control(host);
  const [facts, service] = await Promise.all([control.facts(undefined), control.serviceFacts(layout.node.unit)]);
  if (facts.config === null || ['clusterId', 'replica'].some((key) => facts.config?.[key] !== base[key]))
    throw fail(
      'WrongHost',
      `${name} does not hold replica ${replica} of this cluster.`,
      `Check where \`ssh ${name}\` leads.`,
    );
  // Refuse a host with an unfinished change, because the drill's restart would bring files into force that the node has
  // never run with.
  if (facts.record === null || service.pending !== null)
    throw fail('HostsNotReady', `${name} has a change that is not finished.`, runUp);
  const checked = checkConfig(facts.config);
  if (checked.ok) return { ...member, facts, config: checked.value.config };
  throw fail('ConfigInvalid', `The node on ${name} might not start again:\n${explainProblems(checked.error)}`, runUp);
}

async function checkFirewalls(members: readonly Running[]): Promise<Map<number, Listeners>> {
  const configs = members.map(({ config }) => config);
  const checked = await Promise.all(
    members.map(async ({ host, config, replica }) => {
      const listeners = await listenersOf(host, config, configs);
      return { replica, listeners, obstacle: await obstacleToRules(host, rulesFor('silence', listeners, [replica])) };
    }),
  );
  const obstacles = checked.flatMap(({ obstacle }) => obstacle ?? []);
  if (obstacles.length === 0) return new Map(checked.map(({ replica, listeners }) => [replica, listeners]));
  const fix = 'Partitions and lost-zone need the package nftables. Install it, or choose another scenario.';
  throw fail('HostsNotReady', obstacles.join('\n'), fix);
}

async function arm(
  fault: HostFault,
  struck: readonly Member[],
  lock: ClusterLock,
  listeners: ReadonlyMap<number, Listeners>,
): Promise<ArmedFault> {
  const replicas = struck.map(({ replica }) => replica);
  const units = struck.map(({ host, replica }) => {
    if (!isNetworkFault(fault)) return new FaultUnit(host, lock.guard(host), processScripts(fault));
    const own = listeners.get(replica);
    assert(own !== undefined, 'the firewalls are checked before a network fault');
    return new FaultUnit(host, lock.guard(host), networkScripts(rulesFor(fault, own, replicas)));
  });
  let ending: Promise<number | null> | undefined;
  const end = (): Promise<number | null> =>
    (ending ??= Promise.all(units.map((unit) => unit.end())).then((counts) =>
      counts.reduce((sum, count) => (sum === null || count === null ? null : sum + count), 0),
    ));
  const onAll = async (step: 'armed' | 'strike'): Promise<void> => {
    try {
      lock.assertHeld();
      await allEnded(units.map((unit) => unit[step]()));
    } catch (error) {
      await Promise.allSettled([end()]);
      throw error;
    }
  };
  await onAll('armed');
  return { strike: () => onAll('strike'), end };
}

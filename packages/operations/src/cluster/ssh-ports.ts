import { parseAddress } from '@kimberlite/node';
import { type Endpoints, statusDocument } from '@kimberlite/tooling';
import { requireBasics } from '../checks/basics.ts';
import { ClusterDirectory } from '../directory/cluster-directory.ts';
import { DirectoryLogin } from '../directory/directory-login.ts';
import { lockHosts, Ssh } from '../hosts/index.ts';
import { basePortDefault } from '../init/defaults.ts';
import { pause } from '../operate.ts';
import { DraftDirectory } from './draft.ts';
import { controlOf } from './host-control.ts';
import { knownHostAt } from './known-hosts.ts';
import type { Cluster, Member } from './model.ts';
import { readEntries } from './node-entries.ts';
import type { Ports } from './ports.ts';
import { pinBuild } from './software.ts';

type Gateway = Pick<Member, 'name' | 'base' | 'facts' | 'replica'>;

/** Reaches the nodes' client ports directly, or through ssh where a firewall admits nothing else. */
class NodeAccess {
  private readonly ssh: Ssh;
  private readonly context: { readonly directory: string; readonly env: Cluster['env'] };
  private readonly tunnels = new Map<string, Promise<number>>();
  /** Whether the nodes last answered through ssh instead of directly. That way is tried first. */
  private isTunnelled = false;

  constructor(ssh: Ssh, directory: string, env: Cluster['env']) {
    this.ssh = ssh;
    this.context = { directory, env };
  }

  readonly endpoints = async (members: readonly Member[]): Promise<Endpoints> =>
    (await this.login(members, this.isTunnelled)).endpoints;

  readonly status: Ports['status'] = async (members) => {
    const troubles = new Set<string>();
    for (const isTunnelled of [this.isTunnelled, !this.isTunnelled]) {
      const status = await (await this.login(members, isTunnelled)).status();
      const document = statusDocument(status);
      if (document !== null) {
        this.isTunnelled = isTunnelled;
        return document;
      }
      troubles.add(`${isTunnelled ? 'through ssh' : 'directly'}: ${status.unanswered[0]?.trouble}`);
    }
    return [...troubles].join('; ');
  };

  /** Reads the directory each time, because a run may change its members. */
  private async login(members: readonly Member[], isTunnelled: boolean): Promise<DirectoryLogin> {
    const reached = isTunnelled ? this.gatewaysOf(members) : [];
    const endpoints = (await Promise.all(reached.map((member) => this.tunnelTo(member)))).join(',');
    const directory = new ClusterDirectory(this.context.directory);
    return DirectoryLogin.open(this.context, directory, endpoints === '' ? {} : { endpoints }, 'admin');
  }

  /**
   * The hosts through which to reach the cluster. Former hosts are included if no listed one has data, as when all are
   * replaced at once.
   */
  private gatewaysOf(members: readonly Member[]): readonly Gateway[] {
    const reached = members.filter(({ facts }) => facts !== null);
    if (reached.some(({ facts }) => facts?.hasData)) return reached;
    const saved = new DraftDirectory(this.context.directory);
    const former = readEntries(saved).filter(({ replica }) => !members.some((member) => member.replica === replica));
    return [
      ...reached,
      ...former.map((entry) => ({ name: knownHostAt(saved, entry.address).ssh, facts: null, ...entry })),
    ];
  }

  private async tunnelTo({ name, base, facts, replica }: Gateway): Promise<string> {
    const client = parseAddress(String((facts?.config ?? base)['client']));
    const { host, port } = client.ok ? client.value : { host: '127.0.0.1', port: basePortDefault + replica };
    const key = `${name} ${host} ${port}`;
    const listening = host === '0.0.0.0' || host === '::' ? '127.0.0.1' : host;
    if (!this.tunnels.has(key)) this.tunnels.set(key, this.ssh.host(name).tunnel(listening, port));
    return `ws://127.0.0.1:${await this.tunnels.get(key)}`;
  }
}

export function sshPorts(directory: DraftDirectory, env: Cluster['env']): Ports {
  const ssh = new Ssh({ env });
  const { endpoints, status } = new NodeAccess(ssh, directory.path, env);
  return {
    host: (destination) => ssh.host(destination),
    hostName: (destination) => ssh.host(destination).hostname(),
    lock: (hosts, options) => requireBasics(hosts).then(() => lockHosts(hosts, options)),
    control: controlOf,
    build: pinBuild,
    endpoints,
    status,
    nowMs: Date.now,
    pause,
    close: () => ssh.close(),
  };
}

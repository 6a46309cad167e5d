import { replicasMax } from '@kimberlite/base';
import type { ReplicaStatus } from '@kimberlite/client';
import { advertisedUrls, formatAddress } from '@kimberlite/node';
import { fail, UsageFailure } from '@kimberlite/tooling';
import { type ClusterDirectory, configName } from '../directory/cluster-directory.ts';
import type { DirectoryLogin } from '../directory/directory-login.ts';

/** Asks a running node for its `replicas` setting, the list of peer addresses. Empty if the node does not report it. */
async function replicasOf(login: DirectoryLogin, row: ReplicaStatus): Promise<readonly string[]> {
  const asked = row.reachable && row.adminUrl !== null ? await login.ask(row.adminUrl, 'diagnostics') : {};
  const listed =
    'value' in asked ? (asked.value as { config?: { replicas?: unknown } } | null)?.config?.replicas : null;
  return Array.isArray(listed) ? listed.map(String) : [];
}

/** The cluster's replicas and their addresses, from the directory and from the nodes that answer. */
export class Roster {
  /** Null if no node answered. */
  readonly rows: readonly ReplicaStatus[] | null;
  private readonly directory: ClusterDirectory;
  /** The `replicas` of members without a configuration in the directory, by replica. */
  private readonly asked: ReadonlyMap<number, readonly string[]>;

  static async take(directory: ClusterDirectory, login: DirectoryLogin): Promise<Roster> {
    const { cluster, replicas } = await login.status();
    const unfiled = replicas.filter(({ replica }) => directory.configOf(replica) === undefined);
    const asked = await Promise.all(unfiled.map(async (row) => [row.replica, await replicasOf(login, row)] as const));
    return new Roster(directory, cluster === null ? null : replicas, new Map(asked));
  }

  private constructor(directory: ClusterDirectory, rows: Roster['rows'], asked: Roster['asked']) {
    this.directory = directory;
    this.rows = rows;
    this.asked = asked;
  }

  /**
   * Whether the replica is a member. If the cluster has not answered, every replica that a configuration lists counts
   * as one.
   */
  isMember(replica: number): boolean {
    return this.rows?.some((row) => row.replica === replica) ?? this.lists().some((list) => replica < list.length);
  }

  /**
   * The replica number for a new node. It must have no configuration in the directory, because that may belong to a
   * node that has not been added yet.
   */
  nextFree(): number {
    const free = Array.from({ length: replicasMax }, (_, replica) => replica).filter(
      (replica) => !this.isMember(replica),
    );
    const unused = free.find((replica) => this.directory.configOf(replica) === undefined);
    if (unused !== undefined) return unused;
    const names = free.map(configName).join(', ');
    throw fail(
      'NoFreeReplica',
      `All ${replicasMax} replica numbers are taken.`,
      free.length === 0
        ? "Remove a member first, or pass a removed member's number as --replica."
        : `These are not of current members: ${names}. To overwrite one, pass its number as --replica.`,
    );
  }

  /** The `replicas` of a node with this peer address. */
  replicasFor(own: number, address: string): readonly string[] {
    // An existing member's list must leave out nodes that are prepared but not yet added. Until the first membership
    // change, the list must be as long as when the cluster was created.
    const members = this.rows?.map(({ replica }) => replica + 1) ?? [];
    const lengths = this.lists()
      .map(({ length }) => length)
      .filter((length) => length > own);
    const listed = this.isMember(own) ? this.listOf(own)?.length || Math.min(...lengths, replicasMax) : 0;
    const length = Math.max(own + 1, ...members, this.rows === null ? listed : 0);
    return Array.from({ length }, (_, replica) => (replica === own ? address : this.addressOf(replica, own)));
  }

  /** The client endpoints of the other members. */
  endpointsBeside(own: number): readonly string[] {
    const filed = this.directory.configs.map((config) => ({
      replica: config.replica,
      ...advertisedUrls(config, config),
    }));
    return (this.rows ?? filed).flatMap(({ replica, endpoint }) =>
      replica === own || endpoint === null ? [] : endpoint,
    );
  }

  /** A replica's address, preferably from its own configuration. The other nodes' files do not change when it moves. */
  private addressOf(replica: number, wantedFor: number): string {
    const address = [this.listOf(replica) ?? [], ...this.lists().toReversed()].find((list) => replica < list.length)?.[
      replica
    ];
    if (address !== undefined) return address;
    if (!this.isMember(replica))
      throw new UsageFailure(`--replica ${wantedFor} would skip the unused number ${replica}. Use that first.`);
    throw fail(
      'ConnectFailed',
      `The peer address of replica ${replica} is unknown.`,
      `Start it, or put its ${configName(replica)} in ${this.directory.path}.`,
    );
  }

  private listOf(replica: number): readonly string[] | undefined {
    return this.directory.configOf(replica)?.replicas.map(formatAddress) ?? this.asked.get(replica);
  }

  private lists(): readonly (readonly string[])[] {
    return [...this.directory.configs.map(({ replicas }) => replicas.map(formatAddress)), ...this.asked.values()];
  }
}

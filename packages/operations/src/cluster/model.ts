import type { Endpoints, StatusDocument } from '@kimberlite/tooling';
import type { Host } from '../hosts/host.ts';
import type { ConfigValues } from '../init/node-config.ts';
import type { Messages } from '../messages.ts';
import type { DraftDirectory } from './draft.ts';
import type { ClusterSpec, HostSpec } from './spec.ts';

/** What the operator asks of one run, beyond the file. */
export interface Requests {
  readonly dryRun?: boolean;
  /** Issues new node certificates although they are not due. */
  readonly renewCertificates?: boolean;
  /** Takes the bucket's credentials, region and endpoint from the environment again. */
  readonly renewBackupCredentials?: boolean;
  /** The absolute path of a file whose URL becomes the webhook's. */
  readonly webhookFile?: string | undefined;
  /** Lets the new protocol version come into force, after which the upgrade cannot be rolled back. */
  readonly confirmUpgrade?: boolean;
  /** Applies this directory although another copy of it has changed the hosts. */
  readonly overwrite?: boolean;
  /** The host whose data is set aside, so that its node copies the state from the other nodes. */
  readonly rebuild?: string | undefined;
}

/** Which version of the cluster's directory a host last received. */
export interface HostRecord {
  readonly clusterId: string;
  readonly revision: string;
  /** The user and the time of that run, for messages. */
  readonly by: string;
  /** False only while the cluster is being created and no node can have started. */
  readonly isFounded: boolean;
}

/** What a host has, whatever it should have. */
export interface HostFacts {
  /** Null on a host that `up` has never changed. */
  readonly record: HostRecord | null;
  /** The keys of its node.yaml. */
  readonly config: ConfigValues | null;
  /** Whether the node's data directory, or for an unknown node any in the usual place, holds files. */
  readonly hasData: boolean;
  /** The path of Node.js. */
  readonly nodePath: string;
}

/** A host that cluster.yaml lists. */
export interface Target {
  /** Its destination for `ssh`, which also names it in messages. */
  readonly name: string;
  readonly address: string;
  readonly spec: HostSpec;
  readonly host: Host;
  /** Null if it is unreachable. `problem` then says why. */
  readonly facts: HostFacts | null;
  readonly problem?: string;
}

/** A node-N.yaml of the directory. It holds a node's identity and addresses, and cluster.yaml adds the settings. */
export interface NodeEntry {
  readonly replica: number;
  readonly address: string;
  readonly base: ConfigValues;
}

/** A listed host whose address has a node-N.yaml. */
export interface Member extends Target, NodeEntry {}

export interface Cluster {
  readonly clusterId: string;
  readonly spec: ClusterSpec;
  readonly directory: DraftDirectory;
  readonly requests: Requests;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly messages: Messages;
  readonly nowMs: number;
  /** What the nodes are to run. */
  readonly build: { readonly id: string; readonly version: string };
  /** True until every original member has its data directory. No node has started before that. */
  readonly isNew: boolean;
  /** Ordered by replica. */
  readonly members: readonly Member[];
  /** Listed hosts without a node-N.yaml. */
  readonly newcomers: readonly Target[];
  /** Nodes of the directory whose hosts are no longer listed. */
  readonly departed: readonly NodeEntry[];
  /** Null if no node answers. */
  readonly status: StatusDocument | null;
}

/** What a service must do to use a changed file. */
export type Effect = 'none' | 'reload' | 'restart';

export interface DesiredFile {
  /** Absolute. Missing parents are created, and anyone may list them. */
  readonly path: string;
  /** Null removes the file. */
  readonly content: string | null;
  /** The owner is root. Any other group is created if it is missing, with a system user of its name. */
  readonly group: string;
  readonly mode: number;
  /** The systemd unit that reads the file. */
  readonly unit: string;
  readonly effect: Effect;
}

export interface DesiredService {
  readonly unit: string;
  /** False stops and disables it. */
  readonly isRunning: boolean;
}

export interface ServiceFacts {
  readonly isActive: boolean;
  readonly isEnabled: boolean;
  /** Set if an earlier run has written files, but has not seen them in force. */
  readonly pending: Effect | null;
}

/** How one service of a host differs from what it should be. */
export interface ServiceState extends DesiredService, ServiceFacts {
  readonly files: readonly DesiredFile[];
  /** Those of `files` that the host lacks. */
  readonly changed: readonly DesiredFile[];
}

/** A reachable member. */
export interface MemberState extends Member {
  readonly facts: HostFacts;
  /** The keys that its node.yaml should have. */
  readonly config: ConfigValues;
  readonly node: ServiceState;
  readonly services: readonly ServiceState[];
}

/** Everything from which a plan is computed. */
export interface Observation extends Cluster {
  readonly reached: readonly MemberState[];
}

/** Steps run in this order. */
export const stages = ['software', 'create', 'reload', 'start', 'members', 'restart', 'services', 'finish'] as const;

export interface Step {
  readonly stage: (typeof stages)[number];
  /** A line of the plan, such as "db-1: restart the node". It must hold no secret. */
  readonly title: string;
  /** Whether the step may run concurrently with adjacent steps of its stage that also set this flag. */
  readonly isParallel?: boolean;
  /** Drops the rest of the plan after this step, to read the directory, observe and plan again. */
  readonly replans?: boolean;
  readonly apply: (run: Run) => Promise<void>;
}

/** Something that this run cannot do, with the remedy. The run does the rest, and then fails. */
export interface Remainder {
  readonly remains: string;
}

/** What a step can use. */
export interface Run {
  readonly messages: Messages;
  /** With an admin's token, and through ssh if the nodes cannot be reached directly. */
  endpoints(): Promise<Endpoints>;
  /** Null if no node answers. */
  status(): Promise<StatusDocument | null>;
  /** Reads the directory and observes the hosts again. */
  observe(): Promise<Observation>;
  /** Checks and writes the files of a node that is not running. */
  installNode(member: MemberState): Promise<void>;
  /** Enables and starts a node that has its files and its data directory, and waits until it has caught up. */
  startNode(member: MemberState): Promise<void>;
  /**
   * Installs the changed files and restarts the node, once writes can go on without it. If it fails, it gets its former
   * files.
   */
  restartNode(member: MemberState): Promise<void>;
  reloadNode(member: MemberState, files: readonly DesiredFile[]): Promise<void>;
  changeService(member: MemberState, service: ServiceState): Promise<void>;
  /** Creates a member's data directory. This is allowed only for a new cluster. */
  createData(member: MemberState): Promise<void>;
  /** Records that the cluster exists, which forbids `createData` for good. No node may start before this call. */
  markFounded(): Promise<void>;
}

type Awaitable<T> = T | Promise<T>;

/**
 * One subject's part of a cluster. The methods are called in this order, several times in a run, and change no host.
 */
export interface Feature {
  /** Adds missing or expiring files to `cluster.directory`. Throws to refuse the run. */
  prepare?(cluster: Cluster): Awaitable<void>;
  /** Keys for node.yaml. A relative path that names a file of the directory brings that file along. */
  settings?(cluster: Cluster, member: Member, earlier: ConfigValues): ConfigValues;
  /** The contents must be equal in each run, unless something has changed. */
  files?(cluster: Cluster, member: Member): Awaitable<readonly DesiredFile[]>;
  /** Services other than the node. */
  services?(cluster: Cluster, member: Member): readonly DesiredService[];
  /** Steps that are still needed, beyond files and services. It may read from the hosts. */
  plan?(observation: Observation): Awaitable<readonly (Step | Remainder)[]>;
  /** Called once, before a plan that has steps is shown. Throws to refuse the run. */
  check?(observation: Observation): Promise<void>;
}

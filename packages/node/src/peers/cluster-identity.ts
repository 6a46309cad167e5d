import { checkpointIntervalOpsDefault, ownVersions, pipelineMax } from '@kimberlite/base';
import type { Host, Logger } from '@kimberlite/host';
import type { PeerHello } from '@kimberlite/wire';
import type { WipedPeerCheck } from './wiped-peer-check.ts';
import type { NodeConfig } from '../config/config.ts';
import type { NodeUrls } from '../network/node-addresses.ts';

/** The parent id of the root op, and of the op that a restored cluster starts from. */
const noParent = '0'.repeat(32);

export interface ClusterIdentityOptions {
  readonly config: NodeConfig;
  readonly host: Host<unknown>;
  readonly machine: PeerHello['machine'];
  readonly wipedPeerCheck: WipedPeerCheck;
  readonly logger: Logger;
  /** Stops the node. */
  readonly fail: (error: Error) => void;
}

/** Tracks which cluster this node belongs to, checks the configuration against that, and presents it to peers. */
export class ClusterIdentity {
  private readonly config: NodeConfig;
  private readonly host: Host<unknown>;
  private readonly machine: PeerHello['machine'];
  private readonly wipedPeerCheck: WipedPeerCheck;
  private readonly logger: Logger;
  private readonly fail: (error: Error) => void;

  constructor({ config, host, machine, wipedPeerCheck, logger, fail }: ClusterIdentityOptions) {
    this.config = config;
    this.host = host;
    this.machine = machine;
    this.wipedPeerCheck = wipedPeerCheck;
    this.logger = logger;
    this.fail = fail;
  }

  /** Compares the configuration with the data directory. Call once the log is open. */
  checkConfig(): void {
    this.checkInterval();
    this.checkFounding();
  }

  /**
   * Records the id of the cluster's first op once it is applied. Call it after the replica has handled events, and not
   * from an op's effects: the first ops may have none, and an archiver needs the id at once.
   */
  noteFirstOp(): void {
    this.wipedPeerCheck.noteFirstOp(() => this.firstOp());
  }

  /** The data directory's value, or the configured one until the directory has been read. */
  checkpointInterval(): number {
    const formatted = this.host.inspect()?.checkpointing.interval;
    return formatted ?? this.config.checkpointInterval ?? checkpointIntervalOpsDefault;
  }

  private checkInterval(): void {
    const { checkpointInterval } = this.config;
    if (checkpointInterval === null || checkpointInterval === this.checkpointInterval()) return;
    const formatted = this.checkpointInterval();
    const fix = `remove the key or set it to ${formatted}; all nodes must use the same value`;
    this.fail(
      new Error(
        `checkpointInterval is ${checkpointInterval}, but the directory was formatted with ${formatted}; ${fix}`,
      ),
    );
  }

  /**
   * Checks that `replicas` still has as many entries as when the cluster was created, unless the membership has changed
   * since. Only `kimberlite member` may change it: if editing the list could, new and empty nodes could outvote those
   * with data.
   */
  private checkFounding(): void {
    const { length } = this.config.replicas;
    const { founded } = this.wipedPeerCheck;
    this.noteBeginning();
    if (founded === 1 && length === 1) this.wipedPeerCheck.found();
    if (founded === length || this.host.group().epoch > 0) return;
    const found = `\`replicas\` lists ${length}, but the cluster was created with ${founded}`;
    const fix = 'list only the original replicas, and change membership with `kimberlite member`';
    // Stop only if the cluster was created as a single node, which would keep serving beside the cluster that the new
    // nodes form. A member of a larger group may yet learn of a later membership from its peers.
    if (founded === 1) return this.fail(new Error(`${found}; ${fix}`));
    this.logger.write('error', `${found}, and that membership still applies; ${fix}`, {});
  }

  /**
   * Stops a new node whose first peer lists other replicas. If two of five nodes list three replicas and the rest list
   * five, each side is a majority and would create its own cluster. A node that has connected to a matching peer keeps
   * running.
   */
  refuseToFound(message: string): void {
    const replica = this.host.inspect();
    if (replica === undefined || replica.durable.replaced || replica.group.epoch > 0) return;
    if (this.wipedPeerCheck.hasConnected() || replica.log.get(replica.head)?.header?.parent !== noParent) return;
    const fix = 'this node has no data yet, so if its list is wrong, correct it and format a new data directory';
    this.fail(new Error(`${message}; ${fix}`));
  }

  /**
   * Records whether the cluster began empty or from a restored checkpoint, for peers to compare. Only the first start
   * can tell, because later checkpoints replace the initial one.
   */
  private noteBeginning(): void {
    const durable = this.host.inspect()?.durable;
    if (durable === undefined || durable.view > 0 || durable.replaced) return;
    const { stable } = durable;
    this.wipedPeerCheck.begin(stable === null ? 'nothing' : `op ${stable.op} (${stable.checksum.slice(0, 16)})`);
  }

  /** The id of the cluster's first op; null before it is applied and after it is trimmed. */
  private firstOp(): string | null {
    const replica = this.host.inspect();
    if (replica === undefined || replica.applied <= replica.logLow) return null;
    const { log, logLow } = replica;
    return log.get(logLow)?.header?.parent === noParent ? (log.get(logLow + 1)?.id ?? null) : null;
  }

  /**
   * Records replaced incarnations, so that the handshake refuses them with a reason, even before the log is replayed.
   * An incarnation superseded by an epoch change may still connect, so that it learns of its removal.
   */
  noteFences(): void {
    const living = this.host.inspect()?.members.livingKnown ?? [];
    const { incarnations } = this.host.group();
    for (const [replica, incarnation] of living.entries()) {
      if (replica === this.config.replica || incarnation <= (incarnations[replica] ?? 0)) continue;
      this.wipedPeerCheck.record(replica, { incarnation, view: 0 });
    }
  }

  /** Null until the directory has been read. */
  hello(addresses: NodeUrls & Pick<PeerHello, 'peerAddress'>): PeerHello | null {
    const { clusterId, replica } = this.config;
    const own = this.host.inspect();
    if (own === undefined) return null;
    const { epoch, voters } = this.host.group();
    return {
      cluster: clusterId,
      replica,
      incarnation: own.members.incarnation,
      view: own.durable.view,
      epoch,
      voters,
      protocolVersion: ownVersions.newest,
      protocolVersionOldest: ownVersions.oldest,
      // 0 until the log has been read.
      versionInForce: this.host.status()?.versionInForce ?? 0,
      pipelineMax,
      // The log has no fixed number of slots; the checkpoint interval bounds it.
      slots: 0,
      checkpointInterval: this.checkpointInterval(),
      ...this.wipedPeerCheck.origin(),
      ...(this.machine && { machine: this.machine }),
      ...addresses,
    };
  }
}

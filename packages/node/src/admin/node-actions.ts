import { type Host, type Logger, type MembersChanged, type Replaced } from '@kimberlite/host';
import { expire } from '@kimberlite/node-base/expire';
import { encodeMembership, type MemberChange, type Membership, quorumsOfGroup } from '@kimberlite/vsr';
import { parseAddress } from '../config/address.ts';
import type { AdminActions, ChangeAnswer, ReplaceAnswer, TransferAnswer } from './admin-actions.ts';

/** How long a replacement may take to be committed. */
const replaceMaxMs = 10_000;

const hexOf = (membership: Membership): string => Buffer.from(encodeMembership(membership)).toString('hex');

/** Runs operator actions on this node's replica. */
export class NodeActions implements AdminActions {
  private readonly host: Host<unknown>;
  private readonly logger: Logger;
  private readonly checkpointInterval: () => number;

  constructor(host: Host<unknown>, logger: Logger, checkpointInterval: () => number) {
    this.host = host;
    this.logger = logger;
    this.checkpointInterval = checkpointInterval;
  }

  transfer(): TransferAnswer {
    return this.host.transfer();
  }

  async replace(replica: number): Promise<ReplaceAnswer> {
    this.logger.write('warn', `fencing off replica ${replica}, which an operator reported as lost`, {});
    const asked = new Promise<Replaced>((resolve) => this.host.replaceMember(replica, resolve));
    const result = await Promise.race([asked, expire(replaceMaxMs)]);
    if (result === 'late')
      return {
        ok: false,
        reason: 'no quorum committed the replacement in time, and it may still take effect; check `kimberlite status`',
      };
    if (!result.ok) return result;
    const { incarnation, view, membership } = result;
    const checkpointInterval = this.checkpointInterval();
    return { ok: true, incarnation, view, checkpointInterval, membership: membership && hexOf(membership) };
  }

  async change(change: MemberChange, dryRun: boolean): Promise<ChangeAnswer> {
    if (change.type === 'add' && !parseAddress(change.address).ok) {
      return { ok: false, reason: `"${change.address}" is not a valid peer address; use "host:port"`, again: false };
    }
    if (!dryRun) this.logger.write('info', 'membership change requested', { ...change });
    const asked = new Promise<MembersChanged>((resolve) => this.host.changeMembers(change, dryRun, resolve));
    const result = await Promise.race([asked, expire(replaceMaxMs)]);
    if (result === 'late')
      return {
        ok: false,
        reason: 'no quorum committed the change in time, and it may still take effect; check `kimberlite status`',
      };
    if (!result.ok) return result;
    const { group } = result.membership;
    const { replication, viewChange } = quorumsOfGroup(group);
    return {
      ok: true,
      dryRun,
      epoch: group.epoch,
      voters: group.voters,
      standbys: group.standbys,
      canLose: group.voters.length - Math.max(replication, viewChange),
      checkpointInterval: this.checkpointInterval(),
      membership: hexOf(result.membership),
    };
  }
}

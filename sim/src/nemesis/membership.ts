import { replicasMax } from '@kimberlite/base';
import { type Group, type MemberChange, membersOf, type Replica } from '@kimberlite/vsr';
import type { MembersChanged } from '@kimberlite/host';
import type { Cluster } from '../environment/cluster.ts';
import { formatJoining } from '../environment/format-machines.ts';
import type { ActionOf } from './action.ts';
import type { DamageBudget } from './damage-budget.ts';
import type { ActionEffect, FaultWorld } from './world.ts';

// Membership changes (Viewstamped Replication Revisited, section 7). A simulated operator calls the primary's host,
// reads the answer and the current group, and chooses the next step.

/** The delay between attempts, and the wait for an answer before retrying, possibly at another primary. */
const retryUs = 200_000;
const answerTimeoutUs = 2_000_000;
/** The operator gives up after this long, because the primary's safety checks may refuse the change permanently. */
const timeoutUs = 6_000_000;
/** After this many refusals to remove the primary itself, the operator asks it to hand over. */
const refusalsBeforeTransfer = 2;

const isUnderWay = <S>({ members }: Replica<S>): boolean =>
  members.changing !== null || members.boundaries.size > 0 || members.next !== null;

const addressOf = (replica: number): string => `machine-${replica}:7400`;

/** Whether the number is free: it is the next unused one, or its replica was removed and has exited. */
export const mayJoin = ({ machines, gone, lost }: Cluster, replica: number): boolean =>
  replica < replicasMax && (replica === machines.length || (gone.has(replica) && !lost.has(replica)));

export function changeMembers(world: FaultWorld, { joins, leaves }: ActionOf<'change-members'>): ActionEffect {
  const { cluster, budget, struck } = world;
  if (cluster.changing || (joins === null && leaves === null) || joins === leaves) return 'nothing';
  if (joins !== null && !mayJoin(cluster, joins) && !membersOf(cluster.group).includes(joins)) return 'nothing';
  new Operator(cluster, budget, { joins, leaves }, () => struck('change-members')).begin();
  return 'waiting';
}

interface Wanted {
  readonly joins: number | null;
  readonly leaves: number | null;
}

class Operator {
  private readonly cluster: Cluster;
  private readonly budget: DamageBudget;
  private readonly wanted: Wanted;
  private readonly whenChanged: () => void;
  private readonly untilUs: number;
  private attempt = 0;
  private refusals = 0;

  constructor(cluster: Cluster, budget: DamageBudget, wanted: Wanted, whenChanged: () => void) {
    this.cluster = cluster;
    this.budget = budget;
    this.wanted = wanted;
    this.whenChanged = whenChanged;
    this.untilUs = cluster.scheduler.nowUs + timeoutUs;
  }

  begin(): void {
    this.cluster.changing = true;
    this.advance();
  }

  /** The next step towards the wanted group, or null if it has been reached. */
  private next(group: Group): MemberChange | null {
    const { joins, leaves } = this.wanted;
    const { voters } = group;
    const members = membersOf(group);
    if (joins !== null && !members.includes(joins)) return { type: 'add', replica: joins, address: addressOf(joins) };
    if (joins !== null && !voters.includes(joins)) {
      if (leaves !== null && voters.includes(leaves)) return { type: 'replace', replica: leaves, by: joins };
      return { type: 'promote', replica: joins };
    }
    if (leaves !== null && members.includes(leaves)) return { type: 'remove', replica: leaves };
    return null;
  }

  /**
   * Whether the voters after this change keep a quorum without the weak replicas, whose disks may be damaged. It is
   * checked again here because the group may have changed since the change was drawn.
   */
  private isTolerable(change: MemberChange, { voters }: Group): boolean {
    switch (change.type) {
      case 'add':
        return true;
      case 'promote':
        return this.budget.toleratesWeakVoters({ voters: [...voters, change.replica] });
      case 'remove':
        return (
          voters.length > 1 &&
          this.budget.toleratesWeakVoters({ voters: voters.filter((other) => other !== change.replica) })
        );
      case 'replace':
        return this.budget.toleratesWeakVoters({
          voters: voters.map((other) => (other === change.replica ? change.by : other)),
        });
    }
  }

  private advance(): void {
    const { cluster } = this;
    if (cluster.failure !== null) return;
    const { primary } = cluster;
    this.attempt += 1;
    const { attempt } = this;
    const machine = primary === null ? undefined : cluster.machines[primary.self];
    const host = machine?.host ?? null;
    if (primary === null || machine?.power !== 'on' || host === null) return this.advanceLater(attempt, retryUs);
    // An added replica needs a machine even if the answer to the `add` was lost.
    const without = primary.group.standbys.find((replica) => this.hasNoMachine(primary.group, replica));
    if (without !== undefined && primary.boundary !== null) {
      return this.provideMachine(without, {
        ok: true,
        membership: { group: primary.group, boundary: primary.boundary },
      });
    }
    const change = this.next(primary.group);
    // A change in progress may be this operator's own and may add a replica that needs a machine, so do not time out.
    const isLate = cluster.scheduler.nowUs >= this.untilUs && !isUnderWay(primary);
    if (change === null || isLate || !this.isTolerable(change, primary.group)) return this.end();
    if (this.refusals >= refusalsBeforeTransfer && this.wanted.leaves === primary.self) {
      this.refusals = 0;
      machine.input(() => void host.transfer());
      return this.advanceLater(attempt, retryUs);
    }
    machine.input(() =>
      host.changeMembers(change, false, (result) => {
        if (attempt === this.attempt) this.onAnswer(change, result);
      }),
    );
    this.advanceLater(attempt, answerTimeoutUs);
  }

  private onAnswer(change: MemberChange, result: MembersChanged): void {
    const { cluster } = this;
    this.attempt += 1;
    if (!result.ok) {
      this.refusals += 1;
      cluster.note('operator', `${JSON.stringify(change)} is refused: ${result.reason}`);
      return this.advanceLater(this.attempt, retryUs);
    }
    const { epoch, voters, standbys } = result.membership.group;
    cluster.note('operator', `epoch ${epoch}: voters ${voters.join(' ')}, standbys ${standbys.join(' ')}`);
    this.whenChanged();
    if (change.type === 'add') return this.provideMachine(change.replica, result);
    this.advanceLater(this.attempt, retryUs);
  }

  private hasNoMachine({ incarnations }: Group, replica: number): boolean {
    return (this.cluster.incarnations[replica] ?? 0) < (incarnations[replica] ?? 0);
  }

  /** Formats and boots an empty machine for the new replica, replacing any earlier machine with that number. */
  private provideMachine(replica: number, { membership }: Extract<MembersChanged, { readonly ok: true }>): void {
    const { cluster } = this;
    cluster.note('operator', `a machine for replica ${replica}, epoch ${membership.group.epoch}`);
    formatJoining(cluster, replica, membership, () => cluster.boot(replica));
    this.advanceLater(this.attempt, retryUs);
  }

  private end(): void {
    this.cluster.changing = false;
  }

  /** Retries after a delay, unless a newer attempt or an answer has come first. */
  private advanceLater(attempt: number, us: number): void {
    this.cluster.scheduler.after(us, () => {
      if (attempt === this.attempt) this.advance();
    });
  }
}

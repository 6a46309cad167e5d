import { formatView } from '@kimberlite/base';
import { membersOf } from '@kimberlite/vsr';
import type { Cluster } from '../environment/cluster.ts';
import { formatReplacement } from '../environment/format-machines.ts';
import type { ActionEffect, FaultWorld } from './world.ts';

// Loses a machine with its disk, and simulates the operator who replaces the replica. The operator continues after the
// faults end, because the replica is down until the replacement is done.

/** The delay between attempts, and the wait for an answer before retrying, possibly at another primary. */
const retryUs = 300_000;
const answerTimeoutUs = 2_000_000;

export function loseMachine({ cluster, budget }: FaultWorld, replica: number): ActionEffect {
  const machine = cluster.machines[replica];
  if (machine === undefined || cluster.lost.size > 0 || cluster.gone.has(replica)) return 'nothing';
  const { group } = cluster;
  if (!membersOf(group).includes(replica) || (group.voters.includes(replica) && group.voters.length < 3))
    return 'nothing';
  // Lose only a machine that the damage budget allows. Losing another might destroy the last copy of an op.
  if (!budget.exceeded && !budget.mayLoseMachine(replica)) return 'nothing';
  machine.storage.nextCrashKeeps = 'nothing';
  cluster.crash(replica);
  machine.disk.wipe();
  cluster.lost.add(replica);
  cluster.flips.wiped(replica);
  new Operator(cluster, replica).ask();
  return 'struck';
}

class Operator {
  private readonly cluster: Cluster;
  private readonly replica: number;
  /**
   * Counts the replacement requests. Only the answer to the latest is used, because a later request may have superseded
   * the incarnation that an earlier one was given.
   */
  private attempt = 0;

  constructor(cluster: Cluster, replica: number) {
    this.cluster = cluster;
    this.replica = replica;
  }

  ask(): void {
    const { cluster, replica } = this;
    const { primary } = cluster;
    if (!cluster.lost.has(replica) || cluster.failure !== null) return;
    // The replica has been removed in the meantime, so it needs no replacement.
    if (primary !== null && !membersOf(primary.group).includes(replica)) {
      cluster.lost.delete(replica);
      cluster.gone.add(replica);
      return;
    }
    const machine = primary === null ? undefined : cluster.machines[primary.self];
    const host = machine?.host;
    this.attempt += 1;
    const { attempt } = this;
    if (machine?.power !== 'on' || host === null || host === undefined) return this.askLater(attempt, retryUs);
    machine.input(() =>
      host.replaceMember(replica, (result) => {
        if (attempt !== this.attempt) return;
        if (!result.ok) return this.askLater(attempt, retryUs);
        this.attempt += 1;
        cluster.note('operator', `replica ${replica}: incarnation ${result.incarnation}, ${formatView(result.view)}`);
        formatReplacement(cluster, replica, result, () => cluster.boot(replica));
      }),
    );
    this.askLater(attempt, answerTimeoutUs);
  }

  /** Retries after a delay, unless a newer attempt or an answer has come first. */
  private askLater(attempt: number, us: number): void {
    this.cluster.scheduler.after(us, () => {
      if (attempt === this.attempt) this.ask();
    });
  }
}

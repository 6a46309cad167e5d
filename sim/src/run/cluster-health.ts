import type { KernelState } from '@kimberlite/kernel';
import { membersOf, type Replica } from '@kimberlite/vsr';
import type { Cluster } from '../environment/cluster.ts';
import type { RunPlan } from '../plan.ts';

/** The longest that a primary relies on a replica's last version report, plus the time to act on it. */
const versionReportLifetimeUs = 3_000_000;

/** Which replicas must work once the faults have stopped, and whether they have converged. Create it when they stop. */
export class ClusterHealth {
  /** Replicas that are currently not expected to work. */
  readonly broken: Set<number>;
  private readonly cluster: Cluster;
  private readonly plan: RunPlan;
  private readonly brokenSinceUs: number;

  constructor(cluster: Cluster, plan: RunPlan) {
    this.cluster = cluster;
    this.plan = plan;
    this.broken = new Set(plan.broken.map(({ replica }) => replica));
    this.brokenSinceUs = cluster.scheduler.nowUs;
  }

  /** The running members that are not broken. */
  get healthy(): readonly Replica<KernelState>[] {
    const members = membersOf(this.cluster.group);
    return this.cluster.states.filter(({ self }) => !this.broken.has(self) && members.includes(self));
  }

  /** How many members must be healthy. Null during a membership change, or while a removed replica still runs. */
  private get expectedCount(): number | null {
    const { cluster, broken } = this;
    const members = membersOf(cluster.group);
    if (cluster.changing) return null;
    if (cluster.states.some(({ self }) => !members.includes(self) && !broken.has(self))) return null;
    return members.filter((replica) => !broken.has(replica)).length;
  }

  converged(): boolean {
    const { healthy } = this;
    const [first] = healthy;
    if (first === undefined || healthy.length !== this.expectedCount) return false;
    // The cluster has not converged while a lost machine awaits replacement. Replacing it commits another op, even if
    // the replacement stays broken.
    if (this.cluster.lost.size > 0) return false;
    if (this.isDeafReplicaAhead(first.view) || this.willUpgrade) return false;
    const isAgreed = healthy.every(
      (state) =>
        state.status === 'normal' &&
        state.divergence.quarantine === null &&
        !this.cluster.flips.isThere(state.self) &&
        state.view === first.view &&
        state.head === first.head &&
        state.commit === state.head &&
        state.applied === state.commit &&
        state.machine.stateHash(state.state) === first.machine.stateHash(first.state),
    );
    // Also require that the primary has no op of its own queued, which a new primary may be about to propose.
    return isAgreed && (this.cluster.primary?.members.queue.length ?? 0) === 0;
  }

  /**
   * Whether a replica that can send but not receive is in a later view, as a fresh replacement may be. Its peers will
   * then still follow it to that view.
   */
  private isDeafReplicaAhead(view: number): boolean {
    return this.cluster.states.some((state) => this.isDeaf(state.self) && state.view > view);
  }

  private isDeaf(replica: number): boolean {
    return this.broken.has(replica) && this.plan.broken.some((each) => each.replica === replica && each.how === 'deaf');
  }

  /**
   * Whether every member has reported a newer protocol version, so that an upgrade op is coming. A replica that can no
   * longer receive may have reported just before it broke. That report expires, because the replica answers no
   * heartbeat.
   */
  private get willUpgrade(): boolean {
    const { group, states, scheduler } = this.cluster;
    const isReportFresh = scheduler.nowUs - this.brokenSinceUs < versionReportLifetimeUs;
    const reporting = states.filter(({ self }) => !this.broken.has(self) || (isReportFresh && this.isDeaf(self)));
    return membersOf(group).every((member) =>
      reporting.some(({ self, versions }) => self === member && versions.range.newest > versions.inForce),
    );
  }
}

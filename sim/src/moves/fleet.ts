import { assert, protocolVersion } from '@kimberlite/base';
import { History } from '../clients/history.ts';
import type { Cluster } from '../environment/cluster.ts';
import { Nemesis } from '../nemesis/nemesis.ts';
import type { RunPlan } from '../plan.ts';
import { ClusterHealth } from '../run/cluster-health.ts';
import type { Harness } from '../run/harness.ts';
import type { FleetCheckers } from './fleet-checkers.ts';
import { Operator } from './operator.ts';

/** The second cluster of a run with its own faults, and an operator for each tenant that moves. */
export class Fleet {
  readonly clusters: readonly [Cluster, Cluster];
  readonly nemesis: Nemesis;
  readonly counts: Record<string, number> = {};
  private readonly harness: Harness;
  private readonly plan: RunPlan;
  private readonly operators: readonly Operator[];

  constructor(harness: Harness, second: Cluster, checkers: FleetCheckers) {
    const { cluster, workload, plan } = harness;
    const { moves } = plan;
    assert(moves !== undefined, 'a run with two clusters moves tenants');
    this.harness = harness;
    this.clusters = [cluster, second];
    this.plan = { ...plan, faults: moves.faults, broken: [] };
    this.nemesis = new Nemesis({ cluster: second, workload, plan: this.plan, script: undefined });
    for (const { clock } of second.machines) clock.leap(moves.clockLeadUs);
    const count = (what: string): void => void (this.counts[what] = (this.counts[what] ?? 0) + 1);
    this.operators = [...checkers.tenants.keys()]
      .filter(({ tenantId }) => moves.tenants.includes(tenantId))
      .map((ledger) => new Operator({ clusters: this.clusters, ledger, plan: moves, count }));
  }

  get isUpgraded(): boolean {
    return this.clusters.every(({ primary }) => primary?.versions.inForce === protocolVersion);
  }

  start(): void {
    this.nemesis.start();
    for (const operator of this.operators) operator.start();
  }

  /** Ends the faults. Every move must then end, and every tenant return to the first cluster, still under load. */
  bringBack(): void {
    const { harness, operators } = this;
    this.nemesis.stop();
    for (const operator of operators) operator.calm();
    if (harness.within(this.plan.patienceSeconds, () => operators.every(({ isDone }) => isDone))) return;
    const stuck = operators.filter(({ isDone }) => !isDone).map(({ lastNote }) => lastNote);
    harness.cluster.fail('liveness', `a move does not end after the faults stopped: ${stuck.join('; ')}`);
  }

  /** Passes the final states of the second cluster to its checkers. */
  end(): void {
    const [, second] = this.clusters;
    const health = new ClusterHealth(second, this.plan);
    if (!this.harness.within(this.plan.patienceSeconds, () => health.converged()))
      return second.fail('liveness', 'the replicas do not converge');
    second.notifyEnded({ history: new History(), replicas: health.healthy });
  }
}

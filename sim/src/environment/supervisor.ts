import type { KernelState } from '@kimberlite/kernel';
import { type Replica, replicaStatus } from '@kimberlite/vsr';
import type { Cluster } from './cluster.ts';

/** The delay before a process that exited is restarted. */
export const restartUs = 150_000;

/** Restarts and retires processes, as systemd or an operator would. It is not a fault, and is active in every run. */
export class Supervisor {
  private readonly cluster: Cluster;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /**
   * Restarts a replica whose injected memory corruption has tripped an assertion, and returns true. Such an error does
   * not fail the run. Returns false for any other error.
   */
  restartsAfter(index: number, error: Error): boolean {
    const { cluster } = this;
    if (!cluster.flips.has(index) || error.name !== 'AssertionError') return false;
    cluster.note('fatal', `replica ${index}, whose state is wrong: ${error.message}`);
    cluster.crash(index);
    cluster.scheduler.after(restartUs, () => cluster.boot(index));
    return true;
  }

  /** A node exits after its removal from the cluster. Returns true if this one just did. */
  endRemoved(index: number): boolean {
    const { cluster } = this;
    const host = cluster.machines[index]?.host;
    if (host?.removed !== true || host.phase !== 'stopped') return false;
    cluster.note('removed', `replica ${index}`);
    cluster.gone.add(index);
    cluster.crash(index);
    return true;
  }

  /**
   * Restarts a primary whose corruption only a state comparison can reveal, so that it becomes a backup. As primary its
   * answers are withheld, so too few ops would commit for a comparison.
   */
  restartCorruptedPrimary(index: number, state: Replica<KernelState>): void {
    const { cluster } = this;
    if (!cluster.flips.needsOthers(index) || replicaStatus(state).role !== 'primary') return;
    const boots = cluster.machines[index]?.incarnation;
    cluster.scheduler.after(0, () => {
      if (cluster.machines[index]?.incarnation !== boots) return;
      cluster.crash(index);
      cluster.boot(index);
    });
  }
}

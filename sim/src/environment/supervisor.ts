import type { KernelState } from '@kimberlite/kernel';
import { type Replica, replicaStatus } from '@kimberlite/vsr';
import type { Cluster } from './cluster.ts';

/** Until a process that ended by itself is started again. */
export const restartUs = 150_000;

/** What systemd, or an operator, does about processes that are not where they should be: no fault, and always there. */
export class Supervisor {
  private readonly cluster: Cluster;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /** What a wrong state leads to may be an assertion that fails: the end of that process, and no more. */
  restartsAfter(index: number, error: Error): boolean {
    const { cluster } = this;
    if (!cluster.flips.has(index) || error.name !== 'AssertionError') return false;
    cluster.note('fatal', `replica ${index}, whose state is wrong: ${error.message}`);
    cluster.crash(index);
    cluster.scheduler.after(restartUs, () => cluster.boot(index));
    return true;
  }

  /** A node that was removed from the cluster ends its process by itself. */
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
   * A primary with a wrong state that only a comparison shows: clients do not hear it, so there would be little to
   * compare. Somebody starts it again, and it is a backup.
   */
  unseatWrong(index: number, state: Replica<KernelState>): void {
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

import { randomChance, randomInt, type RandomState, replicaId } from '@kimberlite/base';
import type { Cluster } from './cluster.ts';

/**
 * The longest delay of most reports that a peer is down, which is less than a heartbeat timeout. The remaining reports
 * may arrive several views later, or after a restart.
 */
const promptUsMax = 100_000;
const lateUsMax = 1_000_000;
const lateRate = 0.15;
/** The share of refused connections that lead to a report. A real node misses some, for example behind a proxy. */
const reportRate = 0.8;
/** The share of a flapping link's outages in which it refuses connections. */
const refusalRate = 0.3;

/** Notifies replicas that a peer is down, as a node's probe does. A report may be false, late or repeated. */
export class DownReports {
  private readonly cluster: Pick<Cluster, 'scheduler' | 'machines' | 'network' | 'note'>;
  private readonly random: RandomState;

  constructor(cluster: Pick<Cluster, 'scheduler' | 'machines' | 'network' | 'note'>) {
    this.cluster = cluster;
    this.random = cluster.scheduler.random('down reports');
  }

  /** The process has exited, so its machine refuses connections from the replicas that can reach it. */
  exited(peer: number): void {
    const { machines, network } = this.cluster;
    for (const { replica } of machines) {
      const reaches = replica !== peer && !network.isCut(peer, replica) && !network.isCut(replica, peer);
      if (reaches && randomChance(this.random, reportRate)) this.report(peer, replica);
    }
  }

  /**
   * Sometimes tells replica `to` that `peer` is down although it is running, as when a broken link refuses connections.
   */
  refused(peer: number, to: number): void {
    if (randomChance(this.random, refusalRate)) this.report(peer, to);
  }

  /** Sometimes tells replica `to` twice that `peer` is down, whether or not it is. */
  repeat(peer: number, to: number): void {
    if (!randomChance(this.random, refusalRate)) return;
    this.report(peer, to);
    this.report(peer, to);
  }

  private report(peer: number, to: number): void {
    const { scheduler, machines } = this.cluster;
    const delayUs = randomInt(this.random, 0, randomChance(this.random, lateRate) ? lateUsMax : promptUsMax);
    scheduler.after(delayUs, () => {
      const machine = machines[to];
      machine?.input(() => {
        this.cluster.note('peer-down', `replica ${to} is notified that replica ${peer} is down`);
        machine.host?.peerDown(replicaId(peer));
      });
    });
  }
}

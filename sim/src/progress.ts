import type { Checksum } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import type { Replica } from '@kimberlite/vsr';

/** Counters for the run's statistics. */
export interface ClusterCounts {
  crashes: number;
  /** Views after the first that reached normal status. */
  viewChanges: number;
  /** Boots while another replica was in a view change, or after a crash in the middle of one. */
  restartsDuringViewChange: number;
  commits: number;
}

/** The progress of a cluster, as seen across all of its replicas. */
export class Progress {
  readonly counts: ClusterCounts = { crashes: 0, viewChanges: 0, restartsDuringViewChange: 0, commits: 0 };
  /** The id of each committed op, taken from the first replica that committed it. */
  readonly committedIds = new Map<number, Checksum>();
  private readonly fellInViewChange = new Set<number>();
  /** Replicas that were in a view change after their last input. */
  private readonly changingView = new Set<number>();
  private highestNormalView = 0;

  booting(replica: number, running: readonly Replica<KernelState>[]): void {
    const isDuringOne = running.some(({ status }) => status === 'view-change');
    if (this.fellInViewChange.delete(replica) || isDuringOne) this.counts.restartsDuringViewChange += 1;
  }

  down(replica: number): void {
    this.counts.crashes += 1;
    if (this.changingView.delete(replica)) this.fellInViewChange.add(replica);
  }

  turned(replica: number, { status, view, commit, wal }: Replica<KernelState>): void {
    if (status === 'view-change') this.changingView.add(replica);
    else this.changingView.delete(replica);
    if (status === 'normal' && view > this.highestNormalView) {
      this.highestNormalView = view;
      this.counts.viewChanges += 1;
    }
    for (let op = this.counts.commits + 1; op <= commit; op++) {
      const id = wal.entries.get(op)?.id;
      if (id !== undefined) this.committedIds.set(op, id);
    }
    this.counts.commits = Math.max(this.counts.commits, commit);
  }
}

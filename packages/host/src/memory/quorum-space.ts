// The voters' disks differ in free space. If the fullest one limited writes, a single full disk would stop the cluster.
// If it never counted, a disk that frees its space a moment later than the others would fill up needlessly.
//
// The limit therefore comes from the replication quorum with the most space. When that is scarce, the other voters
// count too, unless they have had less than half as much for some seconds.
//
// For example, with 900, 800 and 600 MiB left, a large state may change 600 MiB. With 900, 800 and 100 MiB, it may soon
// change 800 MiB.

import { checkpointBytes, type CheckpointSpace, hasAmpleSpace, type Replica, type Vitals } from '@kimberlite/vsr';
import { mebibyte } from './meter.ts';
import type { SpareSpace } from './spare-space.ts';

/** The most samples of `checkpointBytes` that are kept: about a minute's worth while ops are applied. */
const samplesMax = 256;
/**
 * How long a voter may have far less space than the quorum before writes stop waiting for it. Its disk then fills,
 * which the cluster tolerates like any other failure.
 */
const lackingUsMax = { idle: 3_000_000, freeing: 20_000_000 } as const;
/**
 * A voter that is freeing space or lagging counts as stuck once its space has not changed for `unchanged`, or once it
 * has been busy for `all`.
 */
const busyUsMax = { unchanged: 20_000_000, all: 300_000_000 } as const;

/** The latest vitals of each other voter that is reachable. */
export type VoterVitals<State> = (replica: Replica<State>) => readonly (readonly [number, Vitals | undefined])[];

interface VoterSpace extends CheckpointSpace {
  readonly replica: number;
}

/** Finds how many bytes of checkpoints the voters' disks can store, as a limit on the replica's `checkpointBytes`. */
export class QuorumSpace<State> {
  limitBytes = Number.POSITIVE_INFINITY;
  /** Whether one of the voters whose disks limit writes may soon have more space. */
  isFreeing = false;
  private readonly own: SpareSpace;
  private readonly peers: VoterVitals<State>;
  /**
   * This replica's checkpoint bytes at recent ops. A voter reports its space as of some op, and these samples show how
   * much has changed since then.
   */
  private readonly samples: { readonly op: number; readonly bytes: number }[] = [];
  /**
   * For each voter that is freeing space or lagging: its latest limit, and when it will count as stuck. Freeing takes
   * space before it gives any back, so any change of the limit counts as progress.
   */
  private readonly busy = new Map<number, Readonly<Record<'limitBytes' | 'firstUs' | 'stuckUs', number>>>();
  private readonly lackingSinceUs = new Map<number, number>();

  constructor(own: SpareSpace, peers: VoterVitals<State>) {
    this.own = own;
    this.peers = peers;
  }

  update(replica: Replica<State>): void {
    const own = this.own.forCheckpoints;
    const nowBytes = checkpointBytes(replica);
    if (this.samples.at(-1)?.op !== replica.applied) this.samples.push({ op: replica.applied, bytes: nowBytes });
    if (this.samples.length > samplesMax) this.samples.shift();
    this.limitBytes = Number.POSITIVE_INFINITY;
    this.isFreeing = false;
    if (own === undefined) return;
    // Assume this replica's space for a voter that reports none, since all voters store the same data.
    const peers = this.peers(replica).map(([peer, vitals]) => [peer, vitals?.checkpointSpace ?? own] as const);
    const voters = [[replica.self, own] as const, ...peers]
      .map(([voter, space]): VoterSpace => {
        const sample = this.samples.findLast(({ op }) => op <= space.op) ?? this.samples[0];
        return { ...space, replica: voter, bytes: space.bytes + (sample?.bytes ?? 0) - nowBytes };
      })
      .sort((a, b) => b.bytes - a.bytes);
    const quorum = voters.slice(0, replica.quorums.replication);
    const quorumBytes = (quorum.at(-1) as VoterSpace).bytes;
    const others = voters.slice(quorum.length).filter((voter) => this.isAwaited(voter, quorumBytes, replica.now));
    const awaited = hasAmpleSpace(replica, 0, nowBytes + quorumBytes) ? quorum : [...quorum, ...others];
    const least = awaited.at(-1) as VoterSpace;
    this.limitBytes = nowBytes + least.bytes;
    const isBusy = (voter: VoterSpace): boolean =>
      voter.isFreeing || (voter === least && voter.op < replica.checkpoint);
    for (const voter of voters) {
      const [known, limitBytes] = [this.busy.get(voter.replica), nowBytes + voter.bytes];
      if (!isBusy(voter)) this.busy.delete(voter.replica);
      else if (known === undefined || Math.abs(limitBytes - known.limitBytes) > mebibyte) {
        const firstUs = known?.firstUs ?? replica.now;
        const stuckUs = Math.min(replica.now + busyUsMax.unchanged, firstUs + busyUsMax.all);
        this.busy.set(voter.replica, { limitBytes, firstUs, stuckUs });
      }
    }
    this.isFreeing = awaited.some((voter) => replica.now < (this.busy.get(voter.replica)?.stuckUs ?? 0));
  }

  /**
   * Whether a voter outside the quorum still limits writes. It does for a while after it runs short, because equal
   * disks fill together but do not free their space at the same moment.
   */
  private isAwaited({ replica, bytes, isFreeing }: VoterSpace, quorumBytes: number, nowUs: number): boolean {
    if (bytes >= quorumBytes / 2 && bytes > mebibyte) this.lackingSinceUs.delete(replica);
    else if (bytes < quorumBytes / 2 && !this.lackingSinceUs.has(replica)) this.lackingSinceUs.set(replica, nowUs);
    return nowUs - (this.lackingSinceUs.get(replica) ?? nowUs) < lackingUsMax[isFreeing ? 'freeing' : 'idle'];
  }
}

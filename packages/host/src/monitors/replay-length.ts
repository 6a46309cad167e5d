import { isInForce, replayUsMax } from '@kimberlite/base';
import { intervalScale, type Replica, whyNotServing } from '@kimberlite/vsr';
import type { HostContext } from '../context/host-context.ts';

/** A replica that would replay for less than this stops without a checkpoint, which would take about as long. */
const briefReplayUs = 500_000;
/** How long a stopping replica waits to apply the checkpoint's op. Without a quorum, that op never commits. */
const commitWaitUs = 1_500_000;

/**
 * Asks for the checkpoints that keep a restart short, beyond the regular ones: before a planned stop, and when an
 * application's own state machine has been slow.
 */
export class ReplayLength<State> {
  private readonly context: HostContext<State>;

  constructor(context: HostContext<State>) {
    this.context = context;
  }

  /**
   * Call it after a step that has applied ops. The kernel counts its own work, but that of an application's machine can
   * only be measured. Every replica does so, because any may become the primary.
   */
  noteApplied(replica: Replica<State>): void {
    if (replica.machine.segmented !== undefined) return;
    const { checkpointing } = replica;
    if (checkpointing.capturedOp === replica.applied) return;
    checkpointing.uncapturedUs += this.nowUs() - replica.now;
    const isDue = checkpointing.uncapturedUs >= replayUsMax * intervalScale(replica);
    if (isDue && whyNotServing(replica) === null) this.context.post({ type: 'shorten-replay' });
  }

  /**
   * Asks for a checkpoint if a restart would replay much. The result is pending until this replica has stored that
   * checkpoint, or one that it had already begun.
   */
  beforeStop(replica: Replica<State>): { readonly isPending: boolean } {
    if (!isInForce('bounded-replay', replica.versions.inForce)) return { isPending: false };
    const { capturedOp, uncapturedUs } = replica.checkpointing;
    const isLong = uncapturedUs >= briefReplayUs * (replica.machine.segmented ? 1 : intervalScale(replica));
    const [wantedOp, untilUs] = [isLong ? replica.applied + 1 : capturedOp, this.nowUs() + commitWaitUs];
    if (isLong) this.context.post({ type: 'shorten-replay' });
    const isPending = (): boolean => {
      const { checkpointing, durable, wal } = replica;
      if (durable.checkpoint >= wantedOp || wal.diskFull) return false;
      return checkpointing.capturedOp >= wantedOp || this.nowUs() < untilUs;
    };
    return {
      get isPending(): boolean {
        return isPending();
      },
    };
  }

  private nowUs(): number {
    return this.context.host.ports.clock.read().monotonicUs;
  }
}

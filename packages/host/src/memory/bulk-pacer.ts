// The rows that a write replaces stay allocated until the checkpoint in progress ends, and then until a full garbage
// collection. A few short bulk commands can replace the whole state in that time. Checkpoints are paced by logged
// bytes, so they do not prevent that.
//
// Bulk writes therefore wait at the primary while allocations exceed their share of the memory, if a checkpoint or a
// collection is about to free some. For example, with a budget of 1,024 MiB they wait above 1,336 MiB, for three
// seconds at most.

import type { HeapModel } from '@kimberlite/adapter';
import { requestQueueMax } from '@kimberlite/base';
import { type ClientRequest, isNewRequest, type Refusal, type Replica, settledView } from '@kimberlite/vsr';
import { isPaged, mebibyte } from './meter.ts';

/**
 * Buffers and heap objects may take this many bytes per byte of the data budget, plus a fixed amount. That is less than
 * the memory that a node is sized for (see resident-meter.ts). The rest is for the runtime, gaps between allocations,
 * and the last bulk write that was admitted.
 */
const allocatedPerBudgetByte = 1.25;
const allocatedBaseBytes = 56 * mebibyte;
/**
 * A collection starts once allocations have grown by this share of the budget, even if they are still below their
 * limit. Large buffers do not fit the gaps between pages, so as garbage they enlarge the process.
 */
const collectAfterShare = 1 / 16;
const collectAfterBytesMin = 16 * mebibyte;
/** A request with less than this share of an op's work, such as 250 KiB of new rows, never waits. */
const pacedWorkMin = 0.25;
/** A request waits at most this long, which is well within a call's default timeout. */
const waitUsMax = 3_000_000;
const retryAfterMs = 5;

export interface BulkPacerOptions<State> {
  readonly model: HeapModel<State>;
  /** Bytes of buffers and heap objects, including garbage. */
  readonly allocatedBytes: () => number;
  readonly collector: { readonly isCollecting: boolean; readonly collect: (replica: Replica<State>) => void };
}

/**
 * Makes bulk writes wait for memory. A state that is stored in segments needs no pacing, because its changed bytes
 * trigger the checkpoints that free them.
 */
export class BulkPacer<State> {
  private readonly options: BulkPacerOptions<State>;
  /** The lowest reading since the last collection, which is close to the live data. */
  private lowestBytes = Number.POSITIVE_INFINITY;
  private wasWriting = false;
  /** When each waiting request was first refused. */
  private readonly waitingSinceUs = new Map<string, number>();

  constructor(options: BulkPacerOptions<State>) {
    this.options = options;
  }

  /** Returns the requests that may go on to the replica, and calls `refuse` for the rest. */
  filter(
    replica: Replica<State>,
    requests: readonly ClientRequest[],
    refuse: (request: ClientRequest, refusal: Refusal) => void,
  ): readonly ClientRequest[] {
    if (isPaged(replica)) return requests;
    return requests.filter((request) => {
      if (!this.isPaced(replica, request)) return true;
      if (!this.needsPause(replica)) this.waitingSinceUs.clear();
      else if (this.mayWait(replica, request)) {
        refuse(request, { reason: 'overloaded', retryAfterMs, ...settledView(replica) });
        return false;
      }
      return true;
    });
  }

  private isPaced(replica: Replica<State>, request: ClientRequest): boolean {
    // Never hold back a resent request that the replica already has: a refusal would hide its outcome.
    if (request.number === 0 || !isNewRequest(replica, request)) return false;
    if (this.options.model.hasBulkWrite?.(request) !== true) return false;
    return (replica.machine.weigh?.(replica.state, request).work ?? 0) >= pacedWorkMin;
  }

  /**
   * Whether bulk writes must wait: allocations are over their limit, and a checkpoint or a collection is about to free
   * some. It also starts a collection if allocations have grown enough.
   */
  private needsPause(replica: Replica<State>): boolean {
    const { model, allocatedBytes, collector } = this.options;
    const usedBytes = allocatedBytes();
    const isWriting = replica.checkpointing.writing !== null;
    // When a checkpoint ends, the rows that it held become garbage. Resetting the baseline starts a collection.
    this.lowestBytes = this.wasWriting && !isWriting ? 0 : Math.min(this.lowestBytes, usedBytes);
    this.wasWriting = isWriting;
    const { budgetBytes } = model.budget(replica.state);
    const garbageBytesMax = Math.max(collectAfterBytesMin, collectAfterShare * budgetBytes);
    if (!collector.isCollecting && usedBytes >= this.lowestBytes + garbageBytesMax) {
      this.lowestBytes = Number.POSITIVE_INFINITY;
      collector.collect(replica);
    }
    const isOver = usedBytes > allocatedPerBudgetByte * budgetBytes + allocatedBaseBytes;
    return isOver && (isWriting || collector.isCollecting);
  }

  private mayWait({ now }: Replica<State>, { client, session, number }: ClientRequest): boolean {
    const { waitingSinceUs } = this;
    const key = `${client} ${session} ${number}`;
    const sinceUs = waitingSinceUs.get(key) ?? now;
    if (waitingSinceUs.size < requestQueueMax) waitingSinceUs.set(key, sinceUs);
    return waitingSinceUs.has(key) && now - sinceUs < waitUsMax;
  }
}

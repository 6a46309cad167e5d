import { setTimeout as sleep } from 'node:timers/promises';
import { SegmentUnavailable } from '@kimberlite/base';
import { findReleaseRows, type KernelState, readReleaseRow } from '@kimberlite/kernel';
import { isCaughtUp, type Replica, trustedState } from '@kimberlite/vsr';
import { decodeHead, type Head } from './release-format.ts';

/** How often a read is tried while the replica fetches its state or a segment. */
const retryMs = 50;

/** Reads `$releases` in this node's replica. */
export class ReleaseState {
  private readonly replica: () => Replica<unknown> | undefined;
  private readonly closed: AbortSignal;
  /** The last op in the log when this replica first caught up with a primary. Null until then. */
  private startOp: number | null = null;
  private seen: { readonly table: unknown; readonly head: Head } | null = null;

  constructor(replica: () => Replica<unknown> | undefined, closed: AbortSignal) {
    this.replica = replica;
    this.closed = closed;
  }

  /**
   * Returns the `head` row, which lists the active and kept releases. Null until the replica has caught up once,
   * because until then the row may name a release that was replaced long ago.
   */
  head(): Head | null {
    const state = this.state();
    if (state === null || (this.seen === null && !this.hasCaughtUp())) return this.seen?.head ?? null;
    const table = findReleaseRows(state);
    try {
      if (this.seen === null || table !== this.seen.table)
        this.seen = { table, head: decodeHead(readReleaseRow(state, 'head')) };
    } catch (error) {
      // Keep the last known head if the row is unavailable or malformed. Throwing would end every node.
      if (!(error instanceof SegmentUnavailable || error instanceof SyntaxError)) throw error;
    }
    return this.seen?.head ?? null;
  }

  /** Whether the replica has applied the command at this position. */
  has(position: number): boolean {
    return (this.state()?.position ?? -1) >= position;
  }

  readonly readChunk = async (name: string): Promise<Uint8Array> => {
    for (; ; await sleep(retryMs)) {
      this.closed.throwIfAborted();
      const state = this.state();
      if (state === null) continue;
      try {
        const data = readReleaseRow(state, name);
        if (data !== undefined) return data;
        throw new Error('a part of the release is missing; another deploy may have replaced it');
      } catch (error) {
        if (!(error instanceof SegmentUnavailable)) throw error;
      }
    }
  };

  /**
   * Whether the replica has applied the whole log that it had when it first was in step. Its commit number is not
   * enough, because a new primary may not yet have committed every acknowledged op.
   */
  private hasCaughtUp(): boolean {
    const replica = this.replica();
    if (replica === undefined || replica.status !== 'normal') return false;
    if (isCaughtUp(replica)) this.startOp ??= replica.head;
    return this.startOp !== null && replica.applied >= Math.min(this.startOp, replica.head);
  }

  private state(): KernelState | null {
    const replica = this.replica();
    return replica === undefined ? null : (trustedState(replica) as KernelState | null);
  }
}

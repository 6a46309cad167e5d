import type { SealedRuns } from '../mutations/sealed-run.ts';
import type { RecordSlab } from '../storage/pages/record-slab.ts';
import type { Fork } from './fork.ts';

/** A fork at the end of its op. */
export interface KeptFork {
  readonly fork: Fork;
  /** The bodies that were proposed for the op. */
  readonly bodies: readonly Uint8Array[];
  /**
   * The idempotency keys that the op's mutations have used. They are listed here because a fork does not remember
   * outcomes.
   */
  readonly keys: ReadonlyMap<string, string | undefined>;
}

interface SealedOp {
  readonly op: number;
  readonly lastPosition: number;
  readonly runs: SealedRuns;
  readonly slab: RecordSlab;
}

/** The most ops whose forks are kept. A primary has at most two ops in flight for which it has run mutations. */
const opsMax = 2;
/**
 * A fork is kept only if its op has written at most this many bytes. A single mutation can write far more than a usual
 * op.
 */
const writtenBytesMax = 2_097_152;

/**
 * What a primary keeps from running mutations until their ops are applied: the rows that each fork has built, and the
 * latest fork itself, on which the next op can continue. This only saves work. It may be dropped at any time, and is
 * compared with the log and the state before it is used.
 */
export class KeptForks {
  private sealed: SealedOp[] = [];
  private latest: KeptFork | null = null;

  /**
   * Removes and returns the latest fork. Call it before running the mutations of `op`. It also drops anything kept for
   * `op` or later, because such an earlier attempt was never prepared.
   */
  takeBefore(op: number): KeptFork | null {
    const { latest } = this;
    this.latest = null;
    this.sealed = this.sealed.filter((each) => each.op < op).slice(1 - opsMax);
    return latest;
  }

  /**
   * Takes over a fork whose op has been encoded. `mayContinue` tells whether the bodies hold exactly what the fork has
   * done.
   */
  keep(kept: KeptFork, mayContinue: boolean): void {
    const { op, position, sealedRuns, slab, writtenBytes } = kept.fork;
    kept.fork.releaseRecordings();
    if (writtenBytes > writtenBytesMax || sealedRuns.size === 0) return slab.release();
    this.sealed.push({ op, lastPosition: position, runs: sealedRuns, slab });
    this.latest = mayContinue ? kept : null;
  }

  sealedRunsOf(op: number): SealedRuns | undefined {
    return this.sealed.find((each) => each.op === op)?.runs;
  }

  /** Drops what has been applied. A fork holds an old state, which would keep every later write's undo record alive. */
  release(op: number, position: number): void {
    if (this.sealed.length === 0) return;
    const before = this.sealed;
    this.sealed = before.filter((each) => each.op >= op && each.lastPosition > position);
    for (const each of before) {
      if (this.sealed.includes(each)) continue;
      if (this.latest?.fork.slab === each.slab) this.latest = null;
      each.slab.release();
    }
  }

  discard(): void {
    this.sealed = [];
    this.latest = null;
  }
}

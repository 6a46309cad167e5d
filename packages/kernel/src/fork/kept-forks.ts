import type { SealedRuns } from '../mutations/sealed-run.ts';
import type { RecordSlab } from '../storage/pages/record-slab.ts';
import type { Fork } from './fork.ts';

/** A fork at the end of its op. */
export interface KeptFork {
  readonly fork: Fork;
  /** The bodies that were proposed for the op. */
  readonly bodies: readonly Uint8Array[];
  /** The idempotency keys that its runs take, which a fork does not store. */
  readonly keys: ReadonlyMap<string, string | undefined>;
}

interface SealedOp {
  readonly op: number;
  readonly lastPosition: number;
  readonly runs: SealedRuns;
  readonly slab: RecordSlab;
}

/** A primary has at most two expanded ops in flight. */
const opsMax = 2;
/** The most that an op may have written. A single run can write far more than a usual op, and is then not kept. */
const writtenBytesMax = 2_097_152;

/**
 * What a primary keeps of its forks until their ops are applied: the sealed runs of each, and the whole of the latest.
 * This only saves work. It may be dropped at any time, and is compared with the log and the state before it is used.
 */
export class KeptForks {
  private sealed: SealedOp[] = [];
  private latest: KeptFork | null = null;

  /** Call it before expanding an op. An earlier expansion of the same op was never prepared. */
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

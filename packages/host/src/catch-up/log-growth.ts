/**
 * The most samples that are kept, which span 17 minutes at the monitors' interval. Beyond that, the older ones are
 * thinned out.
 */
const samplesMax = 4096;

interface Sample {
  readonly op: number;
  /** The size of the ops after the first sample, up to `op`. */
  readonly bytes: number;
  readonly atUs: number;
}

/**
 * Remembers when this replica applied its ops, and how large they were. A peer reports its progress as an op, which
 * alone says little: an op holds one small request or a mebibyte of them, depending on the load.
 */
export class LogGrowth {
  private samples: Sample[] = [];

  get bytes(): number {
    return this.samples.at(-1)?.bytes ?? 0;
  }

  /**
   * Adds a sample for the ops applied since the last one. `sizeOf` returns an op's size, or undefined if its header is
   * no longer in memory.
   */
  record(applied: number, atUs: number, sizeOf: (op: number) => number | undefined): void {
    const last = this.samples.at(-1);
    if (last?.op === applied) return;
    let [op, bytes] = [applied, 0];
    for (; last !== undefined && op > last.op; op--) {
      const size = sizeOf(op);
      if (size === undefined) break;
      bytes += size;
    }
    // Start the samples afresh if the ops do not lead back to the last one, as after a boot, a state sync or a rebuild.
    if (op !== last?.op) this.samples = [{ op: applied, bytes: this.bytes, atUs }];
    else this.samples.push({ op: applied, bytes: last.bytes + bytes, atUs });
    if (this.samples.length > samplesMax)
      this.samples = this.samples.filter((_, index) => index % 2 === 0 || index > samplesMax / 2);
  }

  /** Estimates `bytes` as of an op. Ops before the first sample count with the average size. */
  bytesAt(op: number): number {
    const next = this.indexAfter(op);
    const [from, to] = next > 0 ? [this.samples[next - 1], this.samples[next]] : [this.samples[0], this.samples.at(-1)];
    if (from === undefined || to === undefined || from === to) return this.bytes;
    return from.bytes + ((to.bytes - from.bytes) * (op - from.op)) / (to.op - from.op);
  }

  /** The time of the first sample after `op`, by which this replica had moved past it. Infinity if there is none. */
  passedUs(op: number): number {
    return this.samples[this.indexAfter(op)]?.atUs ?? Number.POSITIVE_INFINITY;
  }

  private indexAfter(op: number): number {
    return this.samples.findLastIndex((sample) => sample.op <= op) + 1;
  }
}

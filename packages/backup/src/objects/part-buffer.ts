/** Growing in large steps leaves few outgrown buffers, while a small object still gets a small one. */
const growthFactor = 8;

/**
 * Holds one part of a transfer, and is used again for the next. A part outlives collections of the young generation,
 * so a new buffer for each would make a process's memory grow with the size of the objects that it transfers.
 */
export class PartBuffer {
  length = 0;
  private buffer = new Uint8Array();
  private readonly partBytes: number;

  /** `partBytes` is the usual size of a full part. A larger one is accepted. */
  constructor(partBytes: number) {
    this.partBytes = partBytes;
  }

  /** A view of the part, which is valid until the next `clear`. */
  get bytes(): Uint8Array {
    return this.buffer.subarray(0, this.length);
  }

  append(chunk: Uint8Array): void {
    const length = this.length + chunk.length;
    if (length > this.buffer.length) {
      const planned = length > this.partBytes ? 2 * length : Math.min(this.partBytes, growthFactor * this.length);
      const larger = new Uint8Array(Math.max(length, planned));
      larger.set(this.bytes);
      this.buffer = larger;
    }
    this.buffer.set(chunk, this.length);
    this.length = length;
  }

  clear(): void {
    this.length = 0;
  }
}

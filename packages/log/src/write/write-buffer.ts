/** The largest buffer that is kept between writes, in bytes. It holds the usual group of a busy node. */
const keptBytesMax = 1_048_576;

/** Reuses the memory of a loop that has one write in progress. Allocating it costs more than filling it. */
export class WriteBuffer {
  private bytes = new Uint8Array(0);

  /** Returns zeroed bytes, which are valid until the next call. */
  take(sizeBytes: number): Uint8Array {
    if (sizeBytes <= this.bytes.length) return this.bytes.subarray(0, sizeBytes).fill(0);
    const bytes = new Uint8Array(sizeBytes);
    if (sizeBytes <= keptBytesMax) this.bytes = bytes;
    return bytes;
  }
}

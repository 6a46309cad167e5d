import { concatBytes } from '@kimberlite/base';

/** Collects chunks of any size, for a reader that needs pieces of given lengths. */
export class ByteQueue {
  length = 0;
  private chunks: Uint8Array[] = [];

  push(chunk: Uint8Array): void {
    // Convert to a plain Uint8Array. Decoders expect `slice` to copy, and a Buffer's does not.
    this.chunks.push(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
    this.length += chunk.length;
  }

  /** A view of the next bytes, which stays valid. The queue must hold that many. */
  peek(bytes: number): Uint8Array {
    return this.front(bytes).subarray(0, bytes);
  }

  skip(bytes: number): void {
    this.chunks[0] = this.front(bytes).subarray(bytes);
    this.length -= bytes;
  }

  private front(bytes: number): Uint8Array {
    const [first] = this.chunks;
    if (first !== undefined && first.length >= bytes) return first;
    const joined = concatBytes(this.chunks);
    this.chunks = [joined];
    return joined;
  }
}

import type { Writable } from 'node:stream';

/**
 * The memory in which writes to sockets are put together. A socket usually hands its bytes to the system at once, so
 * the next write can use the same memory, which saves an allocation outside the heap and its page faults.
 */
export class WriteBuffer {
  private readonly keptBytesMax: number;
  private spare: Buffer | null = null;

  constructor(keptBytesMax: number) {
    this.keptBytesMax = keptBytesMax;
  }

  /** Returns a buffer of at least this size, with any content. */
  take(size: number): Buffer {
    const { spare } = this;
    if (spare === null || spare.length < size) return Buffer.allocUnsafe(size);
    this.spare = null;
    return spare;
  }

  /** Sends the start of a taken buffer. The socket must not keep bytes that it has reported as written. */
  write(socket: Writable, buffer: Buffer, size: number, written?: () => void): void {
    socket.write(buffer.subarray(0, size), written);
    if (socket.writableLength === 0 && buffer.length <= this.keptBytesMax) this.spare = buffer;
  }
}

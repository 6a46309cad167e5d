/**
 * Node cuts small buffers from a shared pool of 64 KiB, and one that is kept holds on to all of it. The caches and
 * queues that keep such buffers are sized for a pool of 8 KiB. Call this when a long-running process starts.
 */
export function shrinkBufferPool(): void {
  Buffer.poolSize = 8192;
}

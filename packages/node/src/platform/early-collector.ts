import { MessageChannel } from 'node:worker_threads';

// V8 starts a full collection once buffers have grown by 64 MiB, or the heap has reached its limit. It then hurries:
// the main thread marks on each further allocation, which can stall a node long enough to lose its view. A collection
// that starts earlier is left to the helper threads.
//
// For example, when buffers have grown by 44 MiB, the node allocates another 21 MiB and frees them at once. V8 starts
// marking, and has 20 MiB to go before it would hurry.

const mebibyte = 1_048_576;
/** Just above the growth of buffers at which V8 starts a collection. */
const triggerBytes = 65 * mebibyte;
/**
 * The growth of buffers that starts a collection. It leaves 20 MiB for allocations during the marking. Growth within
 * `afterMs` of the last collection, as in a bulk load, is left to V8, because an early start does not shorten its
 * stalls.
 */
const bufferGrowth = { bytes: 44 * mebibyte, afterMs: 2000 } as const;
/**
 * A collection also starts once the heap has doubled and grown by `bytesMin`, but no sooner than `afterMs` after the
 * last.
 */
const heapGrowth = { bytesMin: 48 * mebibyte, afterMs: 20_000 } as const;
/**
 * Memory is checked every `busyMs`, or only every `idleMs` while buffers grow by less than `idleBytes` between checks.
 */
const checks = { busyMs: 50, idleMs: 500, idleBytes: 131_072 } as const;

/**
 * Makes V8 start an incremental collection, by briefly allocating a large buffer. `grownBytes` is a lower bound on the
 * growth of buffers since the last collection, and reduces that buffer's size.
 */
export function startCollection(grownBytes = 0): void {
  const sizeBytes = Math.max(mebibyte, triggerBytes - grownBytes);
  let trigger: ArrayBuffer;
  try {
    // V8 maps a resizable buffer itself, so it takes neither physical memory nor free space from the allocator.
    trigger = new ArrayBuffer(sizeBytes, { maxByteLength: sizeBytes });
  } catch (error) {
    // Give up if the address space is too small for the trigger. V8 still collects by itself.
    if (error instanceof RangeError) return;
    throw error;
  }
  // Free the trigger. While it is allocated, V8 is over its limit and collects in a hurry.
  free(trigger);
}

/** A transfer to a closed port frees a buffer at once. */
function free(buffer: ArrayBuffer): void {
  const { port1 } = new MessageChannel();
  port1.close();
  port1.postMessage(null, [buffer]);
}

export interface EarlyCollectorOptions {
  /** Returns the bytes in use on the heap and in buffers, both including garbage. */
  readonly read: () => { readonly heapBytes: number; readonly bufferBytes: number };
  readonly collect: (grownBytes: number) => void;
}

/** Starts each full collection shortly before V8 would. */
export class EarlyCollector {
  /** Whether a collection that it started has yet to end. */
  isCollecting = false;
  private readonly options: EarlyCollectorOptions;
  /**
   * The lowest readings since the last collection, from which growth is measured. The first reading would be too high,
   * because garbage is freed gradually.
   */
  private lowest = { heapBytes: Number.POSITIVE_INFINITY, bufferBytes: Number.POSITIVE_INFINITY };
  private collectedAtMs = performance.now();
  private lastBufferBytes = 0;
  private timer: NodeJS.Timeout | undefined;

  constructor(options: EarlyCollectorOptions) {
    this.options = options;
  }

  start(): void {
    // Make the process's first buffer transfer now, and not under heavy load: it makes V8 discard all compiled code
    // that uses buffers.
    free(new ArrayBuffer(1));
    this.check();
  }

  close(): void {
    clearTimeout(this.timer);
  }

  /** Call it after every full collection. */
  collected(): void {
    this.lowest = { heapBytes: Number.POSITIVE_INFINITY, bufferBytes: Number.POSITIVE_INFINITY };
    this.collectedAtMs = performance.now();
    this.isCollecting = false;
  }

  private check(): void {
    const { heapBytes, bufferBytes } = this.options.read();
    const { lowest } = this;
    lowest.heapBytes = Math.min(lowest.heapBytes, heapBytes);
    lowest.bufferBytes = Math.min(lowest.bufferBytes, bufferBytes);
    const grownBytes = bufferBytes - lowest.bufferBytes;
    const sinceMs = performance.now() - this.collectedAtMs;
    const haveBuffersGrown = grownBytes >= bufferGrowth.bytes && sinceMs >= bufferGrowth.afterMs;
    const hasHeapGrown =
      heapBytes - lowest.heapBytes >= Math.max(heapGrowth.bytesMin, lowest.heapBytes) && sinceMs >= heapGrowth.afterMs;
    if (!this.isCollecting && (haveBuffersGrown || hasHeapGrown)) {
      this.isCollecting = true;
      this.options.collect(grownBytes);
    }
    const isIdle = Math.abs(bufferBytes - this.lastBufferBytes) < checks.idleBytes;
    this.lastBufferBytes = bufferBytes;
    this.timer = setTimeout(() => this.check(), isIdle ? checks.idleMs : checks.busyMs).unref();
  }
}

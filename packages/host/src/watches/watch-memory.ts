// A watch holds its filter on the heap for as long as it is open, so one tenant's watches could fill a node. All
// watches share a capacity, and a tenant may hold only as much as is still free, so the next tenant always finds space.
//
// For example, of 256 MiB the first tenant can take about 128 MiB, and a second then about 64 MiB.

import { watchesPerConnectionMax } from '@kimberlite/base';
import { fitsShare, Share } from '@kimberlite/base/internal';

/** The most heap bytes that the filters of one connection may take. */
const filterBytesMax = 16_777_216;
/** Heap bytes for all watches: a share of the heap, and at least the minimum. */
const heapShare = 0.25;
const totalBytesMin = 268_435_456;
/** Heap bytes of a watch besides its filter. */
const watchBytes = 768;
/**
 * The most heap bytes for the conditions that describe what one live query has read. `ample` holds about 800 keys.
 * `scarce` holds a dozen, and applies once the connection or the tenant has used half of its limit.
 */
const callFilterBytesMax = { ample: 262_144, scarce: 4_096 } as const;

/** What one connection's watches take. */
export interface ConnectionUse {
  readonly watches: { readonly size: number };
  readonly filterBytes: number;
}

/** Bounds the memory of a node's watches, for each connection and each tenant. */
export class WatchMemory {
  private readonly share: Share;

  constructor(heapLimitBytes: number) {
    this.share = new Share(Math.max(totalBytesMin, heapShare * heapLimitBytes));
  }

  /** Why a connection cannot open a watch with a filter of this size, or null. */
  problem({ watches, filterBytes }: ConnectionUse, topic: string, bytes: number): string | null {
    if (watches.size >= watchesPerConnectionMax) {
      return `a connection can have at most ${watchesPerConnectionMax} watches; close some first`;
    }
    return this.sizeProblem(filterBytes, topic, bytes);
  }

  /**
   * Whether all watches together take less than 3/16 of the capacity. That is three quarters of the most that the
   * visitors of one tenant may take (see `visitorProblem`).
   */
  get hasSpare(): boolean {
    return this.share.used < (3 / 16) * this.share.capacity;
  }

  /**
   * Why a visitor cannot open a watch of this size, or null. Visitors must leave free half of the memory, and half of
   * what their tenant may take.
   */
  visitorProblem(topic: string, bytes: number): string | null {
    const topicBytes = this.share.ofTenant(topic) + bytes;
    if (3 * topicBytes < this.share.free && 2 * this.share.free > this.share.capacity) return null;
    return 'this node has no memory for more live queries without a token; sign in, or give the node a larger heap';
  }

  /** Why a connection whose filters take `filterBytes` cannot have another of this size, or null. */
  sizeProblem(filterBytes: number, topic: string, bytes: number): string | null {
    if (filterBytes + bytes > filterBytesMax) {
      return `the watch filters of this connection need ${filterBytes + bytes} bytes, but the limit is ${filterBytesMax}; use fewer or smaller filters`;
    }
    const topicBytes = this.share.ofTenant(topic);
    if (fitsShare(topicBytes + watchBytes + bytes, this.share.free)) return null;
    return `this tenant's watches take ${topicBytes} bytes on this node, and only ${this.share.free} are free; close some, or give the node a larger heap`;
  }

  /** The heap bytes that the conditions of a live call may take. */
  callAllowance(filterBytes: number, topic: string): number {
    const isAmple = 2 * filterBytes < filterBytesMax && 2 * this.share.ofTenant(topic) < this.share.free;
    return isAmple ? callFilterBytesMax.ample : callFilterBytesMax.scarce;
  }

  add(topic: string, bytes: number): void {
    this.share.add({ tenant: topic, caller: null }, watchBytes + bytes);
  }

  remove(topic: string, bytes: number): void {
    this.share.add({ tenant: topic, caller: null }, -watchBytes - bytes);
  }
}

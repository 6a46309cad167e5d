import { assert, commandsPerRequestMax, requestBodyBytesMax } from '@kimberlite/base';
import { batchOverheadBytes, isCompact } from '@kimberlite/wire/client';
import type { Call } from './call-records.ts';
import { isLarge } from './crowded-out.ts';
import type { Dialect } from './dialect.ts';
import type { ReturnedSizes } from './returned-sizes.ts';

const sweepMin = 1024;

const waits = (call: Call): boolean => call.at === null && !call.settled;

/** Calls in the order issued. A call that was settled, or sent out of order, stays in the array and is skipped. */
export class CallQueue {
  /**
   * The sizes of the rows that earlier commands have returned, for sizing batches. Absent in a client without tables,
   * whose commands return no rows.
   */
  readonly sizes: ReturnedSizes | undefined;
  readonly #compactBytes: Dialect['compactBytes'];
  #items: Call[] = [];
  #at = 0;
  /** The length at which settled calls are next removed. */
  #sweepAt = sweepMin;
  /**
   * The most calls in a request with mutations. It adapts to how many have fitted into an op, because the rest must be
   * sent again, which costs a round trip.
   */
  #callsMax: number = commandsPerRequestMax;

  constructor(sizes: ReturnedSizes | undefined, compactBytes: Dialect['compactBytes']) {
    this.#compactBytes = compactBytes;
    this.sizes = sizes;
  }

  push(call: Call): void {
    if (this.#items.length >= this.#sweepAt) this.#sweep();
    this.#items.push(call);
  }
  /**
   * Removes the calls that have ended. While no node is reachable nothing leaves the queue, so timed-out calls would
   * otherwise pile up in memory.
   */
  #sweep(): void {
    this.#items = this.#items.slice(this.#at).filter(waits);
    this.#at = 0;
    this.#sweepAt = Math.max(sweepMin, 2 * this.#items.length);
  }
  /** The first call that still waits, or undefined. */
  peek(): Call | undefined {
    for (let call = this.#items[this.#at]; call !== undefined && !waits(call); call = this.#items[this.#at]) this.#at++;
    if (this.#at === this.#items.length && this.#at > 0) {
      this.#items = [];
      this.#at = 0;
    } else if (this.#at > 1024 && this.#at * 2 > this.#items.length) {
      this.#items = this.#items.slice(this.#at);
      this.#at = 0;
    }
    return this.#items[this.#at];
  }
  /** Returns the leading commands that fit in one request, at least one. It does not remove them. */
  batch(): readonly Call[] {
    const calls: Call[] = [];
    let bytes = batchOverheadBytes;
    let compactBytes = batchOverheadBytes;
    let hasCompact = false;
    let hasMutation = false;
    let replyShare = 0;
    for (let at = this.#at; at < this.#items.length && calls.length < commandsPerRequestMax; at++) {
      const call = this.#items[at];
      if (call === undefined || call.type === 'query') break;
      if (!waits(call)) continue;
      if (call.isUndecided && calls.length > 0) break;
      hasMutation ||= call.isMutation;
      if (hasMutation && calls.length + 1 > this.#callsMax) break;
      // In a request with a mutation, allow one byte per call for the mark that chains it to the call before it. The
      // first call's byte is counted with the second call: a list of one call has a shorter header, which leaves space
      // for it.
      const chainBytes = hasMutation ? ([0, 2][calls.length] ?? 1) : 0;
      bytes += call.packed.length + chainBytes;
      compactBytes += (this.#compactBytes?.(call.packed) ?? 0) + chainBytes;
      hasCompact ||= isCompact(call.packed);
      if ((hasCompact ? compactBytes : bytes) > requestBodyBytesMax) break;
      call.replyShare = this.sizes?.shareOf(call) ?? call.ordinaryShare;
      replyShare += call.replyShare;
      if (replyShare > 1 && calls.length > 0) break;
      calls.push(call);
      if (isLarge(call)) break;
    }
    assert(calls.length > 0, 'a command fits a request');
    return calls;
  }
  /** Records that only the first `ran` of a request's `sent` calls fitted into their op. */
  noteFitted(ran: number, sent: number): void {
    const grown = Math.min(this.#callsMax * 1.03 + 0.25, commandsPerRequestMax);
    this.#callsMax = ran === sent ? grown : Math.max(1, ran / 2, sent / 4);
  }
  /** The waiting weak reads: queries that are not linearizable, so that any replica may answer them, in any order. */
  weak(): readonly Call[] {
    return this.#items.slice(this.#at).filter((call) => waits(call) && call.level.type !== 'linearizable');
  }
  /** Puts calls that certainly had no effect back at the front, in this order. */
  unshift(calls: readonly Call[]): void {
    const back = new Set(calls);
    this.#items = [...calls, ...this.#items.slice(this.#at).filter((call) => !back.has(call))];
    this.#at = 0;
  }
}

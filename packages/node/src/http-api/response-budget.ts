// A response takes memory until its caller has read it, so slow readers of large results could fill the node. Large
// responses may therefore take only three quarters of a budget, and small ones are always admitted.
//
// For example, while unread query results take that much, another large result is refused, but an insert still gets its
// answer.

import { smallResponseBytes } from '../callers/http-limits.ts';

/** The share of the budget that large responses may take. The rest is for commands that have returned little so far. */
const largeShare = 0.75;

/** Counts the bytes of a node's responses, from their first row until the caller has read them. */
export class ResponseBudget {
  private readonly bytesMax: number;
  private usedBytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Whether a new response of this size may be kept. */
  admits(bytes: number): boolean {
    return bytes <= smallResponseBytes || this.usedBytes + bytes <= this.bytesMax * largeShare;
  }

  /** Whether a response that is counted with this size may grow. */
  allowsGrowth(bytes: number): boolean {
    return this.usedBytes <= this.bytesMax * (bytes <= smallResponseBytes ? 1 : largeShare);
  }

  /** Returns the function that sets the size of one response. Set it to 0 at the end. */
  open(): (bytes: number) => void {
    let counted = 0;
    return (bytes) => {
      this.usedBytes += bytes - counted;
      counted = bytes;
    };
  }
}

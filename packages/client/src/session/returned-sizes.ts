import { type Outcome, returnedBytesMax } from '@kimberlite/language';
import type { Call } from './call-records.ts';

// A call's `replyShare` assumes rows of an ordinary size. The session scales it by what each table has returned, so
// that writes of large rows are not batched into a request whose limit they would exceed.
//
// For example, the first write that returns a row of some table is sent alone. If the rows turn out small, the next
// requests hold 2, 4 and finally 32 such writes.

/**
 * The first multiplier of `replyShare` for a table whose row sizes are unknown. It makes a write that returns one row
 * go alone, and each reply halves it.
 */
const unknownScale = 32;
/** Batches leave space for rows that are this many times larger than the recent ones. */
const margin = 4;
/** After a large result has raised a table's multiplier, each later reply scales it down by this factor. */
const fading = 0.98;
/** Replies smaller than this are not measured, because their rows are too small to raise a table's multiplier. */
const measuredBytesMin = returnedBytesMax / unknownScale / margin;
/** The most tables whose row sizes are remembered. Beyond that, the least recently used is forgotten. */
const tablesMax = 4096;

const unknown = { caution: unknownScale, seen: 1 };

function roughBytes(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length;
  if (typeof value !== 'object' || value === null) return 8;
  return Object.values(value).reduce<number>((bytes, member) => bytes + roughBytes(member), 0);
}

export class ReturnedSizes {
  readonly #tables = new Map<string, typeof unknown>();

  shareOf({ returnsFrom, ordinaryShare }: Call): number {
    if (returnsFrom === undefined) return ordinaryShare;
    const { caution, seen } = this.#tables.get(returnsFrom) ?? unknown;
    return ordinaryShare * Math.max(caution, seen);
  }

  learn(calls: readonly Call[], outcomes: readonly Outcome[], replyBytes: number): void {
    const scales = new Map<string, number>();
    for (const [i, { returnsFrom, ordinaryShare }] of calls.entries()) {
      if (returnsFrom === undefined) continue;
      const outcome = outcomes[i];
      const bytes = outcome?.ok === true && replyBytes >= measuredBytesMin ? roughBytes(outcome.result) : 0;
      const scale = (margin * bytes) / (ordinaryShare * returnedBytesMax);
      scales.set(returnsFrom, Math.max(scale, scales.get(returnsFrom) ?? 1));
    }
    for (const [table, scale] of scales) {
      const { caution, seen } = this.#tables.get(table) ?? unknown;
      this.#tables.delete(table);
      this.#tables.set(table, { caution: caution / 2, seen: Math.max(scale, seen * fading) });
      const [oldest = table] = this.#tables.keys();
      if (this.#tables.size > tablesMax) this.#tables.delete(oldest);
    }
  }
}

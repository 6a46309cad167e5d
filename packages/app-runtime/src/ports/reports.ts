import type { FunctionTotals, LogsBatch, OutputCursor, OutputEntry } from '@kimberlite/wire';

export interface OutputBatch {
  readonly entries: readonly OutputEntry[];
  /** How many entries the reader has missed before this batch, because the node had already discarded them. */
  readonly skipped: number;
  readonly hasMore: boolean;
  readonly cursor: OutputCursor;
}

/** The latest output of a node's handlers. */
export interface OutputReader {
  /** Reads from a cursor, or from this many entries before the end. */
  read(from: OutputCursor | number): OutputBatch;
  /** The latest matching entries after a cursor. It skips ahead, so a flood does not leave the reader behind. */
  tail(after: OutputCursor | null, matches: (entry: OutputEntry) => boolean): LogsBatch;
}

/** How often each function has run on this node, and for how long. */
export interface FunctionReports {
  totals(): readonly FunctionTotals[];
}

import type { ChangeFilter } from '@kimberlite/client';
import type { ChangeWithTypes } from '@kimberlite/client/internal';
import { hasCode, type HistoryWatch, type Reader } from './reader.ts';

/** The most changes that are kept for one row's history. A row such as a counter can have very many. */
const changesMax = 100;
/** Time without progress after which reading the history fails. */
const stallMs = 10_000;
/**
 * For each further attempt, the share of the retained history to skip. A busy tenant's oldest changes are trimmed
 * before a watch can reach them.
 */
const skippedShares = [0, 1 / 64, 1 / 8, 1 / 2];

export interface RowHistory {
  /** Newest first. */
  readonly changes: readonly ChangeWithTypes[];
  /** The number of older changes that were read but left out of `changes`. */
  readonly omitted: number;
  /** The position after which changes were read. It is 0 if the tenant has its whole history. */
  readonly from: number;
}

async function collect(watch: HistoryWatch, through: number): Promise<Omit<RowHistory, 'from'>> {
  let changes: readonly ChangeWithTypes[] = [];
  let count = 0;
  let stall = setTimeout(() => watch.close(), stallMs);
  try {
    for await (const batch of watch.batches()) {
      const due = batch.changes.filter(({ position }) => position <= through);
      count += due.length;
      changes = [...changes, ...due].slice(-changesMax);
      if (batch.position >= through) return { changes: changes.toReversed(), omitted: count - changes.length };
      clearTimeout(stall);
      stall = setTimeout(() => watch.close(), stallMs);
    }
  } finally {
    clearTimeout(stall);
  }
  throw new Error(`No history arrived within ${stallMs / 1000} s. Reading it needs a primary.`);
}

/** Reads the retained changes that match the filter, up to a position. */
export async function readHistory(
  reader: Pick<Reader, 'watch'>,
  filter: ChangeFilter,
  through: number,
  signal: AbortSignal,
): Promise<RowHistory> {
  let from = 0;
  for (let attempt = 0; from < through; attempt++) {
    try {
      return { from, ...(await collect(await reader.watch(filter, from, signal), through)) };
    } catch (error) {
      const oldest = hasCode(error, 'Resync') ? error.details['oldest'] : undefined;
      const share = skippedShares[attempt];
      if (typeof oldest !== 'number' || share === undefined) throw error;
      from = oldest + Math.floor(Math.max(0, through - oldest) * share);
    }
  }
  return { from, changes: [], omitted: 0 };
}

import { type Row, showRow, toJson } from '@kimberlite/kernel';
import { type Feed, filtered, type ReceivedBatch } from '../clients/watcher.ts';
import type { Checker, Fail } from './checker.ts';
import type { LedgerView } from './ledger.ts';

type ReceivedChange = Pick<ReceivedBatch['changes'][number], 'position' | 'change' | 'before' | 'after'>;

export const describe = ({ position, change, before, after }: ReceivedChange): string =>
  `${change} at position ${position} from ${JSON.stringify(toJson(before))} to ${JSON.stringify(toJson(after))}`;

export interface Due {
  readonly position: number;
  readonly text: string;
}

const isInFilter = (row: Row | null): boolean => String(row?.['value']).startsWith(filtered.prefix);

/**
 * A watcher receives every committed change once, in log order, and nothing else, whichever replicas serve it. It has
 * every change up to each position that is reported as complete. A filter selects the changes of rows that match before
 * or after.
 */
export function watches(ledger: LedgerView, tenantId: number, fail: Fail): Checker {
  const due = { changes: [] as Due[], filtered: [] as Due[] };
  ledger.onEntry(({ effects }) => {
    for (const effect of effects) {
      if (effect.type !== 'WriteToLog' || effect.tenantId !== tenantId) continue;
      const { position, change, columns, table } = effect;
      const before = effect.before && showRow(columns, effect.before);
      const after = effect.after && showRow(columns, effect.after);
      // Convert to text at once: rows are shared with a replica's state, which a fault may corrupt.
      const each = { position, text: describe({ position, change, before, after }) };
      due.changes.push(each);
      if (table === filtered.table && (isInFilter(before) || isInFilter(after))) due.filtered.push(each);
    }
  });
  return followers('watch', due, fail);
}

/** Compares what the watchers of some feeds received with what is due to them. */
export function followers(
  name: 'watch' | 'topics',
  byFeed: Partial<Record<Feed, readonly Due[]>>,
  fail: Fail,
): Checker {
  const received = new Map<number, ReceivedBatch[]>();
  const check = (watcher: number, batches: readonly ReceivedBatch[]): void => {
    const who = `watcher ${watcher}`;
    let next = 0;
    let before = 0;
    for (const { feed, through, changes } of batches) {
      const due = byFeed[feed] ?? [];
      if (through < before) return fail(name, `${who} has seen position ${before}, but then receives ${through}`);
      before = through;
      for (const change of changes) {
        const is = describe(change);
        const expected = due[next++]?.text ?? 'nothing';
        if (is !== expected) return fail(name, `${who} receives ${is}; expected ${expected}`);
      }
      const left = due[next];
      if (left !== undefined && left.position <= through) {
        return fail(name, `${who} is reported complete up to position ${through}, but missed ${left.text}`);
      }
    }
  };
  return {
    name,
    watched: (batch) => {
      if (!(batch.feed in byFeed)) return;
      const batches = received.get(batch.watcher) ?? [];
      received.set(batch.watcher, batches);
      batches.push(batch);
    },
    // Checked only at the end, because a replica may report a change before it is in the ledger.
    ended: () => received.forEach((batches, watcher) => check(watcher, batches)),
  };
}

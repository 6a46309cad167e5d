import { type Effect, showRow, toJson } from '@kimberlite/kernel';
import type { ReceivedBatch } from '../clients/watcher.ts';
import type { Checker, Fail } from './checker.ts';
import type { Ledger } from './ledger.ts';

type ReceivedChange = Pick<ReceivedBatch['changes'][number], 'position' | 'change' | 'after'>;

export const describe = ({ position, change, after }: ReceivedChange): string =>
  `${change} at position ${position} to ${JSON.stringify(toJson(after))}`;

export interface Due {
  readonly position: number;
  readonly text: string;
}

/** A tenant's changes among the effects of a request, as a watcher should receive them. */
function changesIn(effects: readonly unknown[], tenantId: number): Due[] {
  const changes: Due[] = [];
  for (const effect of effects as readonly Effect[]) {
    if (effect.type !== 'WriteToLog' || effect.tenantId !== tenantId) continue;
    const { position, change, columns, after } = effect;
    changes.push({ position, text: describe({ position, change, after: after && showRow(columns, after) }) });
  }
  return changes;
}

/**
 * A watcher receives every committed change once, in log order, and nothing else, whichever replicas serve it. It has
 * every change up to each position that is reported as complete.
 */
export function watches(ledger: Ledger, tenantId: number, fail: Fail): Checker {
  const due: Due[] = [];
  // Convert to text at once: rows are shared with a replica's state, which a fault may corrupt.
  ledger.onEntry(({ effects }) => void due.push(...changesIn(effects, tenantId)));
  return followers('watch', null, due, fail);
}

/** Compares what the watchers of a topic received with `due`. A null topic selects the watchers of rows. */
export function followers(name: 'watch' | 'topics', topic: string | null, due: readonly Due[], fail: Fail): Checker {
  const received = new Map<number, ReceivedBatch[]>();
  const check = (watcher: number, batches: readonly ReceivedBatch[]): void => {
    const who = `watcher ${watcher}`;
    let next = 0;
    let before = 0;
    for (const { through, changes } of batches) {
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
      if ((batch.topic ?? null) !== topic) return;
      const batches = received.get(batch.watcher) ?? [];
      received.set(batch.watcher, batches);
      batches.push(batch);
    },
    // Checked only at the end, because a replica may report a change before it is in the ledger.
    ended: () => received.forEach((batches, watcher) => check(watcher, batches)),
  };
}

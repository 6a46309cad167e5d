import { type Effect, showRow, toJson } from '@kimberlite/kernel';
import type { ToldChanges } from '../clients/watcher.ts';
import type { Checker, Fail } from './checker.ts';
import type { Ledger } from './ledger.ts';

type Told = Pick<ToldChanges['changes'][number], 'position' | 'change' | 'after'>;

export const describe = ({ position, change, after }: Told): string =>
  `${change} at position ${position} to ${JSON.stringify(toJson(after))}`;

export interface Due {
  readonly position: number;
  readonly says: string;
}

/** The changes of a tenant among the effects of a request, as somebody who watches is told of them. */
function changesIn(effects: readonly unknown[], tenantId: number): Due[] {
  const changes: Due[] = [];
  for (const effect of effects as readonly Effect[]) {
    if (effect.type !== 'WriteToLog' || effect.tenantId !== tenantId) continue;
    const { position, change, columns, after } = effect;
    changes.push({ position, says: describe({ position, change, after: after && showRow(columns, after) }) });
  }
  return changes;
}

/**
 * Whoever watches is told of every committed change once, in the order of the log, and of nothing else, whichever
 * replicas tell it; and what it is told to have seen all of, it has.
 */
export function watches(ledger: Ledger, tenantId: number, fail: Fail): Checker {
  const due: Due[] = [];
  // Put into words at once: rows are shared with a replica's state, whose memory may change.
  ledger.onEntry(({ effects }) => void due.push(...changesIn(effects, tenantId)));
  return followers('watch', null, due, fail);
}

/** Compares what the watchers of a topic received with `due`. A null topic selects the watchers of rows. */
export function followers(name: 'watch' | 'topics', topic: string | null, due: readonly Due[], fail: Fail): Checker {
  const told = new Map<number, ToldChanges[]>();
  const check = (watcher: number, batches: readonly ToldChanges[]): void => {
    const who = `watcher ${watcher}`;
    let next = 0;
    let before = 0;
    for (const { through, changes } of batches) {
      if (through < before) return fail(name, `${who} has seen position ${before}, but then receives ${through}`);
      before = through;
      for (const change of changes) {
        const is = describe(change);
        const expected = due[next++]?.says ?? 'nothing';
        if (is !== expected) return fail(name, `${who} receives ${is}; expected ${expected}`);
      }
      const left = due[next];
      if (left !== undefined && left.position <= through) {
        return fail(name, `${who} is reported complete up to position ${through}, but missed ${left.says}`);
      }
    }
  };
  return {
    name,
    watched: (batch) => {
      if ((batch.topic ?? null) !== topic) return;
      const batches = told.get(batch.watcher) ?? [];
      told.set(batch.watcher, batches);
      batches.push(batch);
    },
    // Not before: a replica may tell of what nobody whose word counts has executed yet.
    ended: () => told.forEach((batches, watcher) => check(watcher, batches)),
  };
}

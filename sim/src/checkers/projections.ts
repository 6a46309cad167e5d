import { assert } from '@kimberlite/base';
import { type KernelState, query, type QueryInput, toJson, validateQuery } from '@kimberlite/kernel';
import { comparisons } from '../workloads/projections.ts';
import type { Checker, Fail, World } from './checker.ts';

/** What the state answers, in words; null: there is no such table there, or not yet. */
function answer(state: KernelState, input: QueryInput): string | null {
  const asked = validateQuery(input);
  assert(asked.ok, 'the query of the checker is valid');
  const found = query(state, asked.value);
  if (!found.ok && found.error.code === 'TableNotFound') return null;
  return found.ok ? JSON.stringify(found.value.rows.map(toJson)) : found.error.message;
}

/**
 * A projection shows just what its rows come to: in every state that a replica goes on from, and in the end. It is kept up
 * by each write, and is in checkpoints, so it has more ways to go wrong than a query that reckons anew.
 */
export function projections({ flips }: Pick<World, 'flips'>, tenantId: number, fail: Fail): Checker {
  const check = (replica: number, state: KernelState): void => {
    if (flips.has(replica)) return;
    for (const [kept, reckoned] of comparisons(tenantId)) {
      const shown = answer(state, kept);
      const is = answer(state, reckoned);
      if (shown === null || shown === is) continue;
      fail(
        'projections',
        `at position ${state.position} replica ${replica} shows ${shown} in ${kept.table}; expected ${is}`,
      );
    }
  };
  return {
    name: 'projections',
    restored: check,
    ended: ({ replicas }) => replicas.forEach(({ self, state }) => check(self, state)),
  };
}

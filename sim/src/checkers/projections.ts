import { assert } from '@kimberlite/base';
import { type KernelState, query, type QueryInput, toJson, validateQuery } from '@kimberlite/kernel';
import { comparisons } from '../workloads/projections.ts';
import type { Checker, Fail, World } from './checker.ts';

/** The query's result as text, or null if the table does not exist. */
function answer(state: KernelState, input: QueryInput): string | null {
  const validated = validateQuery(input);
  assert(validated.ok, 'the query of the checker is valid');
  const found = query(state, validated.value);
  if (!found.ok && found.error.code === 'TableNotFound') return null;
  return found.ok ? JSON.stringify(found.value.rows.map(toJson)) : found.error.message;
}

/**
 * A projection equals the aggregate of its rows, in every restored state and at the end. It is updated by each write
 * and stored in checkpoints, so it can go wrong in more ways than a query that computes the aggregate afresh.
 */
export function projections({ flips }: Pick<World, 'flips'>, tenantId: number, fail: Fail): Checker {
  const check = (replica: number, state: KernelState): void => {
    if (flips.has(replica)) return;
    for (const [kept, computed] of comparisons(tenantId)) {
      const shown = answer(state, kept);
      const is = answer(state, computed);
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

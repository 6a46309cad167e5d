import type { AnswerTypes, ColumnType, Query } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import { findRelation } from '../schema/relations.ts';
import type { QueryTable } from '../state/state.ts';
import type { QueryState } from './plan/prepare-query.ts';
import { answerColumns } from './query.ts';

function typesIn(state: QueryState, table: QueryTable | undefined, asked: Query): AnswerTypes {
  const types: Record<string, ColumnType> = { $version: 'int', $expiresAt: 'timestamp' };
  if (table === undefined) return { types };
  for (const { name, type } of answerColumns(table, asked, state)) if (name !== '') types[name] = type;
  if (asked.with === undefined) return { types };
  const related = new Map<string, AnswerTypes>();
  for (const [name, member] of Object.entries(asked.with)) {
    const found = findRelation(state, table, name);
    const other = found.ok ? found.value?.table : undefined;
    related.set(name, typesIn(state, other, { tenantId: asked.tenantId, table: name, ...(member !== true && member) }));
  }
  return { types, related };
}

/** The types in the answer to a query on a user's table or projection. Those of a system table are left out. */
export function answerTypes(state: QueryState, asked: Query): AnswerTypes {
  const key = namedKey(asked.tenantId, asked.table);
  return typesIn(state, state.tables.get(key) ?? state.projections.get(key)?.view, asked);
}

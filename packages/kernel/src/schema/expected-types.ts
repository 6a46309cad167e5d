import type { Column, KernelError } from '@kimberlite/language';
import { renamedId } from '@kimberlite/language/commands';
import { namedKey } from '@kimberlite/language/packed';
import { type ExpectedTypes, hasType } from '@kimberlite/language/values';
import type { Draft } from '../draft/draft.ts';
import { columnRenamed, unexpectedType } from '../rejections/reject-definition.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { rulesIn } from '../versions/rules.ts';
import { isUnaltered } from './replaced-settings.ts';

// A call's `types` are the column types that the client expects. They are checked each time a call is executed, because
// a table can change between any two calls.

function wasRenamed({ replaced }: TableState, name: string): boolean {
  const wanted = renamedId(name);
  return replaced.some(([id]) => id === wanted);
}

/**
 * Checks the types that a client expects against the schema. A missing table or column passes, unless the column was
 * renamed: the call itself will fail if it needs what is missing.
 */
export function typesProblem(
  schema: Pick<KernelState, 'tables' | 'projections'> &
    Partial<Pick<Draft, 'table'>> & { readonly version?: number | undefined },
  tenantId: number,
  types: ExpectedTypes,
): KernelError | undefined {
  for (const name in types) {
    // Prefer a draft's own lookup, which caches the latest table.
    const stored = schema.table?.(tenantId, name) ?? schema.tables.get(namedKey(tenantId, name));
    const table = stored ?? schema.projections.get(namedKey(tenantId, name))?.view;
    if (table === undefined) continue;
    const expected = types[name];
    for (const column in expected) {
      const place = table.places.get(column);
      if (place !== undefined) {
        const { type } = table.columns[place] as Column;
        const set = expected[column] as number;
        if (hasType(set, type, false)) continue;
        const isLoose = rulesIn(schema.version).acceptsLooseTimestamps && (!stored || isUnaltered(stored));
        if (!hasType(set, type, isLoose)) return unexpectedType(table, column, type);
      } else if (stored !== undefined && wasRenamed(stored, column)) return columnRenamed(table, column);
    }
  }
  return undefined;
}

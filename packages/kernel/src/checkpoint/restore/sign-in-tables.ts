import { namedKey } from '@kimberlite/language/packed';
import type { KernelState, TableState } from '../../state/state.ts';

// better-auth ends a session, or uses up a link, by deleting its row. A restore runs no application code, so it
// recognises those tables by their columns. An application may rename the tables and the columns, but the types and
// their order then stay.

/** The columns that each model starts with. A test compares them with the tables of `defineAuth`. */
const models = {
  session: {
    expiresAt: 'timestamp',
    token: 'text',
    createdAt: 'timestamp',
    updatedAt: 'timestamp',
    ipAddress: 'text?',
    userAgent: 'text?',
  },
  verification: {
    identifier: 'text',
    value: 'text',
    expiresAt: 'timestamp',
    createdAt: 'timestamp',
    updatedAt: 'timestamp',
  },
};

function expiryByNames({ columns, places }: TableState, model: Readonly<Record<string, string>>): string | undefined {
  const fits = Object.entries(model).every(
    ([name, type]) => columns[places.get(name) ?? -1]?.type === type.replace('?', ''),
  );
  return fits ? 'expiresAt' : undefined;
}

/**
 * Recognises a table of sessions with renamed columns, and returns its expiry column. Types alone could match an
 * application's own table, so this also needs the index that `defineAuth` names.
 */
function expiryOfRenamedSessions({ tenantId, name, columns, indexes }: TableState): string | undefined {
  const types = columns.slice(1).map(({ type, nullable }) => (nullable ? `${type}?` : type));
  const fits = Object.values(models.session).every((type, place) => types[place] === type);
  return fits && indexes.includes(namedKey(tenantId, `${name}_unique_${columns[2]?.name}`))
    ? columns[1]?.name
    : undefined;
}

/** If the table holds better-auth's sessions or one-time links, the column that says when each expires. */
export function signInExpiryColumn({ tables }: Pick<KernelState, 'tables'>, table: TableState): string | undefined {
  if (!table.places.has('id') || !tables.has(namedKey(table.tenantId, 'authSecret'))) return undefined;
  return (
    expiryByNames(table, models.session) ?? expiryByNames(table, models.verification) ?? expiryOfRenamedSessions(table)
  );
}

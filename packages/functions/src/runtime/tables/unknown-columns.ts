import type { Row, Upsert } from '@kimberlite/kernel';
import type { PreparedTable } from './prepared-table.ts';
import type { Session } from './session.ts';

// An upsert replaces its whole row, so an older module would reset the columns that a newer release has added. This
// file copies their current values into the upsert. The `merge` option is no substitute, because it would also keep the
// row's expiry, and the known columns that the upsert omits.

/** The stored names of the columns that an upsert keeps, or null if there are none. */
export function unknownColumns({ reader, tables }: Session, table: PreparedTable): readonly string[] | null {
  const stored = tables.keepsUnknownColumns ? reader.table?.(table.name) : undefined;
  if (stored === undefined || reader.state === undefined) return null;
  if (stored.places.size === table.layout?.names.length && table.matches(stored)) return null;
  const definition = table.layout?.definition ?? tables.definitions.get(table.name);
  if (definition === undefined) return null;
  const { toShown } = tables.namesOf(reader.state, stored, definition);
  const unknown = [...stored.places.keys()].filter((name) => {
    const shown = toShown.get(name);
    return shown === null || !Object.hasOwn(definition.columns, shown ?? name);
  });
  return unknown.length === 0 ? null : unknown;
}

const pick = (row: Row, names: readonly string[]): Row =>
  Object.fromEntries(names.map((name) => [name, row[name] ?? null]));

/** Adds the present values of these columns to an upsert, if its row exists. */
export function withKeptColumns(session: Session, upsert: Upsert, kept: readonly string[]): Upsert {
  const { reader } = session;
  const { columns = [], inKey = [] } = reader.table?.(upsert.table) ?? {};
  const key = Object.fromEntries(
    columns
      .filter((_, place) => inKey[place])
      .map(({ name, default: fallback }) => [
        name,
        (Object.hasOwn(upsert.row, name) ? upsert.row[name] : fallback) ?? null,
      ]),
  );
  // Without a full primary key there is no old row: either the key will be generated, or the write will be rejected.
  if (Object.values(key).includes(null)) return upsert;
  // Count this read towards the run's limit if the upsert has `returning`. Each write gets one uncounted read, which
  // `returning` already uses.
  if (upsert.returning !== undefined) session.countRead();
  const old = session.take(reader.get(upsert.table, key));
  return old === null ? upsert : { ...upsert, row: { ...pick(old, kept), ...upsert.row } };
}

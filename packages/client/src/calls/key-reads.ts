import type { Query, Row } from '@kimberlite/language';
import { keyQuery } from '@kimberlite/wire/client';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import type { GetOptions } from './call-types.ts';
import type { Executor } from './executor.ts';
import { internals } from './internals.ts';
import { answerOf, levelOf, withBigints } from './read-results.ts';
import { type RowMapping, withExpected } from './row-mapping.ts';

// Implements `Table.get`. Sending it in the compact encoding needs the driver, which is not part of a database's public
// interface.

function onlyRow(rows: readonly Row[], table: string): Row | null {
  if (rows.length < 2) return rows[0] ?? null;
  const rule = `matches several rows of "${table}"; give every column of the primary key, or use query`;
  throw new KimberliteError(invalidOption(`key: ${rule}`));
}

const checked = (query: Query, mapping: RowMapping | undefined): Query =>
  withExpected(query, mapping?.queryTypes(query));

export function readByKey(
  database: Executor,
  { tenantId, name: table }: { readonly tenantId: number; readonly name: string },
  key: unknown,
  options: GetOptions = {},
  mapping?: RowMapping,
): Promise<Row | null> {
  // Not an async function, which would add a suspended frame to every pending read.
  try {
    // Refuse an empty key. It would match every row, and so silently return the row of a table that has only one.
    if (typeof key !== 'object' || key === null || Object.keys(key).length === 0) {
      throw new KimberliteError(invalidOption('key: must name the columns of the primary key, such as { id: 1 }'));
    }
    const { select } = options;
    const own = internals.get(database);
    const packed = own?.driver.encodeGet(tenantId, table, key, select) ?? null;
    if (own === undefined || packed === null || (mapping !== undefined && select?.some((name) => name.includes('.')))) {
      return database
        .query(checked(keyQuery(tenantId, table, key, select), mapping), options)
        .then(({ rows }) => onlyRow(rows, table));
    }
    return own.driver.query(packed, levelOf(options.consistency), options, tenantId).then((result) => {
      const { rows, types } = answerOf(result).answer;
      const row = onlyRow(rows, table);
      const shown = row !== null && own.ints === 'bigint' ? withBigints(row, types) : row;
      if (row === null || mapping === undefined || mapping.isSettled(types, select)) return shown;
      // Read again only to have the cluster check the column types. Keep the first read's row, because the second could
      // show writes that the caller has issued in between.
      return database.query(checked(keyQuery(tenantId, table, key, select), mapping), options).then(() => shown);
    });
  } catch (error) {
    return Promise.reject(error);
  }
}

import type { Executor } from '../calls/executor.ts';
import { internals } from '../calls/internals.ts';
import { LooseValues } from '../calls/loose-values.ts';
import type { ClientMapping } from '../calls/row-mapping.ts';
import type { TableDefinition } from '../schema/define-table.ts';
import { schemaMapping } from '../schema/schema-mapping.ts';

/**
 * The table that a handle reads and writes. `mapping` converts its rows, and exists only for a table that was given as
 * a definition instead of a name.
 */
export interface Target {
  readonly database: Executor;
  readonly tenantId: number;
  readonly name: string;
  readonly mapping: ClientMapping | undefined;
}

export function targetOf(database: Executor, tenantId: number, table: string | TableDefinition): Target {
  // Treat anything but a definition as a name. If it is not a string, validation reports that at the first call.
  if (typeof table !== 'object' || table === null) return { database, tenantId, name: table, mapping: undefined };
  return { database, tenantId, name: table.name, mapping: mappingOf(database, table) };
}

/** Caches the mapping of each definition, because a transaction asks for those of its tables on every call. */
const mappings = new WeakMap<Executor, WeakMap<TableDefinition, ClientMapping>>();

function mappingOf(database: Executor, table: TableDefinition): ClientMapping {
  let known = mappings.get(database);
  if (known === undefined) mappings.set(database, (known = new WeakMap()));
  let mapping = known.get(table);
  if (mapping === undefined) {
    const client = internals.get(database);
    const cluster = client?.driver ?? { acceptsTypes: false };
    mapping = { loose: new LooseValues(database, cluster), ...schemaMapping(table, client, cluster) };
    known.set(table, mapping);
  }
  return mapping;
}

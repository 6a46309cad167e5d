import { isDeepStrictEqual } from 'node:util';
import type { Command } from '@kimberlite/kernel';
import { ask, type Reader } from '@kimberlite/tooling';
import { toJson, validate } from '@kimberlite/wire';

// An import skips a table, index or projection whose name is taken. That is right only if the existing one serves the same
// purpose: under another primary key, for example, the imported rows would overwrite each other.

interface Definition {
  readonly tenantId: number;
  readonly kind: keyof typeof catalogues;
  readonly name: string;
  /** The columns of its catalogue row that must match. */
  readonly fields: Readonly<Record<string, unknown>>;
}

const catalogues = { table: '$tables', index: '$indexes', projection: '$projections' } as const;

function definitionOf(command: Command): Definition | null {
  if (command.type === 'CreateTable') {
    // The other columns may differ after an AlterTable. The cluster rejects a row that does not fit them.
    const { tenantId, table, primaryKey } = command;
    return { tenantId, kind: 'table', name: table, fields: { primaryKey } };
  }
  if (command.type === 'CreateIndex') {
    const { tenantId, index, table, columns, unique } = command;
    // An existing unique index also serves as a plain one.
    return { tenantId, kind: 'index', name: index, fields: { table, columns, ...(unique && { unique }) } };
  }
  if (command.type !== 'CreateProjection') return null;
  const { tenantId, projection, table, groupBy, aggregates } = command;
  return { tenantId, kind: 'projection', name: projection, fields: { table, groupBy, aggregates } };
}

/** How the existing object differs from the one that `command` would have created, or null if it is compatible. */
export async function definitionConflict(client: Reader, command: unknown): Promise<string | null> {
  const valid = validate(command);
  const definition = valid.ok ? definitionOf(valid.value) : null;
  if (definition === null) return null;
  const { tenantId, kind, name, fields } = definition;
  const [existing] = (await ask(client, { tenantId, table: catalogues[kind], where: { [kind]: name } })).rows;
  const fix = 'drop it or use another name';
  if (existing === undefined) return `the name of the ${kind} "${name}" is taken by another kind of object; ${fix}`;
  for (const [field, wanted] of Object.entries(fields)) {
    if (isDeepStrictEqual(existing[field], toJson(wanted))) continue;
    return `the existing ${kind} "${name}" has ${field} ${JSON.stringify(existing[field])}, not ${JSON.stringify(wanted)}; ${fix}`;
  }
  return null;
}

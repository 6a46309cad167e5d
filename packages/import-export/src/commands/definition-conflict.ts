import { isDeepStrictEqual } from 'node:util';
import { isObject } from '@kimberlite/base/internal';
import type { Column, Command, CreateTable } from '@kimberlite/kernel';
import { ask, type ColumnShape, type Reader } from '@kimberlite/tooling';
import { toJson, validate } from '@kimberlite/wire';

// An import skips a table, index or projection whose name is taken. That is right only if the existing one serves the
// same purpose: under another primary key, for example, the imported rows would overwrite each other.

type Row = Readonly<Record<string, unknown>>;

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
    // Compare only the primary key. The other columns may differ after an AlterTable, and the cluster rejects a row
    // that does not fit them.
    const { tenantId, table, primaryKey } = command;
    return { tenantId, kind: 'table', name: table, fields: { primaryKey } };
  }
  if (command.type === 'CreateIndex') {
    const { tenantId, index, table, columns, unique, ignoreCase = false, search = false } = command;
    // An existing unique index also serves as a plain one.
    return {
      tenantId,
      kind: 'index',
      name: index,
      fields: { table, columns, ignoreCase, search, ...(unique && { unique }) },
    };
  }
  if (command.type !== 'CreateProjection') return null;
  const { tenantId, projection, table, groupBy, aggregates } = command;
  return { tenantId, kind: 'projection', name: projection, fields: { table, groupBy, aggregates } };
}

const show = (value: unknown): string => JSON.stringify(value);

/**
 * Normalizes a `where` for comparison with the cluster's copy, which may be spelled differently. `{ eq: x }` becomes
 * `x`, and JSON paths lose their dots, brackets and quotes.
 */
function comparable(where: unknown): unknown {
  if (Array.isArray(where)) return where.map(comparable);
  if (!isObject(where)) return where;
  const members = Object.entries(where).map(([name, member]) => [name.replaceAll(/[.[\]"']/g, ''), comparable(member)]);
  return members.length === 1 && 'eq' in where ? members[0]?.[1] : Object.fromEntries(members);
}

/**
 * How a table's references or checks differ from those that a file names. `isRequired` makes a missing one a
 * difference.
 */
function namedConflict(existing: Row, kind: 'reference' | 'check', wanted: Row, isRequired: boolean): string | null {
  const present = new Map(Object.entries(existing[`${kind}s`] ?? {}));
  const table = `the existing table "${String(existing['table'])}"`;
  for (const [name, definition] of Object.entries(toJson(wanted) as Row)) {
    const found: unknown = present.get(name);
    if (found === undefined && isRequired)
      return `${table} has no ${kind} "${name}"; add it with AlterTable, or remove it from this line`;
    if (found !== undefined && !isDeepStrictEqual(found, definition))
      return `${table} has the ${kind} "${name}" as ${show(found)}, not ${show(definition)}; drop it, or change this line`;
  }
  return null;
}

/**
 * Describes how the existing column, `found`, lacks a rule that the file defines for it, or returns null. The import
 * must check this itself, because the cluster would accept the rows anyway.
 */
function lackedRule({ type, values, generated }: Column, found: ColumnShape): string | null {
  const foundType = found.type.replace('?', '');
  // A bytes column must match in both directions. Bytes are written as base64, so text and bytes columns would silently
  // accept each other's values.
  const mustMatch = type === 'decimal' || type === 'uuid' || type === 'bytes' || foundType === 'bytes';
  if (mustMatch && foundType !== type) return `has the type ${foundType}, not ${type}`;
  if (generated === 'uuid' && found.generated !== generated) return 'does not generate uuids';
  if (values === undefined || isDeepStrictEqual(new Set(values), new Set(found.values))) return null;
  return `allows ${found.values === undefined ? 'all values' : show(found.values)}, not ${show(values)}`;
}

function tableConflict({ table, columns, references = {}, checks = {} }: CreateTable, existing: Row): string | null {
  for (const column of columns) {
    const found = (existing['columns'] as readonly ColumnShape[]).find(({ name }) => name === column.name);
    const lacked = found === undefined ? null : lackedRule(column, found);
    if (lacked !== null)
      return `column "${column.name}" of the existing table "${table}" ${lacked}; change the table or this line`;
  }
  return namedConflict(existing, 'reference', references, true) ?? namedConflict(existing, 'check', checks, true);
}

/** The references or checks that an AlterTable adds to a table which has them already, and does not replace. */
function repeated(command: Row, existing: Row, kind: 'References' | 'Checks'): Row {
  const replaced = (command[`drop${kind}`] ?? []) as readonly string[];
  const present = (existing[kind.toLowerCase()] ?? {}) as Row;
  return Object.fromEntries(
    Object.entries(command[`add${kind}`] ?? {}).filter(
      ([name]) => Object.hasOwn(present, name) && !replaced.includes(name),
    ),
  );
}

/** How the constraints that an AlterTable adds differ from those of the same names in a row of `$tables`, or null. */
export function constraintConflict(command: Row, existing: Row): string | null {
  const valid = validate(command);
  const normal = valid.ok ? { ...valid.value } : command;
  return (
    namedConflict(existing, 'reference', repeated(normal, existing, 'References'), false) ??
    namedConflict(existing, 'check', repeated(normal, existing, 'Checks'), false)
  );
}

/** An AlterTable without the constraints that a row of `$tables` lists. */
export function withoutExisting(command: Row, existing: Row): Row {
  const rest = { ...command };
  for (const kind of ['References', 'Checks'] as const) {
    const there = repeated(command, existing, kind);
    const added = Object.entries(command[`add${kind}`] ?? {}).filter(([name]) => !Object.hasOwn(there, name));
    if (added.length > 0) rest[`add${kind}`] = Object.fromEntries(added);
    else delete rest[`add${kind}`];
  }
  return rest;
}

/** How the existing object differs from the one that `command` would have created, or null if it is compatible. */
export async function definitionConflict(client: Reader, command: unknown): Promise<string | null> {
  const valid = validate(command);
  const definition = valid.ok ? definitionOf(valid.value) : null;
  if (!valid.ok || definition === null) return null;
  const { tenantId, kind, name, fields } = definition;
  const [existing] = (await ask(client, { tenantId, table: catalogues[kind], where: { [kind]: name } })).rows;
  const fix = 'drop it or use another name';
  if (existing === undefined) return `the name of the ${kind} "${name}" is taken by another kind of object; ${fix}`;
  for (const [field, wanted] of Object.entries(fields)) {
    // A node of an earlier release does not list `ignoreCase` or `search`.
    const found = existing[field] ?? false;
    if (isDeepStrictEqual(found, toJson(wanted))) continue;
    return `the existing ${kind} "${name}" has ${field} ${show(found)}, not ${show(wanted)}; ${fix}`;
  }
  if (valid.value.type === 'CreateProjection') {
    const [found, wanted] = [existing['where'] ?? {}, toJson(valid.value.where ?? {})];
    if (!isDeepStrictEqual(comparable(found), comparable(wanted)))
      return `the existing projection "${name}" has where ${show(found)}, not ${show(wanted)}; ${fix}`;
  }
  return valid.value.type === 'CreateTable' ? tableConflict(valid.value, existing) : null;
}

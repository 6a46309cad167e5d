import type { Grant } from '@kimberlite/base';
import { cascadeTables, type ClientCommand, connectedTables, type KernelState, queryTables } from '@kimberlite/kernel';
import { firstDenial, tableDenial } from './rules.ts';

// A token that lists its tables must also list those that a command or query reaches through references. Unlike the
// other rules, these depend on the schema. They apply after the others have passed, so the tenant is the token's own.
// Every replica applies them again when a command commits, so a change to them needs a protocol version.

export type Schema = Pick<KernelState, 'tables'>;

interface Unlisted {
  readonly table: string;
  /** How the table is reached, as the start of a denial. */
  readonly how: string;
}

function firstUnlisted(listed: readonly string[], reached: readonly string[], how: string): Unlisted | null {
  const table = reached.find((name) => !listed.includes(name));
  return table === undefined ? null : { table, how };
}

function unlistedInQuery(listed: readonly string[], query: unknown, schema: Schema): Unlisted | null {
  const own = (query as { readonly table?: unknown } | null)?.table;
  const others = queryTables(schema, query).filter((table) => table !== own);
  return firstUnlisted(listed, others, 'the query follows a reference');
}

/** The first table outside the list that the command can reach through references. */
export function unlistedInCommand(listed: readonly string[], command: ClientCommand, schema: Schema): Unlisted | null {
  if (command.type === 'Query') return unlistedInQuery(listed, command.query, schema);
  if (command.type === 'Transaction') {
    return (
      firstDenial(command.commands, (part) => unlistedInCommand(listed, part, schema)) ??
      firstDenial(command.reads ?? [], ({ query }) => (query ? unlistedInQuery(listed, query, schema) : null))
    );
  }
  if (!('table' in command)) return null;
  const { type, tenantId, table } = command;
  if (type === 'CreateTable' || type === 'AlterTable') {
    const added = Object.values((type === 'CreateTable' ? command.references : command.addReferences) ?? {});
    // Adding a reference needs rights on all connected tables, because rows that are already set to expire could
    // cascade along it.
    const ends = added.length === 0 ? [] : [table, ...added.map((reference) => reference.table)];
    return firstUnlisted(listed, connectedTables(schema, tenantId, ends), 'the reference connects further tables');
  }
  if (type === 'UpdateWhere' || type === 'DeleteWhere') {
    const unlisted = unlistedInQuery(listed, command, schema);
    if (unlisted !== null) return unlisted;
  }
  const isDelete = type === 'Delete' || type === 'DeleteWhere';
  const { ttlMs, expiresAt } = command as { readonly ttlMs?: unknown; readonly expiresAt?: unknown };
  if (!isDelete && (ttlMs ?? expiresAt ?? null) === null) return null;
  const how = `${isDelete ? type : 'the expiry'} can cascade to another table`;
  return firstUnlisted(listed, cascadeTables(schema, tenantId, table), how);
}

const denialOf = (grant: Grant, unlisted: Unlisted | null): string | null =>
  unlisted && tableDenial(grant, `${unlisted.how}, and`, grant.role, unlisted.table);

/**
 * Why the token may not read a table that the query reaches through references, or null. `query` is decoded but need
 * not be valid.
 */
export const relatedQueryDenial = (grant: Grant, query: unknown, schema: Schema): string | null =>
  grant.tables && denialOf(grant, unlistedInQuery(grant.tables, query, schema));

export const relatedCommandDenial = (grant: Grant, command: ClientCommand, schema: Schema): string | null =>
  grant.tables && denialOf(grant, unlistedInCommand(grant.tables, command, schema));

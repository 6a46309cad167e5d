import type { Grant } from '@kimberlite/base';
import { cascadeTables, type ClientCommand, connectedTables, type KernelState, queryTables } from '@kimberlite/kernel';
import { firstDenial, tableDenial } from './rules.ts';

// A token that lists its tables must also list those that a command or query reaches through references. Unlike the other rules,
// these depend on the schema. They apply after the others have passed, so the tenant is the token's own.

/** `query` is decoded but need not be valid. */
export function relatedQueryDenial(grant: Grant, query: unknown, state: KernelState): string | null {
  if (grant.tables === null) return null;
  const own = (query as { readonly table?: unknown } | null)?.table;
  return firstDenial(queryTables(state, query), (table) =>
    table === own ? null : tableDenial(grant, 'the query follows a reference, and', 'read', table),
  );
}

function cascadeDenial(grant: Grant, what: string, tenantId: number, table: string, state: KernelState): string | null {
  return firstDenial(cascadeTables(state, tenantId, table), (reached) =>
    tableDenial(grant, `${what} can cascade to another table, and`, 'write', reached),
  );
}

export function relatedCommandDenial(grant: Grant, command: ClientCommand, state: KernelState): string | null {
  if (grant.tables === null) return null;
  if (command.type === 'Query') return relatedQueryDenial(grant, command.query, state);
  if (command.type === 'Transaction') {
    return (
      firstDenial(command.commands, (part) => relatedCommandDenial(grant, part, state)) ??
      firstDenial(command.reads ?? [], ({ query }) => (query ? relatedQueryDenial(grant, query, state) : null))
    );
  }
  if (!('table' in command)) return null;
  const { type, tenantId, table } = command;
  if (type === 'CreateTable' || type === 'AlterTable') {
    const added = Object.values((type === 'CreateTable' ? command.references : command.addReferences) ?? {});
    // Commands that were admitted before the reference existed, and expiries that are set already, could follow it.
    const ends = added.length === 0 ? [] : [table, ...added.map((reference) => reference.table)];
    return firstDenial(connectedTables(state, tenantId, ends), (reached) =>
      tableDenial(grant, 'the reference connects further tables, and', 'admin', reached),
    );
  }
  if (type === 'UpdateWhere' || type === 'DeleteWhere') {
    const { where, orderBy } = command;
    const denial = relatedQueryDenial(grant, { tenantId, table, where, orderBy }, state);
    if (denial !== null) return denial;
  }
  if (type === 'Delete' || type === 'DeleteWhere') return cascadeDenial(grant, type, tenantId, table, state);
  const { ttlMs, expiresAt } = command as { readonly ttlMs?: unknown; readonly expiresAt?: unknown };
  return (ttlMs ?? expiresAt ?? null) === null ? null : cascadeDenial(grant, 'the expiry', tenantId, table, state);
}

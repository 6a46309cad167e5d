import { type Grant, type Role, roles } from '@kimberlite/base';
import {
  type Access,
  type ClientCommand,
  type CommandDefinition,
  commandDefinitions,
  type CommandOf,
  type CommandWith,
  type CreateTable,
  isRecord,
} from '@kimberlite/kernel';

// The authorization rules. Each function returns why the grant is not enough, or null. Whatever has no rule is denied.

/** The operation reaches every tenant, or every table of its tenant. */
const all = Symbol('all');

/** Characters of an unvalidated table name that a denial repeats. */
const shownLengthMax = 128;

/**
 * Why the grant lacks `role` on this tenant and table, or null if it has it. `tenantId` and `table` may be unvalidated,
 * because anything but an exact match needs an unlimited grant.
 */
function need(grant: Grant, what: string, role: Role, tenantId: unknown, table: unknown): string | null {
  if (roles.indexOf(grant.role) < roles.indexOf(role)) {
    return `${what} needs a token with the ${role} role, but this one has the ${grant.role} role`;
  }
  if (grant.tenantId !== 'all' && grant.tenantId !== tenantId) {
    const wanted = typeof tenantId === 'number' && tenantId > 0 ? `tenant ${tenantId}` : 'all tenants';
    return `${what} needs a token for ${wanted}, but this one is limited to tenant ${grant.tenantId}`;
  }
  if (grant.tables === null || (typeof table === 'string' && grant.tables.includes(table))) return null;
  const wanted = typeof table === 'string' ? JSON.stringify(table.slice(0, shownLengthMax)) : 'all tables';
  return `${what} needs a token for ${wanted}, but this one is limited to other tables`;
}

/** Like `need`, for a topic. A token without a list of topics names them in its list of tables. */
function needTopic(grant: Grant, what: string, role: Role, tenantId: unknown, topic: unknown): string | null {
  const { tables, topics } = grant;
  if (tables === null || topics === undefined) return need(grant, what, role, tenantId, topic);
  const denial = need({ ...grant, tables: null }, what, role, tenantId, all);
  if (denial !== null || (typeof topic === 'string' && topics.includes(topic))) return denial;
  const wanted =
    typeof topic === 'string' ? `the topic ${JSON.stringify(topic.slice(0, shownLengthMax))}` : 'all topics';
  return `${what} needs a token for ${wanted}, but this one is limited to other topics`;
}

/** Why the token lacks this role on a table of its own tenant, or null. */
export const tableDenial = (grant: Grant, what: string, role: Role, table: string): string | null =>
  need(grant, what, role, grant.tenantId, table);

/**
 * Why the grant does not allow an operation on the whole cluster, such as reading its status or changing its members,
 * or null.
 */
export const clusterDenial = (grant: Grant, what: string, right: Role | 'deploy'): string | null => {
  if (right !== 'deploy') return need(grant, what, right, all, all);
  if (grant.deploy === true) return need(grant, what, 'admin', all, all);
  return `${what} needs a token with the deploy right; create one with \`kimberlite token create --role admin --deploy\``;
};

/**
 * Why the grant may not call this function, or null. A token's `tables` list also limits the functions that it may
 * call. Two calls are exempt: a null `name`, which lists the functions, and `_batch`, whose queries the function runner
 * checks one by one.
 */
export const callDenial = (grant: Grant, tenantId: unknown, name: unknown): string | null =>
  need(name === null || name === '_batch' ? { ...grant, tables: null } : grant, 'the function', 'call', tenantId, name);

type Rule<C> = (grant: Grant, command: C) => string | null;

function accessDenial(grant: Grant, command: ClientCommand, { role, on }: Access): string | null {
  if (on === 'cluster') return clusterDenial(grant, command.type, role);
  if (on === 'topic') return needTopic(grant, command.type, role, member(command, 'tenantId'), member(command, on));
  return need(grant, command.type, role, member(command, 'tenantId'), on === 'tenant' ? all : member(command, on));
}

/**
 * Whether this is exactly the table that the SDK creates for a tenant's first lock. The write role may take locks, so
 * it may create this table.
 */
const isLockTable = ({ table, columns, primaryKey, references, checks }: CreateTable): boolean =>
  table === '_locks' &&
  (references ?? checks) === undefined &&
  primaryKey.join() === 'name' &&
  columns.map(({ name }) => name).join() === 'name,holder' &&
  columns.every(
    (column) => column.type === 'text' && !column.nullable && (column.default ?? column.values) === undefined,
  );

/** Requires the admin role on each referenced table, because a reference restricts what can be done to that table. */
const parentsDenial = (grant: Grant, references: CreateTable['references'] = {}): string | null =>
  firstDenial(Object.values(references), ({ table }) => tableDenial(grant, 'a reference', 'admin', table));

type CustomType = CommandWith<{ access: 'custom' }>['type'];

/** The rules that depend on a command's content. The other commands' definitions state theirs. */
const customRules: { readonly [Type in CustomType]: Rule<CommandOf<Type>> } = {
  Query: (grant, { query }) => queryDenial(grant, query),
  Transaction: (grant, { type, tenantId, if: preconditions, commands, reads = [] }) =>
    firstDenial([...preconditions, ...commands], (part) =>
      'table' in part ? need(grant, type, 'write', tenantId, part.table) : null,
    ) ??
    firstDenial(commands, (command) => commandDenial(grant, command)) ??
    firstDenial(reads, ({ table, query }) =>
      query !== undefined
        ? queryDenial(grant, query)
        : table === undefined
          ? null
          : need(grant, type, 'read', tenantId, table),
    ) ??
    // A transaction without commands is not covered by the checks of its parts, so check the role here.
    (commands.length > 0 ? null : need({ ...grant, tables: null }, type, 'write', tenantId, all)),
  // A reader must not write through a mutation.
  Invoke: (grant, { tenantId, name }) =>
    grant.role === 'read' && grant.alsoCalls !== true
      ? 'a mutation needs a token with the call or write role, but this one has the read role'
      : callDenial(grant, tenantId, name),
  // A timer needs rights on all tables, because the whole tenant shares timer names. It needs the admin role, whose
  // commands are audited, if it repeats, because it then outlives every token. It also needs that role to call a
  // mutation, because a timer may call any.
  Schedule: (grant, { type, tenantId, everyMs, call, commands, origin, scheduledAt, failed }) =>
    // Only an admin may set the fields that record a timer's history: `origin`, `scheduledAt` and `failed`. After
    // revoking a token, an operator finds its timers by `scheduledAt`, so a writer must not be able to forge that.
    ((origin ?? scheduledAt ?? failed) === undefined
      ? null
      : need(grant, 'an imported timer', 'admin', tenantId, all)) ??
    (everyMs === undefined && call === undefined
      ? need(grant, type, 'write', tenantId, all)
      : need(
          grant,
          call === undefined ? 'a repeating timer' : 'a timer that calls a mutation',
          'admin',
          tenantId,
          all,
        )) ??
    firstDenial(commands, (part) => commandDenial(grant, part)),
  CreateTable: (grant, command) =>
    need(grant, command.type, isLockTable(command) ? 'write' : 'admin', command.tenantId, command.table) ??
    parentsDenial(grant, command.references),
  AlterTable: (grant, { type, tenantId, table, addReferences }) =>
    need(grant, type, 'admin', tenantId, table) ?? parentsDenial(grant, addReferences),
  CreateProjection: (grant, { type, tenantId, table, projection }) =>
    need(grant, type, 'admin', tenantId, table) ?? need(grant, type, 'admin', tenantId, projection),
  StoreRelease: (grant, { type }) => clusterDenial(grant, type, 'deploy'),
  // Revocations need an admin of all tenants, because one can cover an operator's token.
  CarryOver: (grant, { type, tenantId, revocations }) =>
    need(grant, type, 'admin', revocations.length > 0 ? all : tenantId, all),
  // Any writer of a tenant can take its idempotency keys.
  ClaimKey: (grant, { type, tenantId }) =>
    tenantId === 0
      ? clusterDenial(grant, type, 'admin')
      : need({ ...grant, tables: null }, type, 'write', tenantId, all),
};

export function firstDenial<T, Denial>(parts: readonly T[], check: (part: T) => Denial | null): Denial | null {
  for (const part of parts) {
    const denial = check(part);
    if (denial !== null) return denial;
  }
  return null;
}

/**
 * Denies a call whose expected column `types` name a table that the token does not cover. A mismatch is rejected with
 * the column's real type, which would reveal that table's schema.
 */
function typesDenial(grant: Grant, what: string, call: unknown): string | null {
  const types = grant.tables === null ? undefined : member(call, 'types');
  if (!isRecord(types)) return null;
  return firstDenial(Object.keys(types), (table) => tableDenial(grant, what, 'read', table));
}

export const commandDenial = (grant: Grant, command: ClientCommand): string | null =>
  ruleDenial(grant, command) ?? typesDenial(grant, command.type, command);

function ruleDenial(grant: Grant, command: ClientCommand): string | null {
  const { access } = (commandDefinitions[command.type] as CommandDefinition | undefined) ?? { access: 'internal' };
  if (access === 'internal') return `${command.type} has no authorization rule`;
  if (access !== 'custom') return accessDenial(grant, command, access);
  return (customRules[command.type as CustomType] as Rule<ClientCommand>)(grant, command);
}

const anyWriter: Grant = { role: 'write', tenantId: 'all', tables: null };

export const needsAdmin = (command: ClientCommand): boolean => commandDenial(anyWriter, command) !== null;

const member = (value: unknown, name: string): unknown =>
  typeof value === 'object' && value !== null ? (value as Record<string, unknown>)[name] : undefined;

/** Any token of the tenant passes, whichever tables it is limited to. */
const tenantReaderDenial = ({ role, tenantId: own }: Grant, what: string, tenantId: unknown): string | null =>
  need({ role, tenantId: own, tables: null }, what, 'read', tenantId, all);

/** Why the grant does not allow the query, or null. `query` is decoded but need not be valid. */
export const queryDenial = (grant: Grant, query: unknown): string | null =>
  sourceDenial(grant, query) ?? typesDenial(grant, 'the query', query);

function sourceDenial(grant: Grant, query: unknown): string | null {
  const tenantId = member(query, 'tenantId');
  const table = member(query, 'table');
  if (typeof table !== 'string' || !table.startsWith('$')) return need(grant, 'the query', 'read', tenantId, table);
  switch (table) {
    case '$tenants':
    case '$timers':
    case '$actions':
    case '$signOuts':
    case '$issuedIds':
      return need(grant, table, 'read', tenantId, all);
    case '$tables':
    case '$indexes':
    case '$projections': {
      // A token for some tables may read their definitions, by asking for one of them by name.
      const condition = member(member(query, 'where'), table === '$projections' ? 'projection' : 'table');
      // Let any reader of the tenant ask for the empty name. No table has it, so the answer holds only a position,
      // which a subscription needs to start.
      if (condition === '') return tenantReaderDenial(grant, table, tenantId);
      // A case-insensitive condition needs rights on all tables, because it can also match tables that the token does
      // not list.
      if (member(condition, 'ignoreCase') === true) return need(grant, table, 'read', tenantId, all);
      return need(grant, table, 'read', tenantId, member(condition, 'eq') ?? condition);
    }
    case '$releases':
      return clusterDenial(grant, table, 'deploy');
    default:
      return clusterDenial(grant, 'this system table', 'admin');
  }
}

/**
 * Why the grant does not allow the watch, or null. `filter` is decoded but need not be valid. A filter without a table
 * watches all tables.
 */
export const watchDenial = (grant: Grant, filter: unknown): string | null =>
  channelDenial(grant, filter) ?? typesDenial(grant, 'the watch', filter);

function channelDenial(grant: Grant, filter: unknown): string | null {
  const [tenantId, table, topic, inbox] = ['tenantId', 'table', 'topic', 'inbox'].map((name) => member(filter, name));
  if (table != null || (topic === undefined && inbox === undefined))
    return need(grant, 'the watch', 'read', tenantId, table);
  if (topic !== undefined)
    return needTopic(grant, 'the subscription', 'read', tenantId, inbox === undefined ? topic : all);
  const isOwn = typeof inbox === 'string' && inbox === member(grant, 'subject');
  return isOwn
    ? tenantReaderDenial(grant, 'the inbox', tenantId)
    : need(grant, "an inbox other than the token's subject", 'read', tenantId, all);
}

/** A notice reports a tenant's use of its quota, which a token that may only call functions must not learn. */
export const mayReceiveNotice = (grant: Grant, tenantId: number | undefined): boolean =>
  grant.role !== 'call' && (grant.tenantId === 'all' || grant.tenantId === tenantId);

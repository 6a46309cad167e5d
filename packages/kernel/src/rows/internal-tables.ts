import type { Column, ColumnType } from '@kimberlite/language';

// Timers, actions and messages are stored as rows and changes, so encoding, hashing, audits, accounting and erasure
// cover them. No command can name these tables, because a valid name does not start with "$". Their columns are a
// stored format.

const column = (name: string, type: ColumnType, nullable = false): Column => ({ name, type, nullable });

/**
 * A tenant's timers, created by its first Schedule. A row's expiry is the time at which the timer next needs attention.
 */
export const timersTable = '$timers';

export const timerColumns: readonly Column[] = [
  column('timer', 'text'),
  column('state', 'text'),
  column('dueAt', 'timestamp', true),
  column('everyMs', 'int', true),
  column('scheduledAt', 'timestamp'),
  column('session', 'int'),
  column('runs', 'int'),
  column('failures', 'int'),
  column('missed', 'int'),
  column('lastRunAt', 'timestamp', true),
  column('lastPosition', 'int', true),
  column('lastError', 'text', true),
  column('lastErrorPart', 'text', true),
  // The packed work that the timer runs, or null once it has succeeded. Only a query that selects this column by name
  // sees it.
  column('transaction', 'bytes', true),
];

/**
 * Queues a tenant's timers that wait for a retry, by function. The table is created when the first timer needs it. No
 * query reads it.
 */
export const retriesTable = '$retries';

/** The first three columns form the primary key. */
export const retryColumns: readonly Column[] = [
  column('function', 'text'),
  column('place', 'timestamp'),
  column('timer', 'text'),
  column('since', 'timestamp'),
];

/**
 * A tenant's started actions. A row's expiry time is the action's next deadline: when it may start, when the lease of
 * the node that runs it ends, or when the record of its failure is removed.
 */
export const actionsTable = '$actions';

export const actionColumns: readonly Column[] = [
  column('runId', 'text'),
  column('action', 'text'),
  column('state', 'text'),
  column('attempt', 'int'),
  column('failures', 'int'),
  column('attempts', 'int'),
  column('backoffMs', 'int'),
  column('startedAt', 'timestamp'),
  column('dueAt', 'timestamp', true),
  column('lastError', 'text', true),
  column('holder', 'text', true),
  column('caller', 'json'),
  column('input', 'text'),
];

/**
 * Two indexes of `$actions`: the actions that are due and wait for a node to take them, and the actions that have
 * failed. No query reads them.
 */
export const readyActionsTable = '$readyActions';
export const failedActionsTable = '$failedActions';

/** All three columns form the primary key. */
export const actionListColumns: readonly Column[] = [
  column('action', 'text'),
  column('since', 'timestamp'),
  column('runId', 'text'),
];

/** The subjects and sessions that a tenant has revoked. */
export const signOutsTable = '$signOuts';

/** The first two columns form the primary key. */
export const signOutColumns: readonly Column[] = [column('kind', 'text'), column('name', 'text'), column('at', 'int')];

/**
 * The highest generated id of each table that was lost by restoring to a point before its creation. If the table is
 * created again, it does not reuse those ids.
 */
export const issuedIdsTable = '$issuedIds';
export const issuedIdColumns: readonly Column[] = [column('table', 'text'), column('lastId', 'int')];

/**
 * The columns of the internal tables that a tenant's state can hold. They have no history, and do not count as tables.
 */
export const internalColumns: ReadonlyMap<string, readonly Column[]> = new Map([
  [timersTable, timerColumns],
  [retriesTable, retryColumns],
  [actionsTable, actionColumns],
  [readyActionsTable, actionListColumns],
  [failedActionsTable, actionListColumns],
  [signOutsTable, signOutColumns],
  [issuedIdsTable, issuedIdColumns],
]);

export const isInternalTable = (name: string): boolean => name[0] === '$' && internalColumns.has(name);

/** The internal tables that queries read, and that a node can hold at one position for an export. */
export const heldTables: readonly string[] = [timersTable, actionsTable];

/**
 * The working data of a move (see `move-tables.ts`). Tenant 0 holds these, each with the moving tenant's id after its
 * name.
 */
export const moveTableKinds = ['$journal', '$redefined', '$fragments'] as const;
export type MoveTableKind = (typeof moveTableKinds)[number];

export const moveTableColumns: readonly Column[] = [
  column('sequence', 'int'),
  column('table', 'text'),
  column('textWork', 'int'),
  column('data', 'bytes'),
];

const isMoveTable = (name: string): boolean =>
  moveTableKinds.some((kind) => name.startsWith(kind) && /^\d+$/.test(name.slice(kind.length)));

/**
 * The table of what `kimberlite deploy` has stored, keyed by `name`. It belongs to tenant 0, which stands for the
 * cluster itself, so no handler, import or move reaches it.
 */
export const releasesTable = '$releases';
export const releaseColumns: readonly Column[] = [column('name', 'text'), column('data', 'bytes')];

/**
 * The tenants that were lost by restoring to a point before their creation. `lastIds` holds their tables' highest
 * generated ids as JSON text. The table belongs to tenant 0, the cluster itself, and no query reads it.
 */
export const lostTenantsTable = '$lostTenants';
export const lostTenantColumns: readonly Column[] = [
  column('tenantId', 'int'),
  column('nameHash', 'text'),
  column('lastIds', 'text'),
];

const namedClusterTables = new Map([
  [releasesTable, releaseColumns],
  [lostTenantsTable, lostTenantColumns],
]);

/** The columns of an internal table of tenant 0, which stands for the cluster itself. Undefined for any other name. */
export const clusterColumns = (name: string): readonly Column[] | undefined =>
  isMoveTable(name) ? moveTableColumns : namedClusterTables.get(name);

/** A message has either a topic or an inbox. */
export const messageColumns: readonly Column[] = [
  column('topic', 'text', true),
  column('inbox', 'text', true),
  column('message', 'json'),
];

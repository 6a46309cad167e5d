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
  // Packed, and null once the timer has succeeded. Only a query that selects it by name sees it.
  column('transaction', 'bytes', true),
];

/** The queues of a tenant's timers that wait for another try, created by the first of them. No query reads it. */
export const retriesTable = '$retries';

/** The first three columns form the primary key. */
export const retryColumns: readonly Column[] = [
  column('function', 'text'),
  column('place', 'timestamp'),
  column('timer', 'text'),
  column('since', 'timestamp'),
];

/** A tenant's started actions. A row's expiry ends its wait, its lease, or its time as a failed action. */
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

/** List the actions that wait only for a lease, and those that have failed. No query reads them. */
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

/** The highest generated ids of tables that the tenant lacks, because they were created after a restore's target. */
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
 * What `kimberlite deploy` has stored. Tenant 0 holds it, so no handler, import or move reaches it. The name is the
 * key.
 */
export const releasesTable = '$releases';
export const releaseColumns: readonly Column[] = [column('name', 'text'), column('data', 'bytes')];

/**
 * The tenants that were created after a restore's target. Tenant 0 holds it. `lastIds` is JSON text. No query reads it.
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

/** Undefined unless tenant 0 can hold a table of this name. */
export const clusterColumns = (name: string): readonly Column[] | undefined =>
  isMoveTable(name) ? moveTableColumns : namedClusterTables.get(name);

/** A message has either a topic or an inbox. */
export const messageColumns: readonly Column[] = [
  column('topic', 'text', true),
  column('inbox', 'text', true),
  column('message', 'json'),
];

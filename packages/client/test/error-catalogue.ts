import type { CommandInput, KernelErrorCode, Query } from '@kimberlite/kernel';
import type { ClientErrorCode } from '../src/index.ts';

// Every error a call can fail with. The types make both lists complete; `errors.test.ts` provokes each rejection with
// the command beside it, and writes the page from what it is told.

/** What is there before each of them. */
export const before: readonly CommandInput[] = [
  { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
  {
    type: 'CreateTable',
    tenantId: 1,
    table: 'patients',
    columns: { id: 'int', name: 'text', born: 'timestamp?' },
    primaryKey: ['id'],
  },
  { type: 'CreateIndex', tenantId: 1, table: 'patients', index: 'byName', columns: ['name'], unique: true },
  { type: 'Insert', tenantId: 1, table: 'patients', row: { id: 1, name: 'Ada' }, idempotencyId: 'req-1' },
];

export interface Provoked {
  /** When it comes, for the page. */
  readonly when: string;
  readonly by: readonly CommandInput[] | { readonly query: Query };
}

const insert = (row: Record<string, string | number | null>, more: object = {}): CommandInput => ({
  type: 'Insert',
  tenantId: 1,
  table: 'patients',
  row,
  ...more,
});

export const rejections: { readonly [Code in KernelErrorCode]: Provoked } = {
  TenantNotFound: {
    when: 'The tenant does not exist, or not any more.',
    by: [{ type: 'CreateTable', tenantId: 2, table: 't', columns: { id: 'int' }, primaryKey: ['id'] }],
  },
  TenantAlreadyExists: {
    when: 'The tenant exists.',
    by: [{ type: 'CreateTenant', tenantId: 1, name: 'school' }],
  },
  InvalidTenantId: {
    when: 'What is given cannot be the number of a tenant.',
    by: [{ type: 'CreateTenant', tenantId: -1, name: 'nobody' }],
  },
  TableNotFound: {
    when: 'The tenant has no such table.',
    by: [{ type: 'DropTable', tenantId: 1, table: 'doctors' }],
  },
  TableAlreadyExists: {
    when: 'The tenant has a table or projection of that name.',
    by: [{ type: 'CreateTable', tenantId: 1, table: 'patients', columns: { id: 'int' }, primaryKey: ['id'] }],
  },
  IndexNotFound: {
    when: 'The tenant has no such index.',
    by: [{ type: 'DropIndex', tenantId: 1, index: 'byBirth' }],
  },
  IndexAlreadyExists: {
    when: 'The tenant has an index of that name, on whatever table.',
    by: [{ type: 'CreateIndex', tenantId: 1, table: 'patients', index: 'byName', columns: ['born'] }],
  },
  ProjectionNotFound: {
    when: 'The tenant has no such projection.',
    by: [{ type: 'DropProjection', tenantId: 1, projection: 'perYear' }],
  },
  ColumnNotFound: {
    when: 'The table has no such column.',
    by: [insert({ id: 2, name: 'Eva', age: 7 })],
  },
  ColumnAlreadyExists: {
    when: 'The table would have two columns of one name.',
    by: [{ type: 'AlterTable', tenantId: 1, table: 'patients', add: { name: 'text?' } }],
  },
  TypeMismatch: {
    when: 'The column is of another type than the value.',
    by: [insert({ id: 'two', name: 'Eva' })],
  },
  NotNullViolation: {
    when: 'A column that takes no null gets none, or no value and has no default.',
    by: [insert({ id: 2 })],
  },
  DuplicateKey: {
    when: 'There is a row with this primary key.',
    by: [insert({ id: 1, name: 'Eva' })],
  },
  UniqueViolation: {
    when: 'Another row has the same values in a unique index.',
    by: [insert({ id: 2, name: 'Ada' })],
  },
  RowNotFound: {
    when: 'There is no row with this primary key.',
    by: [{ type: 'Delete', tenantId: 1, table: 'patients', key: { id: 2 } }],
  },
  RowTooLarge: {
    when: 'The row, or one of its keys, takes more bytes than it may.',
    by: [insert({ id: 2, name: 'x'.repeat(2_000) })],
  },
  PreconditionFailed: {
    when: 'The row is not of the version that `ifVersion` names: somebody has changed it.',
    by: [{ type: 'Update', tenantId: 1, table: 'patients', key: { id: 1 }, set: { name: 'Eva' }, ifVersion: 1 }],
  },
  QuotaExceeded: {
    when: 'The state of the cluster, or of the tenant, or the heap of a node has no room: deletes and reads go on. Or the tenant has its number of rows or tables, or has used its commands of this second (`scope`: `cluster`, `tenant`, `heap`, `rows`, `tables`, `rate`).',
    by: [{ type: 'SetBudget', budgetBytes: 1 }, insert({ id: 2, name: 'Eva' })],
  },
  QueryTooExpensive: {
    when: 'A query looked at as much as one may, and has no answer yet.',
    by: { query: { tenantId: 1, table: 'large', where: { value: 'nowhere' } } },
  },
  PositionUnavailable: {
    when: 'The past that a query asks for is not kept any more, or not there yet.',
    by: { query: { tenantId: 1, table: 'patients', at: { position: 99 } } },
  },
  DuplicateIdempotencyId: {
    when: 'The idempotency id was used before, with another command.',
    by: [insert({ id: 2, name: 'Eva' }, { idempotencyId: 'req-1' })],
  },
  InvalidCommand: {
    when: 'The command or query is not one: `path` says where.',
    by: [{ type: 'Insert', tenantId: 1, table: '', row: {} }],
  },
  StateTransitionFailed: {
    when: 'The state does not allow it; `reason` says why. (Retryable of a projection that is still built.)',
    by: [{ type: 'AlterTable', tenantId: 1, table: 'patients', drop: ['name'] }],
  },
};

/** When the client itself gives up, or was told to go. */
export const failures: { readonly [Code in ClientErrorCode]: string } = {
  Timeout: 'The time of the call was over (`timeoutMs`).',
  Aborted: "The caller's `AbortSignal` fired.",
  Overloaded: 'The client, or the primary, has too much to do.',
  DiskFull: 'No majority has room on its disks. Reads are answered; writes go on by themselves once there is room.',
  SessionEvicted: 'More clients than the cluster remembers were active while the call was under way.',
  Closed: 'The client was closed.',
  RequestTooLarge: 'One command or query is larger than a request may be.',
  ConnectFailed: 'No endpoint answered in time: check the addresses, and `kimberlite status`.',
  Resync:
    'A watch cannot go on without a gap: what comes next is not kept any more (`oldest` says where one can begin), its `where` names a column that the table has no more, or the cluster was restored.',
  ProtocolError: 'The other side said something that makes no sense: is it a Kimberlite node, of a release that fits?',
};

import type { CommandInput, KernelErrorCode, Query } from '@kimberlite/kernel';
import type { ClientErrorCode } from '@kimberlite/client';

// Every error a call can fail with. `errors.ts` checks that both lists are complete, and provokes each rejection with
// the command beside it for the reference page.

/** The commands that set up the state for each rejection. */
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
  /** The cause, as the page shows it. */
  readonly when: string;
  readonly by: readonly CommandInput[] | { readonly query: Query };
}

const move = 'ab'.repeat(16);
const patients = { tenantId: 1, table: 'patients' };
const named: CommandInput = { type: 'AlterTable', ...patients, addChecks: { named: { name: { ne: '' } } } };
const visits: CommandInput = {
  type: 'CreateTable',
  tenantId: 1,
  table: 'visits',
  columns: { id: 'int', patientId: 'int' },
  primaryKey: ['id'],
  references: { patient: { columns: ['patientId'], table: 'patients', onDelete: 'cascade' } },
};
const manyVisits = (first: number, length: number): CommandInput => ({
  type: 'InsertMany',
  tenantId: 1,
  table: 'visits',
  rows: Array.from({ length }, (_, i) => ({ id: first + i, patientId: 1 })),
});

/** What the primary logs for a call that has no result. */
const ended = (failure: string, result: string) =>
  ({ type: 'Transaction', tenantId: 1, failure, result }) as CommandInput;

const insert = (row: Record<string, string | number | null>, more: object = {}): CommandInput => ({
  type: 'Insert',
  tenantId: 1,
  table: 'patients',
  row,
  ...more,
});

export const rejections: { readonly [Code in Exclude<KernelErrorCode, ClientErrorCode>]: Provoked } = {
  TenantNotFound: {
    when: 'The tenant does not exist.',
    by: [{ type: 'CreateTable', tenantId: 2, table: 't', columns: { id: 'int' }, primaryKey: ['id'] }],
  },
  TenantAlreadyExists: {
    when: 'The tenant exists.',
    by: [{ type: 'CreateTenant', tenantId: 1, name: 'school' }],
  },
  TenantMoved: {
    when: 'Another cluster serves the tenant. `endpoints` and `cluster` name it. The SDK follows by itself, except with operator commands.',
    by: [
      {
        type: 'MoveTenant',
        tenantId: 2,
        move,
        step: 'receive',
        cluster: move,
        endpoints: ['wss://b.example.com:7400'],
      },
      { type: 'DeleteTenant', tenantId: 2 },
    ],
  },
  TenantFrozen: {
    when: "An operator has stopped the tenant's writes. The idempotency key stays unused.",
    by: [{ type: 'FreezeTenant', tenantId: 1, frozen: true }, insert({ id: 2, name: 'Bo' })],
  },
  MoveConflict: {
    when: 'A step of a move does not fit its recorded state, or the tenant to delete is being moved. `reason` is `phase`, `cursor`, `part`, `digest`, or the retryable `clock`.',
    by: [{ type: 'MoveTenant', tenantId: 1, move, step: 'finish' }],
  },
  InvalidTenantId: {
    when: 'The value is not a valid tenant id.',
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
    when: 'The tenant has an index of that name, on any table.',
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
    when: 'The value does not have the type of its column.',
    by: [insert({ id: 'two', name: 'Eva' })],
  },
  NotNullViolation: {
    when: 'A non-nullable column is null, or is omitted and has no default.',
    by: [insert({ id: 2 })],
  },
  NumericOverflow: {
    when: 'The result of `add` does not fit its column, or a table has used all generated ids.',
    by: [
      { type: 'AlterTable', tenantId: 1, table: 'patients', add: { visits: { type: 'int', default: 1 } } },
      { type: 'Increment', tenantId: 1, table: 'patients', key: { id: 1 }, add: { visits: '9223372036854775807' } },
    ],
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
    when: 'The row or one of its keys exceeds its size limit.',
    by: [insert({ id: 2, name: 'x'.repeat(2_000) })],
  },
  PreconditionFailed: {
    when: 'The row does not match `ifVersion`, the `where` of an `Increment`, or a precondition of the transaction.',
    by: [{ type: 'Update', tenantId: 1, table: 'patients', key: { id: 1 }, set: { name: 'Eva' }, ifVersion: 1 }],
  },
  QuotaExceeded: {
    when: 'A limit is reached. `scope` names it: `cluster` (budget), `tenant` (bytes), `heap`, `rows`, `tables`, `rate` or [`batch`](commands.md#many-rows). Size limits do not block reads or deletes.',
    by: [{ type: 'SetBudget', budgetBytes: 1 }, insert({ id: 2, name: 'Eva' })],
  },
  QueryTooExpensive: {
    when: 'The query reached a [limit](limits.md#queries) before it had an answer; `bound` names it.',
    by: [{ type: 'Query', tenantId: 1, table: 'large', where: { value: 'nowhere' } }],
  },
  PositionUnavailable: {
    when: 'The requested position is no longer retained, was lost in a restore, or is in the future.',
    by: { query: { tenantId: 1, table: 'patients', at: { position: 99 } } },
  },
  ReferenceViolation: {
    when: 'A row refers to a row that does not exist, or other rows still refer to a deleted one.',
    by: [visits, { type: 'Insert', tenantId: 1, table: 'visits', row: { id: 1, patientId: 9 } }],
  },
  CascadeTooLarge: {
    when: 'Deleting one row would delete or change too many others.',
    by: [visits, manyVisits(0, 10_000), manyVisits(10_000, 1), { type: 'Delete', ...patients, key: { id: 1 } }],
  },
  CheckViolation: {
    when: 'A row fails a check, or has a value that its column does not allow.',
    by: [named, { type: 'Insert', ...patients, row: { id: 2, name: '' } }],
  },
  ConstraintAlreadyExists: { when: 'The table has a reference or a check of that name.', by: [named, named] },
  ConstraintNotFound: {
    when: 'The reference or check to drop does not exist.',
    by: [{ type: 'AlterTable', ...patients, dropChecks: ['named'] }],
  },
  TableBusy: {
    when: 'An earlier `AlterTable` is still checking or rewriting the rows.',
    by: [
      visits,
      manyVisits(0, 2_000),
      { type: 'AlterTable', tenantId: 1, table: 'visits', addChecks: { numbered: { id: { gte: 0 } } } },
      { type: 'AlterTable', tenantId: 1, table: 'visits', add: { note: 'text?' } },
    ],
  },
  Conflict: {
    when: 'What a transaction read has changed since. Mutations run again. So does `transact`, which fails with it only at its timeout.',
    by: [
      {
        type: 'Transaction',
        tenantId: 1,
        reads: [{ table: 'patients', key: { id: 1 }, version: 0 }],
        result: '',
        commands: [],
      },
    ],
  },
  FunctionRejected: {
    when: 'A [function](../guides/functions.md#rejections-and-errors) returned `reject(…)`. For a mutation or an action, the SDK resolves with `ok: false` instead. An action that may have written has the outcome `unknown`.',
    by: [ended('FunctionRejected', '{"code":"SoldOut"}')],
  },
  FunctionFailed: {
    when: "A handler threw, returned a promise or passed a [limit](limits.md#functions). For an [action](../guides/actions.md#awaiting-an-action), the outcome is `unknown`. The node's log has the source line.",
    by: [ended('FunctionFailed', 'the function "order" failed and changed nothing: item is null')],
  },
  FunctionNotFound: {
    when: 'The node has no module, or its module has no function of that name and kind.',
    by: [ended('FunctionNotFound', 'this node has no functions; start every node with --functions')],
  },
  DuplicateIdempotencyId: {
    when: 'The idempotency key was used before, with another command.',
    by: [insert({ id: 2, name: 'Eva' }, { idempotencyId: 'req-1' })],
  },
  InvalidCommand: {
    when: "The command or query is malformed; `path` names the field. For a function's input, [`fields`](../guides/functions.md#input-errors) lists the problems.",
    by: [{ type: 'Insert', tenantId: 1, table: '', row: {} }],
  },
  StateTransitionFailed: {
    when: 'The current state forbids it; see `reason`. Retryable for a projection that is still building.',
    by: [{ type: 'AlterTable', tenantId: 1, table: 'patients', drop: ['name'] }],
  },
};

/** The causes of the failures that are not rejections. */
export const failures: { readonly [Code in ClientErrorCode]: string } = {
  Timeout: 'The call exceeded `timeoutMs`.',
  Aborted: "The caller's `AbortSignal` fired.",
  Overloaded:
    'A queue in the client or the primary is full, or the call timed out because its subject is over [its rate](limits.md#limits-of-a-subject). A call with its own `token` fails at once then, or if the token cannot be checked now.',
  DiskFull:
    'No majority has [disk space](../../deploy/runbook.md#full-disk) for the write. Reads, deletes and drops continue, and growth resumes when there is space. If the message says that the write would rewrite too much, split it.',
  SessionEvicted: 'The cluster evicted the session while the call was in flight.',
  Closed: 'The client was closed.',
  RequestTooLarge: 'One command, query or input of a function exceeds the request size limit.',
  ConnectFailed: 'No endpoint answered in time: check the addresses, and `kimberlite status`.',
  Unauthenticated:
    'The token is missing, invalid, expired or revoked, or the token function failed (`details.temporary`). See [tokens and TLS](../guides/sdk.md#tokens-and-tls).',
  PermissionDenied: "The token's role, tenant or tables do not allow the call. The message says what it needs.",
  Resync: 'A watch cannot continue without a gap. See [Resync](../guides/live-queries.md#resync).',
  ProtocolError: 'The reply was invalid. Check that the endpoint is a Kimberlite node of a compatible release.',
};

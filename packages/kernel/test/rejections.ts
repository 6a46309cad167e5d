import {
  type BulkCommand,
  type CommandInput,
  type CommandType,
  columnsMax,
  indexesPerTableMax,
  type KernelErrorCode,
  projectionsPerTableMax,
  rowsExaminedMax,
  tablesPerTenantMax,
  tenantsMax,
} from '../src/index.ts';

// Each command's possible rejections, with commands that provoke them: the last of a list is rejected. The types
// require every command, and `properties.slow.test.ts` fails on a rejection that is not listed.

const at = { tenantId: 1, table: 't' } as const;
const key = { id: 1 };
const row = { id: 2, name: 'b' };

/** The set-up for every case. */
export const before: readonly CommandInput[] = [
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
  {
    type: 'CreateTable',
    ...at,
    columns: { id: 'int', name: 'text', doc: 'json?', note: { type: 'text', default: 'same' } },
    primaryKey: ['id'],
  },
  { type: 'CreateIndex', ...at, index: 'by_name', columns: ['name'], unique: true },
  { type: 'Insert', ...at, row: { id: 1, name: 'a' } },
  { type: 'Insert', ...at, row: { id: 3, name: 'c' } },
];

type Provoked = { readonly [Code in KernelErrorCode]?: readonly CommandInput[] };

/** The rejections for a missing tenant or table. */
const inTable = (command: CommandInput): Provoked => ({
  TenantNotFound: [{ ...command, tenantId: 9 } as CommandInput],
  TableNotFound: [{ ...command, table: 'ghost' } as CommandInput],
});

const noRoom: CommandInput = { type: 'SetBudget', budgetBytes: 1 };
const moving = { type: 'MoveTenant', tenantId: 1, move: '1'.repeat(32) } as const;
const peer = { cluster: 'b'.repeat(32), endpoints: ['ws://b'] };
const long = 'x'.repeat(2_000);
const many = (count: number, make: (i: number) => CommandInput): CommandInput[] =>
  Array.from({ length: count }, (_, i) => make(i));

const insert = (values: object): CommandInput => ({ type: 'Insert', ...at, row: { ...row, ...values } });
const upsert = (values: object, rest: object = {}): CommandInput => ({
  type: 'Upsert',
  ...at,
  row: { ...row, ...values },
  ...rest,
});
const update = (set: object, rest: object = {}): CommandInput =>
  ({ type: 'Update', ...at, key, set, ...rest }) as CommandInput;
const remove = (rest: object = {}): CommandInput => ({ type: 'Delete', ...at, key, ...rest });
const createTable = (table: string, tenantId = 1): CommandInput => ({
  type: 'CreateTable',
  tenantId,
  table,
  columns: { id: 'int' },
  primaryKey: ['id'],
});
const createIndex = (index: string, rest: object = {}): CommandInput => ({
  type: 'CreateIndex',
  ...at,
  index,
  columns: ['name'],
  ...rest,
});
const project = (projection: string, rest: object = {}): CommandInput => ({
  type: 'CreateProjection',
  ...at,
  projection,
  aggregates: { n: 'count' },
  ...rest,
});
const alter = (rest: object): CommandInput => ({ type: 'AlterTable', ...at, ...rest });
const ask = (rest: object): CommandInput => ({ type: 'Query', query: { ...at, ...rest } });

/** The rejections for invalid row values. `make` builds the command from the values. */
const ofValues = (make: (values: object) => CommandInput): Provoked => ({
  ColumnNotFound: [make({ ghost: 1 })],
  TypeMismatch: [make({ name: 1 })],
  NotNullViolation: [make({ name: null })],
  UniqueViolation: [make({ name: 'c' })],
  RowTooLarge: [make({ name: long })],
  QuotaExceeded: [noRoom, make({ name: 'longer than before' })],
});

const transaction = (...commands: CommandInput[]): CommandInput =>
  ({ type: 'Transaction', tenantId: 1, commands }) as CommandInput;

const increment = (rest: object): CommandInput => ({ type: 'Increment', ...at, key, ...rest });
const insertMany = (values: object): CommandInput => ({ type: 'InsertMany', ...at, rows: [{ ...row, ...values }] });
const updateWhere = (rest: object): CommandInput => ({ type: 'UpdateWhere', ...at, where: key, ...rest });
const deleteWhere = (where: object): CommandInput => ({ type: 'DeleteWhere', ...at, where }) as CommandInput;
const counted = alter({ add: { n: { type: 'int', default: 1 } } });
const overflowing = { add: { n: 2n ** 63n - 1n } };
const crowd = many(rowsExaminedMax, (i) => insert({ id: i + 10, name: `n${i}` }));

const schedule = (part: CommandInput): CommandInput =>
  ({ type: 'Schedule', tenantId: 1, timer: 'a', afterMs: 1, commands: [part] }) as CommandInput;
const tooLong = 'x'.repeat(300_000);
const ofMessages = (command: CommandInput): Provoked => ({
  TenantNotFound: [{ ...command, tenantId: 9 } as CommandInput],
  InvalidCommand: [{ ...command, message: tooLong } as CommandInput],
  QuotaExceeded: [noRoom, { ...command, idempotencyId: 'once' } as CommandInput],
});

type NewerType =
  | 'Increment'
  | 'Publish'
  | 'Send'
  | 'Schedule'
  | 'Cancel'
  | 'ClaimKey'
  | 'Invoke'
  | `${string}Action`
  | BulkCommand['type'];

/** The commands that protocol version 1 also has. */
export const rejections: { readonly [Type in Exclude<CommandType, NewerType>]: Provoked } = {
  CreateTenant: {
    TenantAlreadyExists: [{ type: 'CreateTenant', tenantId: 1, name: 'again' }],
    QuotaExceeded: [noRoom, { type: 'CreateTenant', tenantId: 2, name: 'two' }],
    StateTransitionFailed: many(tenantsMax, (i) => ({ type: 'CreateTenant', tenantId: i + 2, name: 'one of many' })),
  },
  DeleteTenant: { TenantNotFound: [{ type: 'DeleteTenant', tenantId: 9 }] },
  CreateTable: {
    TenantNotFound: [createTable('new', 9)],
    TableAlreadyExists: [createTable('t')],
    QuotaExceeded: [noRoom, createTable('new')],
    StateTransitionFailed: many(tablesPerTenantMax, (i) => createTable(`t${i}`)),
  },
  DropTable: inTable({ type: 'DropTable', ...at }),
  AlterTable: {
    ...inTable(alter({ drop: ['doc'] })),
    ColumnNotFound: [alter({ drop: ['ghost'] })],
    ColumnAlreadyExists: [alter({ add: { name: 'text?' } })],
    QuotaExceeded: [noRoom, alter({ add: { more: 'text?' } })],
    StateTransitionFailed: [
      alter({ add: Object.fromEntries(many(columnsMax - 3, () => noRoom).map((_, i) => [`c${i}`, 'int?'])) }),
    ],
  },
  CreateIndex: {
    ...inTable(createIndex('i')),
    IndexAlreadyExists: [createIndex('by_name')],
    ColumnNotFound: [createIndex('i', { columns: ['ghost'] })],
    TypeMismatch: [createIndex('i', { columns: ['doc'] })],
    UniqueViolation: [createIndex('i', { columns: ['note'], unique: true })],
    QuotaExceeded: [noRoom, createIndex('i')],
    StateTransitionFailed: many(indexesPerTableMax, (i) => createIndex(`i${i}`)),
  },
  DropIndex: {
    TenantNotFound: [{ type: 'DropIndex', tenantId: 9, index: 'by_name' }],
    IndexNotFound: [{ type: 'DropIndex', tenantId: 1, index: 'ghost' }],
  },
  CreateProjection: {
    ...inTable(project('p')),
    TableAlreadyExists: [project('t')],
    ColumnNotFound: [project('p', { groupBy: ['ghost'] })],
    TypeMismatch: [project('p', { groupBy: ['doc'] })],
    QuotaExceeded: [noRoom, project('p')],
    StateTransitionFailed: many(projectionsPerTableMax + 1, (i) => project(`p${i}`)),
  },
  DropProjection: {
    TenantNotFound: [{ type: 'DropProjection', tenantId: 9, projection: 'p' }],
    ProjectionNotFound: [{ type: 'DropProjection', tenantId: 1, projection: 'ghost' }],
  },
  Insert: { ...inTable(insert({})), ...ofValues(insert), DuplicateKey: [insert({ id: 1 })] },
  Upsert: { ...inTable(upsert({})), ...ofValues(upsert), PreconditionFailed: [upsert({}, { ifVersion: 1 })] },
  Update: {
    ...inTable(update({ name: 'b' })),
    ...ofValues(update),
    RowNotFound: [update({ name: 'b' }, { key: { id: 9 } })],
    PreconditionFailed: [update({ name: 'b' }, { ifVersion: 1 })],
    InvalidCommand: [update({ id: 2 })],
  },
  Delete: {
    ...inTable(remove()),
    ColumnNotFound: [remove({ key: { id: 1, ghost: 1 } })],
    TypeMismatch: [remove({ key: { id: 'one' } })],
    NotNullViolation: [remove({ key: { id: null } })],
    RowNotFound: [remove({ key: { id: 9 } })],
    PreconditionFailed: [remove({ ifVersion: 1 })],
    InvalidCommand: [remove({ key: { name: 'a' } })],
  },
  Transaction: {
    TenantNotFound: [{ type: 'Transaction', tenantId: 9, commands: [{ type: 'Delete', table: 't', key }] }],
    TableNotFound: [transaction(remove(), remove({ table: 'ghost' }))],
    ...ofValues((values) => transaction(update(values))),
    DuplicateKey: [transaction(remove(), insert({ id: 3 }))],
    RowNotFound: [transaction(remove(), remove())],
    PreconditionFailed: [transaction(remove({ ifVersion: 1 }))],
    InvalidCommand: [transaction(update({ id: 2 }))],
  },
  Query: {
    TenantNotFound: [ask({ tenantId: 9 })],
    TableNotFound: [ask({ table: 'ghost' })],
    ColumnNotFound: [ask({ where: { ghost: 1 } })],
    TypeMismatch: [ask({ where: { id: 'one' } })],
    InvalidCommand: [ask({ cursor: 'of another query' })],
    PositionUnavailable: [ask({ at: 9_999 })],
    QueryTooExpensive: [...crowd, ask({ where: { doc: 1 } })],
  },
  Checkpoint: {},
  Compact: {},
  SetBudget: {},
  RevokeTokens: {},
  SetQuota: { TenantNotFound: [{ type: 'SetQuota', tenantId: 9, quotaRows: 1 }] },
  SetRetention: { TenantNotFound: [{ type: 'SetRetention', tenantId: 9 }] },
};

export const allRejections: { readonly [Type in CommandType]: Provoked } = {
  ...rejections,
  Increment: {
    ...inTable(increment({ max: { name: 'b' } })),
    ...ofValues((set) => increment({ set })),
    RowNotFound: [increment({ max: { name: 'b' }, key: { id: 9 } })],
    PreconditionFailed: [increment({ max: { name: 'b' }, where: { name: 'z' } })],
    InvalidCommand: [increment({ add: { id: 1 } })],
    NumericOverflow: [counted, increment(overflowing)],
  },
  InsertMany: { ...inTable(insertMany({})), ...ofValues(insertMany), DuplicateKey: [insertMany({ id: 1 })] },
  UpdateWhere: {
    ...inTable(updateWhere({ set: { name: 'b' } })),
    ...ofValues((set) => updateWhere({ set })),
    InvalidCommand: [updateWhere({ min: { id: 1 } })],
    NumericOverflow: [counted, updateWhere(overflowing)],
  },
  DeleteWhere: {
    ...inTable(deleteWhere({})),
    ColumnNotFound: [deleteWhere({ ghost: 1 })],
    TypeMismatch: [deleteWhere({ id: 'one' })],
    QueryTooExpensive: [...crowd, deleteWhere({ doc: 1 })],
  },
  Publish: ofMessages({ type: 'Publish', tenantId: 1, topic: 'a', message: 1 }),
  Send: ofMessages({ type: 'Send', tenantId: 1, inbox: 'a', message: 1 }),
  Schedule: {
    TenantNotFound: [{ type: 'DeleteTenant', tenantId: 1 }, schedule(remove())],
    TableNotFound: [schedule(remove({ table: 'ghost' }))],
    InvalidCommand: [schedule(insert({ name: tooLong }))],
    QuotaExceeded: [noRoom, schedule(remove())],
  },
  ClaimKey: { TenantNotFound: [{ type: 'ClaimKey', tenantId: 9, idempotencyId: 'k', fingerprint: 'f' }] },
  Cancel: { TenantNotFound: [{ type: 'Cancel', tenantId: 9, timer: 'a' }] },
  StartAction: {
    TenantNotFound: [{ type: 'StartAction', tenantId: 9, name: 'mail', input: '' }],
    QuotaExceeded: [noRoom, { type: 'StartAction', tenantId: 1, name: 'mail', input: '' }],
  },
  StoreRelease: { PreconditionFailed: [{ type: 'StoreRelease', ifHead: 1, put: [], remove: [] }] },
  FreezeTenant: { TenantNotFound: [{ type: 'FreezeTenant', tenantId: 9, frozen: true }] },
  MoveTenant: {
    TenantNotFound: [{ ...moving, ...peer, tenantId: 9, step: 'begin' }],
    TenantAlreadyExists: [{ ...moving, ...peer, step: 'receive' }],
    QuotaExceeded: [noRoom, { ...moving, ...peer, tenantId: 9, step: 'receive' }],
    MoveConflict: [{ ...moving, step: 'finish' }],
  },
  RetryAction: { TenantNotFound: [{ type: 'RetryAction', tenantId: 9, runId: 'a' }] },
  CancelAction: { TenantNotFound: [{ type: 'CancelAction', tenantId: 9, runId: 'a' }] },
  CarryOver: {
    TenantNotFound: [{ type: 'CarryOver', tenantId: 9 }],
    QuotaExceeded: [
      noRoom,
      { type: 'CarryOver', tenantId: 1, lastIds: [['later', 7]], signOuts: [['session', 'tab', 1, null]] },
    ],
  },
  RetryTimer: { TenantNotFound: [{ type: 'RetryTimer', tenantId: 9, timer: 'a' }] },
  SkipTimer: { TenantNotFound: [{ type: 'SkipTimer', tenantId: 9, timer: 'a', dueAt: 1 }] },
  HoldWork: { TenantNotFound: [{ type: 'HoldWork', tenantId: 9, held: true }] },
  SignOut: {
    TenantNotFound: [{ type: 'SignOut', tenantId: 9, subject: 'a' }],
    QuotaExceeded: [noRoom, { type: 'SignOut', tenantId: 1, subject: 'a' }],
  },
  Invoke: { QuotaExceeded: [{ type: 'Invoke', tenantId: 1, name: 'order', input: '' }] },
  Transaction: {
    ...rejections.Transaction,
    NumericOverflow: [counted, transaction(increment(overflowing))],
    ...Object.fromEntries(
      ['Conflict', 'FunctionRejected', 'FunctionFailed', 'FunctionNotFound', 'PermissionDenied'].map((failure) => [
        failure,
        [{ type: 'Transaction', tenantId: 1, result: 'why', failure }],
      ]),
    ),
  },
};
